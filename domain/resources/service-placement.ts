import { z } from 'zod';
import { taintSchema } from '../machines/taints.ts';
import { defineResourceKind } from './resource.ts';

/** The worker nodes that a service is placed on. */
export const placementSchema = z.object({
  /** The scheduling group that the service's nodes were chosen from. */
  group: z.string(),
  /** The nodes' instance ids, keyed by machine name: `{ "worker-1": "i-0abc…" }`. */
  nodes: z.record(z.string(), z.string()),
  /**
   * Set if the instances can run on any node of the group, because a pool of it scales. `nodes` then serves only older
   * instances, which a rollback or a restore can bring back.
   */
  anyNode: z.object({ tolerations: z.array(taintSchema) }).optional(),
});
export type Placement = z.output<typeof placementSchema>;

/** Labels the nodes that a service is allowed to run on. Undo restores the previous placement. */
export const servicePlacement = defineResourceKind({
  kind: 'service-placement',
  noun: 'service placement',
  plan: z.strictObject({
    service: z.string(),
    placement: placementSchema,
    before: placementSchema.optional(),
  }),
  /** `id` is the key of the node label that marks the service's nodes. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
