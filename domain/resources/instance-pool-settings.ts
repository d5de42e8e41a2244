/** What the plan of a worker node's instance records of its pool. `zone update` replaces a node that differs in these. */
import { z } from 'zod';

export const poolSettingFields = {
  /** Launches a spot instance of the first of these types that has capacity. The first is the plan's `instanceType`. */
  spot: z
    .strictObject({ instanceTypes: z.array(z.string()).min(1), onDemandFallback: z.boolean() })
    .optional(),
};

export type PoolSettings = Readonly<z.output<z.ZodObject<typeof poolSettingFields>>>;

export const pickPoolSettings = ({ spot }: PoolSettings): PoolSettings => ({
  ...(spot && { spot }),
});
