/** The sections of the zone file that describe machines. */
import { z } from 'zod';
import { windowProblem } from '../../maintenance-window.ts';
import { dataVolume, etcdVolume, rootVolume } from '../../volume.ts';
import { maxMachinesOfRole } from '../layout/addresses.ts';
import {
  cidrSchema,
  directorCountSchema,
  schedulingGroupNameSchema,
  instanceType,
  nodeLabelsSchema,
  wholeNumber,
} from './fields.ts';
import { instanceOptionFields } from '../../resources/instance-options.ts';
import { DEFAULT_ETCD_QUOTA_GIB, MAX_ETCD_QUOTA_GIB } from '../../etcd/quota.ts';
import {
  noSpotSchema,
  spotSchema,
  poolAvailabilityZonesSchema,
  poolInstanceTypesSchema,
  poolNameSchema,
  poolSecurityGroupsSchema,
  taintsSchema,
} from './pool-fields.ts';
import { repelsPods } from '../../machines/taints.ts';
import { invalidKeys, REFINE_EVEN_IF_INVALID } from '../../input/parse.ts';
import { DEFAULT_SCALE_DOWN_AFTER_SECONDS, poolBounds } from './pool-size.ts';

const hardware = {
  instanceType: instanceType.meta({ description: 'EC2 instance type, e.g. "m6i.large".' }),
  rootVolume: rootVolume.optional(),
  ...instanceOptionFields,
};

/**
 * Maximum number of worker nodes in a pool. Each node needs a route in every route table, and AWS limits those:
 * https://docs.aws.amazon.com/vpc/latest/userguide/amazon-vpc-limits.html
 */
const MAX_WORKERS = 990;

export const borderSectionSchema = z
  .strictObject({
    ...hardware,
    spot: noSpotSchema('borders carry all public traffic'),
    count: wholeNumber(1, maxMachinesOfRole('border')).default(1).meta({
      description:
        'Number of borders. They are spread over the availability zones, and each has an Elastic IP. Default: 1.',
    }),
    /** TCP ports that are open to the internet. */
    publicPorts: z
      .array(wholeNumber(1, 65_535))
      .max(20)
      .default([80, 443])
      .meta({ description: 'TCP ports that are open to the internet. Default: [80, 443].' }),
    loadBalancer: z.literal(true, { error: 'true or false' }).optional().meta({
      description:
        'Put a Network Load Balancer in front of the borders. It stops sending traffic to a failed border within seconds. Default: false.',
    }),
    /** CIDR blocks that are allowed to connect by SSH. */
    sshFrom: z
      .array(cidrSchema)
      .max(20)
      .default([])
      .meta({ description: 'CIDR blocks that may connect by SSH. Default: none, so SSH is closed.' }),
  })
  .meta({
    description: 'Edge nodes. They route public traffic to services and run the Temporal worker of the zone.',
  });

export const directorSectionSchema = z
  .strictObject({
    ...hardware,
    spot: noSpotSchema('etcd would lose its quorum'),
    etcdVolume: etcdVolume.optional(),
    etcdQuotaGib: wholeNumber(1, MAX_ETCD_QUOTA_GIB)
      .optional()
      .meta({
        description: `Size in GiB at which each of the two etcd databases stops accepting writes. etcd advises at most ${MAX_ETCD_QUOTA_GIB}. Give directors twice as much memory. Changing it replaces the directors. Default: ${DEFAULT_ETCD_QUOTA_GIB}.`,
      }),
    count: directorCountSchema,
  })
  .meta({ description: 'Control-plane nodes. They run etcd and the Kubernetes API server.' });

export const apiAccessSchema = z
  .strictObject({
    by: z.enum(['load-balancer', 'dns'], { error: '"load-balancer" or "dns"' }).meta({
      description:
        '"load-balancer" uses an internet-facing Network Load Balancer. "dns" publishes the private addresses of the directors, for networks that are connected to the VPC.',
    }),
    from: z
      .array(cidrSchema, {
        error: 'a list of CIDR blocks that may reach the API server, e.g. [192.0.2.0/24]',
      })
      .min(1)
      .max(20)
      .meta({ description: 'CIDR blocks that may reach the API server.' }),
  })
  .optional()
  .meta({
    description:
      'Exposes the API server at https://director.<zone domain>:6443. Default: it is reachable only through "zonewright zone tunnel".',
  });

const poolFields = z.strictObject({
  name: poolNameSchema,
  ...hardware,
  instanceTypes: poolInstanceTypesSchema,
  spot: spotSchema,
  dataVolume: dataVolume.optional(),
  // The type says that the key has a default, which `pool` below takes from `min`.
  count: wholeNumber(0, MAX_WORKERS).optional().meta({
    description:
      'Number of worker nodes in the pool. With "min" and "max" it is optional, and only the size at which the zone is created. Default: "min".',
  }) as unknown as z.ZodDefault<z.ZodNumber>,
  min: wholeNumber(0, MAX_WORKERS).optional().meta({
    description:
      'Fewest nodes of a pool that scales with demand. Needs "max". Changing it replaces no machine. Default: the pool has a fixed "count".',
  }),
  max: wholeNumber(0, MAX_WORKERS).optional().meta({
    description:
      'Most nodes of a pool that scales with demand. Needs "min". Approving the plan approves scaling up to it. Changing it replaces no machine. Default: the pool has a fixed "count".',
  }),
  scaleDownAfterSeconds: wholeNumber(1, 86_400)
    .optional()
    .meta({
      description: `How long a node must be underused before it is removed, in seconds. Needs "min" and "max". Default: ${DEFAULT_SCALE_DOWN_AFTER_SECONDS}.`,
    }),
  availabilityZones: poolAvailabilityZonesSchema,
  securityGroups: poolSecurityGroupsSchema,
  taints: taintsSchema,
  maxSurge: wholeNumber(1, MAX_WORKERS).optional().meta({
    description:
      'How many nodes of the pool an update replaces at a time; a wave has at most 20. Changing it replaces no machine. Default: 1.',
  }),
  pods: z.boolean().optional().meta({
    description:
      'Set to false for machines that run no services or pods, such as database servers. They still get DNS names, health checks and replacement. Default: true.',
  }),
  labels: nodeLabelsSchema.meta({
    description: 'Kubernetes labels for the nodes of the pool. Default: none.',
  }),
  groups: z
    .array(
      schedulingGroupNameSchema.refine((name) => name !== 'all', {
        error: 'another name: "all" is reserved and means every worker node',
      }),
    )
    .max(20)
    .default([])
    .meta({
      description:
        'Scheduling groups of these nodes. A service selects one with "scheduling_group". Default: none.',
    }),
});

export type WorkerPool = z.output<typeof poolFields>;

function sizeProblem({
  count,
  min,
  max,
  pods,
  scaleDownAfterSeconds,
}: Partial<WorkerPool>): readonly [key: keyof WorkerPool, expected: string] | undefined {
  if (min === undefined && max === undefined) {
    if (count === undefined) return ['count', `a whole number from 0 to ${MAX_WORKERS}, or "min" and "max"`];
    if (scaleDownAfterSeconds === undefined) return undefined;
    return [
      'scaleDownAfterSeconds',
      '"min" and "max" to be set too: a pool with a fixed "count" does not scale',
    ];
  }
  if (min === undefined) return ['min', `a whole number from 0 to ${max}: "max" needs "min"`];
  if (max === undefined) return ['max', `a whole number from ${min} to ${MAX_WORKERS}: "min" needs "max"`];
  if (min > max) return ['min', `at most ${max}, the pool's "max"`];
  if (pods === false)
    return [
      'max',
      'a "count" instead of "min" and "max": pods make a pool scale, and this pool has "pods: false"',
    ];
  if (count === undefined || (min <= count && count <= max)) return undefined;
  return ['count', `a whole number from ${min} to ${max}, the pool's "min" and "max", or no "count"`];
}

const pool = poolFields
  .superRefine((fields, context) => {
    const invalid = invalidKeys(context.issues);
    const problem = ['count', 'min', 'max'].some((key) => invalid.has(key)) ? undefined : sizeProblem(fields);
    if (problem) context.addIssue({ code: 'custom', path: [problem[0]], message: problem[1] });
  }, REFINE_EVEN_IF_INVALID)
  .overwrite((fields) => ({ ...fields, count: (fields as Partial<WorkerPool>).count ?? fields.min ?? 0 }));

/** True if the pool always has nodes for pods without tolerations. */
export const runsAnyPod = ({ pods, taints = [], ...size }: WorkerPool): boolean =>
  poolBounds(size).min !== 0 && pods !== false && !taints.some(repelsPods);

export const workerPoolsSchema = z
  .array(pool, { error: 'a list of pools of worker nodes' })
  .min(1, { error: 'at least one pool of worker nodes' })
  .refine((pools) => pools.length === 0 || pools.some(runsAnyPod), {
    error:
      'at least one pool that runs pods, with a count above 0 and no NoSchedule or NoExecute taint: add-ons and health checks need a node, so if that pool scales, its "min" must be above 0',
  })
  .superRefine((pools, context) => {
    for (const [at, { name }] of pools.entries())
      if (name !== undefined && pools.findIndex((other) => other.name === name) < at)
        context.addIssue({ code: 'custom', path: [at, 'name'], message: 'a name that no other pool has' });
  })
  .meta({ description: 'Pools of worker nodes. At least one pool must have nodes that accept any pod.' });

export const autoReplaceSettingsSchema = z
  .strictObject({
    afterSeconds: wholeNumber(1, 86_400).default(300).meta({
      description: 'How long a machine must be down before it is repaired, in seconds. Default: 300.',
    }),
    most: wholeNumber(1, 100)
      .default(3)
      .meta({ description: 'Maximum number of automatic replacements in 24 hours. Default: 3.' }),
    restore: z.boolean().optional().meta({
      description:
        "Restores the newest proven backup automatically if the zone's only director is terminated and no etcd volume survives. Writes since that backup are lost. Default: false.",
    }),
    window: z
      .string()
      .superRefine((text, context) => {
        const message = windowProblem(text);
        if (message !== undefined) context.addIssue({ code: 'custom', message });
      })
      .optional()
      .meta({
        description:
          'When machines that EC2 is going to retire are moved to other hardware, e.g. "Sat,Sun 02:00-06:00 Europe/Berlin". Default: on the last day before the retirement.',
      }),
  })
  .optional()
  .meta({
    description:
      'Restarts or replaces stopped and unresponsive machines automatically. Approving the plan that creates the zone also approves these replacements in advance. Default: off.',
  });

const RESTORE_TEXT = '; if the only director and its disk are lost, the newest proven backup is restored';

export const formatAutoReplaceSettings = (rules: z.output<typeof autoReplaceSettingsSchema>): string =>
  rules === undefined
    ? 'machines are not replaced automatically'
    : `a machine that is stopped or unresponsive for ${rules.afterSeconds} s is replaced automatically, at most ${rules.most} a day${rules.restore === true ? RESTORE_TEXT : ''}${rules.window === undefined ? '' : `; retirements are carried out in the window ${rules.window}`}`;
