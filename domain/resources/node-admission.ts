import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Makes a joined node schedulable: sets its labels and removes the joining taint. */
export const nodeAdmission = defineResourceKind({
  kind: 'node-admission',
  noun: 'node admission',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
    labels: z.record(z.string(), z.string()),
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  waitsFor: 'the node to join and to be ready',
  actions: [],
});

/** Taint that keeps pods off a new node. The kubelet registers with it, and it is removed at the end of the join. */
export const JOINING_TAINT = 'zonewright.dev/joining';
