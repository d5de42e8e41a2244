import { z } from 'zod';
import { labelKey, labelValue } from './fields.ts';
import { GROUP_LABEL_PREFIX } from './node-labels.ts';

/** The label keys that a user can set: any unreserved key, and the keys of scheduling groups. */
export const settableLabelKey = labelKey(
  (key) => key.startsWith(GROUP_LABEL_PREFIX),
  `, except for groups: "${GROUP_LABEL_PREFIX}<group>"`,
);
/** Requested label changes. `null` removes a label. */
export const labelChangesSchema = z
  .record(settableLabelKey, labelValue.nullable())
  .refine((labels) => Object.keys(labels).length > 0, { error: 'at least one label' });
export type WantedLabels = z.output<typeof labelChangesSchema>;
