import { z } from 'zod';
import { instanceRangeFields, statefulSetRef } from './numbered-instances.ts';
import { defineResourceKind } from './resource.ts';

/**
 * Scales up the StatefulSet of a service version that is already serving. Undo deregisters the added instances, waits
 * until every router has dropped and drained them, and then stops them.
 */
export const serviceScaleUp = defineResourceKind({
  kind: 'service-growth',
  noun: 'scale-up of a service',
  plan: z.strictObject({
    ...instanceRangeFields,
    /** Minimum number of other registered instances before the added instances can be deregistered. */
    keep: z.number().int().min(0),
    drainSeconds: z.number().int().min(0),
  }),
  ref: statefulSetRef,
  identity: 'name',
  actions: [],
});
