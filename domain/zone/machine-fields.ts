import { z } from 'zod';
import { etcdVolume, rootVolume } from '../volume.ts';
import { slotsOf } from './addresses.ts';
import { anyRange, directorCount, groupName, instanceType, labels, notYet, wholeNumber } from './fields.ts';

/** What a zone's file says of its machines, by role. */
export const border = z.strictObject({
  instanceType,
  rootVolume: rootVolume.optional(),
  count: wholeNumber(1, slotsOf('border'))
    .default(1)
    .meta({ description: 'Spread over the availability zones; each has a reserved address.' }),
  /** TCP ports open to everybody. */
  publicPorts: z.array(wholeNumber(1, 65_535)).max(20).default([80, 443]),
  /** Who may reach ssh; nobody by default. */
  sshFrom: z.array(anyRange).max(20).default([]),
  spot: notYet('spot instances are'),
});

export const director = z.strictObject({
  instanceType,
  rootVolume: rootVolume.optional(),
  etcdVolume: etcdVolume.optional(),
  count: directorCount,
  spot: notYet('spot instances are'),
});

const pool = z.strictObject({
  instanceType,
  rootVolume: rootVolume.optional(),
  count: wholeNumber(1, slotsOf('worker')),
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
  spot: notYet('spot instances are'),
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
