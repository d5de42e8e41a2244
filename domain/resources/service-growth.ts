import { z } from 'zod';
import { numberedInstances, statefulSetRef } from './numbered-instances.ts';
import { resource } from './resource.ts';

/**
 * Scales up a serving generation. Undo works as for a generation: the added instances are deregistered, dropped by every
 * router and drained before they are stopped.
 */
export const serviceGrowth = resource({
  kind: 'service-growth',
  noun: 'scale-up of a service',
  plan: z.strictObject({
    ...numberedInstances,
    /** Minimum number of other registered instances before these may be deregistered. */
    keep: z.number().int().min(0),
    drainSeconds: z.number().int().min(0),
  }),
  ref: statefulSetRef,
  identity: 'name',
  actions: [],
});
