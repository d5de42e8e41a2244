import { z } from 'zod';
import { resource } from './resource.ts';

const labelChange = z.record(z.string(), z.string().nullable());

/** Sets or removes labels on a node. */
export const nodeLabels = resource({
  kind: 'node-labels',
  noun: 'labels of a node',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
    /** `null` removes a label. */
    labels: labelChange,
    /** The current values of the same labels. Other values are not overwritten, and undo restores these. */
    before: labelChange,
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
