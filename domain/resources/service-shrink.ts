import { z } from 'zod';
import { instanceRangeFields, statefulSetRef } from './numbered-instances.ts';
import { defineResourceKind } from './resource.ts';

/** Stops deregistered instances of a generation, from the highest ordinal down. Undo starts them again. */
export const serviceScaleDown = defineResourceKind({
  kind: 'service-shrink',
  noun: 'scale-down of a service',
  plan: z.strictObject({
    ...instanceRangeFields,
    /** How many of the instances to stop were running at planning time. Undo waits for at most that many. */
    up: z.number().int().min(0),
  }),
  ref: statefulSetRef,
  identity: 'name',
  actions: [],
});
