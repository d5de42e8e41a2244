import { z } from 'zod';

/**
 * Plan fields that select a range of instances in one generation of a service: `count` instances, starting at `first`.
 */
export const instanceRangeFields = {
  service: z.string(),
  generation: z.number().int().min(1),
  first: z.number().int().min(1),
  count: z.number().int().min(1),
};

/** `id` is the name of the StatefulSet. */
export const statefulSetRef = z.object({ id: z.string() });
