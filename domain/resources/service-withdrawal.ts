import { z } from 'zod';
import { instanceRangeFields, statefulSetRef } from './numbered-instances.ts';
import { defineResourceKind } from './resource.ts';

/**
 * Deregisters running service instances from the routers, including any pods that replace them. Undo registers them
 * again and waits until every router has picked them up.
 */
export const serviceDeregistration = defineResourceKind({
  kind: 'service-withdrawal',
  noun: 'deregistration of instances',
  plan: z.strictObject({
    ...instanceRangeFields,
    /** Minimum number of registered instances in other generations before the selected ones can be deregistered. */
    keep: z.number().int().min(0),
    /** How many of the selected instances were registered at planning time. Undo waits for at most that many. */
    announced: z.number().int().min(0),
  }),
  ref: statefulSetRef,
  identity: 'name',
  actions: [],
});
