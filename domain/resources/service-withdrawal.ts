import { z } from 'zod';
import { numberedInstances, statefulSetRef } from './numbered-instances.ts';
import { resource } from './resource.ts';

/**
 * Deregisters running instances, and any pods that replace them. Undo registers them again and waits until every router
 * has picked them up.
 */
export const serviceWithdrawal = resource({
  kind: 'service-withdrawal',
  noun: 'deregistration of instances',
  plan: z.strictObject({
    ...numberedInstances,
    /** Minimum number of registered instances in other generations before these may be deregistered. */
    keep: z.number().int().min(0),
    /** How many of them were registered at planning time. Undo waits for that many. */
    announced: z.number().int().min(0),
  }),
  ref: statefulSetRef,
  identity: 'name',
  actions: [],
});
