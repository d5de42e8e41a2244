import { z } from 'zod';
import { dataVolume, etcdVolume, rootVolume } from '../../volume.ts';
import { slotsOf } from '../layout/addresses.ts';
import { anyRange, directorCount, groupName, instanceType, labels, notYet, wholeNumber } from './fields.ts';

const hardware = {
  instanceType,
  rootVolume: rootVolume.optional(),
  tenancy: z.literal('dedicated', { error: '"dedicated", or nothing for shared hardware' }).optional(),
  ephemeral: z.literal(true, { error: 'true or false' }).optional().meta({
    description:
      'The NVMe disks that come with its type are /srv/scratch/0, /srv/scratch/1 …; empty after each stop.',
  }),
  spot: notYet('spot instances are'),
};

/** Each has a route in every table: https://docs.aws.amazon.com/vpc/latest/userguide/amazon-vpc-limits.html */
const MOST_WORKERS = 990;

/** What a zone's file says of its machines, by role. */
export const border = z.strictObject({
  ...hardware,
  count: wholeNumber(1, slotsOf('border'))
    .default(1)
    .meta({ description: 'Spread over the availability zones; each has a reserved address.' }),
  /** TCP ports open to everybody. */
  publicPorts: z.array(wholeNumber(1, 65_535)).max(20).default([80, 443]),
  loadBalancer: z.literal(true, { error: 'true or false' }).optional().meta({
    description:
      'Public names lead to a network load balancer, which passes a dead border by within seconds.',
  }),
  /** Who may reach ssh; nobody by default. */
  sshFrom: z.array(anyRange).max(20).default([]),
});

export const director = z.strictObject({
  ...hardware,
  etcdVolume: etcdVolume.optional(),
  count: directorCount,
});

export const api = z
  .strictObject({
    by: z.enum(['load-balancer', 'dns'], { error: '"load-balancer" or "dns"' }).meta({
      description:
        'A network load balancer in the internet; or the private addresses of the directors, for networks that are connected.',
    }),
    from: z
      .array(anyRange, { error: 'a list of ranges that may reach it, e.g. [192.0.2.0/24]' })
      .min(1)
      .max(20),
  })
  .optional()
  .meta({
    description:
      'The API server at https://director.<domain>:6443; without it people reach it by "zone tunnel" only.',
  });

const pool = z.strictObject({
  ...hardware,
  dataVolume: dataVolume.optional(),
  count: wholeNumber(1, MOST_WORKERS),
  pods: z.boolean().optional().meta({
    description:
      'false: machines that are named, watched and replaced, and are given no services and no pods: for databases.',
  }),
  labels,
  groups: z
    .array(groupName.refine((name) => name !== 'all', { error: 'another name: "all" is every worker' }))
    .max(20)
    .default([])
    .meta({ description: 'Groups that these workers are in: what "scheduling_group" of services names.' }),
});

export const workers = z
  .array(pool, { error: 'a list of pools of workers' })
  .min(1, { error: 'at least one pool' })
  .refine((pools) => pools.length === 0 || pools.some(({ pods }) => pods !== false), {
    error: 'at least one pool that carries pods',
  });

export const selfReplace = z
  .strictObject({
    afterSeconds: wholeNumber(1, 86_400).default(300).meta({ description: 'How long it must have been so.' }),
    most: wholeNumber(1, 100).default(3).meta({ description: 'Within a day; more need a person.' }),
  })
  .optional()
  .meta({
    description:
      'Machines that are off or silent are replaced without asking: who approves the zone approves that.',
  });

export const selfReplaceText = (rules: z.output<typeof selfReplace>): string =>
  rules === undefined
    ? 'no machine is replaced without asking'
    : `a machine that is off or silent for ${rules.afterSeconds} s is replaced without asking, at most ${rules.most} a day`;
