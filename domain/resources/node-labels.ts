import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

const labelChange = z.record(z.string(), z.string().nullable());

/** Sets or removes labels on a node. */
export const nodeLabels = defineResourceKind({
  kind: 'node-labels',
  noun: 'node labels',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
    /** The labels to set. A `null` value removes the label. */
    labels: labelChange,
    /**
     * The expected current values of the labels. A label with a different value is not overwritten. Undo restores
     * these.
     */
    before: labelChange,
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
