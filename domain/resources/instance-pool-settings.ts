/** What the plan of a worker node's instance records of its pool. `zone update` replaces a node that differs in these. */
import { z } from 'zod';
import { taintSchema, taintText } from '../machines/taints.ts';

export const poolSettingFields = {
  /** Launches a spot instance of the first of these types that has capacity. The first is the plan's `instanceType`. */
  spot: z
    .strictObject({ instanceTypes: z.array(z.string()).min(1), onDemandFallback: z.boolean() })
    .optional(),
  /** Without `spot`: the types to try, in order, if the plan's `instanceType` has no capacity. */
  otherTypes: z.array(z.string()).min(1).optional(),
  /** The taints in the user data. EC2 does not get this field. */
  taints: z.array(taintSchema).optional(),
  /** More security groups of the VPC. They go by name, because an update plans nodes before it creates their groups. */
  securityGroupNames: z.array(z.string()).optional(),
};

export type PoolSettings = Readonly<z.output<z.ZodObject<typeof poolSettingFields>>>;

export const pickPoolSettings = ({
  spot,
  otherTypes,
  taints,
  securityGroupNames,
}: PoolSettings): PoolSettings => ({
  ...(spot && { spot }),
  ...(otherTypes && { otherTypes }),
  ...(taints && { taints }),
  ...(securityGroupNames && { securityGroupNames }),
});

/** The types that an instance can have, in the order of preference. */
export const instanceTypesOf = ({
  instanceType,
  spot,
  otherTypes = [],
}: PoolSettings & { readonly instanceType: string }): readonly string[] =>
  spot?.instanceTypes ?? [instanceType, ...otherTypes];

/** The markets in which an instance can be launched, in the order of preference. */
export function marketsOf({ spot }: PoolSettings): readonly ('spot' | 'on-demand')[] {
  if (!spot) return ['on-demand'];
  return spot.onDemandFallback ? ['spot', 'on-demand'] : ['spot'];
}

/** One phrase for each setting, for the text of a plan. */
export const poolSettingPhrases = ({
  spot,
  otherTypes,
  taints = [],
  securityGroupNames = [],
}: PoolSettings): string[] => [
  ...(spot
    ? [`spot (${spot.instanceTypes.join(' or ')}; ${spot.onDemandFallback ? 'else' : 'never'} on demand)`]
    : []),
  ...(otherTypes ? [`without capacity ${otherTypes.join(' or ')}`] : []),
  ...taints.map((taint) => `taint ${taintText(taint)}`),
  ...securityGroupNames.map((name) => `security group ${name}`),
];
