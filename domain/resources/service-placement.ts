import { z } from 'zod';
import { resource } from './resource.ts';

/** Where a service runs. */
export const placementSchema = z.object({
  /** The scheduling group that its nodes were chosen from. */
  group: z.string(),
  /** Instance ids by machine name: `{ "worker-1": "i-0abc…" }`. */
  nodes: z.record(z.string(), z.string()),
});
export type Placement = z.output<typeof placementSchema>;

/** Labels the nodes that a service may run on. Undo restores the previous placement. */
export const servicePlacement = resource({
  kind: 'service-placement',
  noun: 'placement of a service',
  plan: z.strictObject({
    service: z.string(),
    placement: placementSchema,
    before: placementSchema.optional(),
  }),
  /** `id` is the key of the label. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
