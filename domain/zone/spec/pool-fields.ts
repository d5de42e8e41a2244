/** The keys of the zone file that only pools of worker nodes have. */
import { z } from 'zod';
import { instanceType, labelKey, labelValue, patternSchema } from './fields.ts';
import { trafficRulesSchema } from './outside-networks.ts';
import { alsoWrittenAs } from '../../input/written-forms.ts';

const MAX_OTHER_TYPES = 10;

export const poolNameSchema = patternSchema(
  /^[a-z][a-z0-9-]{0,30}$/,
  'a name of at most 31 lower-case letters, digits and dashes that begins with a letter, e.g. "general"',
)
  .optional()
  .meta({
    description:
      'Identifies the pool when the file changes. Adding it replaces no machine. Default: a changed pool continues the most similar old pool.',
  });

const otherTypes = z
  .array(instanceType, { error: 'a list of instance types, e.g. [m6a.large, m5.large]' })
  .min(1, { error: 'at least one instance type' })
  .max(MAX_OTHER_TYPES, { error: `at most ${MAX_OTHER_TYPES} instance types` })
  .optional();

export const poolInstanceTypesSchema = otherTypes.meta({
  description:
    'Types to try, in order, if EC2 has no capacity for "instanceType". Changing them replaces the nodes. Default: none.',
});

const spotOptions = z.strictObject({
  instanceTypes: otherTypes.meta({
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

const areDistinct = (names: readonly string[]): boolean => new Set(names).size === names.length;

const TAINT = '{ key: dedicated, value: batch, effect: NoSchedule }';

const taint = z.strictObject(
  {
    key: labelKey((key) => key.startsWith('node-role.kubernetes.io/')).meta({
      description: 'Key of the taint.',
    }),
    value: labelValue.optional().meta({ description: 'Value of the taint. Default: none.' }),
    effect: z
      .enum(['NoSchedule', 'PreferNoSchedule', 'NoExecute'])
      .meta({ description: 'Effect on pods that do not tolerate the taint.' }),
  },
  { error: `a taint, e.g. ${TAINT}` },
);

/** `dedicated=batch:NoSchedule`, as `kubectl taint` takes it. */
const KUBECTL_TAINT = /^([^=:]+)(?:=([^:]*))?:(\w+)$/;

const writtenTaint = alsoWrittenAs(taint, {
  read(written) {
    const [, key, value, effect] = KUBECTL_TAINT.exec(typeof written === 'string' ? written : '') ?? [];
    return key === undefined ? written : { key, ...(value && { value }), effect };
  },
  shapes: [{ type: 'string', pattern: KUBECTL_TAINT.source }],
});

export const taintsSchema = z
  .array(writtenTaint, { error: `a list of taints, e.g. [${TAINT}]` })
  .max(10)
  .refine((all) => areDistinct(all.map(({ key, effect }) => `${key}:${effect}`)), {
    error: 'no two taints with the same key and effect',
  })
  .optional()
  .meta({
    description:
      'Kubernetes taints of the nodes. Services whose "scheduling_group" is in "groups" tolerate them. Changing them replaces the nodes. Default: none.',
  });

export const poolAvailabilityZonesSchema = z
  .array(z.string({ error: 'the name of an availability zone' }), { error: 'a list of availability zones' })
  .min(1, { error: 'at least one availability zone, or omit the key for all three' })
  .refine(areDistinct, { error: 'each availability zone only once' })
  .optional()
  .meta({
    description: `The subset of the zone's "availabilityZones" that the pool uses. Default: all three.`,
  });

const securityGroupName = patternSchema(
  /^[a-z][a-z0-9-]{0,30}$/,
  'a name of at most 31 lower-case letters, digits and dashes, e.g. "database-clients"',
).refine((name) => !/^sg-[0-9a-f]{8,}$/.test(name), {
  error: 'a name from "network.securityGroups", not an id: each zone creates its own security groups',
});

export const poolSecurityGroupsSchema = z
  .array(securityGroupName, { error: 'a list of names from "network.securityGroups"' })
  .max(4, {
    error: 'at most 4 security groups: AWS allows an interface 5, and every worker node has one already',
  })
  .refine(areDistinct, { error: 'each security group only once' })
  .optional()
  .meta({
    description:
      'Up to 4 more security groups for the nodes, from "network.securityGroups". Changing the list replaces the nodes. Default: none.',
  });

const rules = (description: string) => trafficRulesSchema(10).optional().meta({ description });

export const securityGroupsSchema = z
  .record(
    securityGroupName,
    z.strictObject({
      ingress: rules('What may connect to the nodes. Default: nothing more.'),
      egress: rules('What the nodes and their pods may connect to. Default: nothing more.'),
    }),
  )
  .refine((groups) => Object.keys(groups).length <= 5, { error: 'at most 5 security groups' })
  .optional()
  .meta({
    description:
      'Security groups to create for pools, by name. The rules of a group that is written as {} are yours to manage. Default: none.',
  });
