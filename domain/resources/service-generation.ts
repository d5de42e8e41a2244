import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/**
 * The instances of one version of a service: a StatefulSet that is created empty and scaled up in batches. Deletion
 * loses no requests: the instances are deregistered, dropped by every router, drained, and only then stopped.
 */
export const serviceGeneration = defineResourceKind({
  kind: 'service-generation',
  noun: 'service generation',
  plan: z.strictObject({
    service: z.string(),
    generation: z.number().int().min(1),
    version: z.string(),
    first: z.number().int().min(1),
    count: z.number().int().min(1),
    /** The StatefulSet manifest, without a replica count. */
    object: z.json(),
    /** Minimum number of registered instances in other generations before this generation can be deregistered. */
    keep: z.number().int().min(0),
    drainSeconds: z.number().int().min(0),
  }),
  /** `id` is the uid of the StatefulSet. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
