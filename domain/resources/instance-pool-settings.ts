/** What the plan of a worker node's instance records of its pool. `zone update` replaces a node that differs in these. */
import { z } from 'zod';
import { taintSchema, taintText } from '../machines/taints.ts';

export const poolSettingFields = {
  /** Launches a spot instance of the first of these types that has capacity. The first is the plan's `instanceType`. */
  spot: z
    .strictObject({ instanceTypes: z.array(z.string()).min(1), onDemandFallback: z.boolean() })
    .optional(),
  /** The taints in the user data. EC2 does not get this field. */
  taints: z.array(taintSchema).optional(),
  /** More security groups of the VPC. They go by name, because an update plans nodes before it creates their groups. */
  securityGroupNames: z.array(z.string()).optional(),
};

export type PoolSettings = Readonly<z.output<z.ZodObject<typeof poolSettingFields>>>;

export const pickPoolSettings = ({ spot, taints, securityGroupNames }: PoolSettings): PoolSettings => ({
  ...(spot && { spot }),
  ...(taints && { taints }),
  ...(securityGroupNames && { securityGroupNames }),
});

/** One phrase for each setting, for the text of a plan. */
export const poolSettingPhrases = ({
  spot,
  taints = [],
  securityGroupNames = [],
}: PoolSettings): string[] => [
  ...(spot
    ? [`spot (${spot.instanceTypes.join(' or ')}; ${spot.onDemandFallback ? 'else' : 'never'} on demand)`]
    : []),
  ...taints.map((taint) => `taint ${taintText(taint)}`),
  ...securityGroupNames.map((name) => `security group ${name}`),
];
