import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Deregisters a node's service pods from the routers, as far as their disruption budgets allow. */
export const nodeDeregistration = defineResourceKind({
  kind: 'node-withdrawal',
  noun: 'deregistration of the services of a node',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
  }),
  /** `id` is the name of the Node object. `by` is the operation that deregistered the pods. */
  ref: z.object({ id: z.string(), by: z.string() }),
  identity: 'name',
  actions: [],
});
