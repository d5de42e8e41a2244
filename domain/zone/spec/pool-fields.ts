/** The keys of the zone file that only pools of worker nodes have. */
import { z } from 'zod';
import { instanceType } from './fields.ts';

const MAX_SPOT_TYPES = 10;

const spotOptions = z.strictObject({
  instanceTypes: z
    .array(instanceType, { error: 'a list of instance types, e.g. [m6a.large, m5.large]' })
    .min(1, { error: 'at least one instance type' })
    .max(MAX_SPOT_TYPES, { error: `at most ${MAX_SPOT_TYPES} instance types` })
    .optional()
    .meta({
      description: `Types to try, in order, if EC2 has no spot capacity for the pool's "instanceType". Default: none.`,
    }),
  onDemandFallback: z.boolean({ error: 'true or false' }).optional().meta({
    description: 'Launch an on-demand instance if no type has spot capacity. Default: true.',
  }),
});

export const spotSchema = z
  .union([z.boolean(), spotOptions], {
    error: 'true, false, or options such as { instanceTypes: [m6a.large], onDemandFallback: true }',
  })
  .optional()
  .meta({
    description:
      'Run the pool on spot instances: true, or { instanceTypes, onDemandFallback }. Changing it replaces the nodes. Default: false.',
  });

/** The `spot` key of a role that must run on demand. */
export const noSpotSchema = (reason: string) =>
  z
    .unknown()
    .refine((value) => value === undefined || value === false, {
      error: `false or no value: only worker nodes can be spot instances, because EC2 can reclaim them all at once and ${reason}`,
    })
    .optional()
    .meta({ description: 'Must be false: only worker nodes can be spot instances.' });
