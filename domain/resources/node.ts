import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/**
 * The Node object of an instance. The kubelet creates it. An operation waits for it, and deletes it after the instance.
 */
export const node = defineResourceKind({
  kind: 'node',
  noun: 'node',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  waitsFor: 'the machine to boot and to register',
  actions: [],
});
