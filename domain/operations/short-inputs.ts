/**
 * The short input of each operation: the arguments and options of its CLI command, in camel case. The library, the Slack
 * bot and `temporal workflow start` take these. They are a public interface: keys may be added, but never repurposed.
 */
import { z } from 'zod';
import { ROTATION_PHASES, ROTATION_TARGETS } from '../pki/rotation-names.ts';
import type { OperationType } from '../operations.ts';
import { JOINING_ROLES } from '../zone/operations/join.ts';

const text = (description: string) => z.string().min(1).describe(description);
const flag = (description: string) => z.boolean().optional().describe(description);
const duration = (description: string) =>
  z.string({ error: 'a duration, e.g. "30s", "10m" or "2h"' }).optional().describe(description);
const wholeNumber = (min: number, max: number, description: string) =>
  z.number().int().min(min).max(max).optional().describe(description);
/** A document inside the input. It is validated later, by the code that validates the same document in a file. */
const inline = (description: string) => z.record(z.string(), z.unknown()).optional().describe(description);

/** Upper bound for counts of machines, instances and revisions. A larger value is almost certainly a typo. */
const MAX_COUNT = 9_999;

const zone = text('The name of the zone, e.g. `zone03`.');
const node = text('A machine name such as `worker-2`, an instance id or a Kubernetes node name.');
const backup = text('The name of a backup, a unique part of it, or `latest`.');
const force = flag('Also delete pods that have no controller.');
const drainDeadline = duration('Ask what to do if the drain takes longer than this (default: `15m`).');
const keep = (kind: string) =>
  wholeNumber(0, 10_000, `Set the zone's retention rule: the number of ${kind} backups to keep.`);

const zoneDocument = {
  file: text('The path of a zone file.').optional(),
  spec: inline('The contents of a zone file.'),
};
const servicesDocument = {
  file: text('The path of a services file.').optional(),
  services: inline('The contents of a services file.'),
};
const rolloutSettings = {
  batch: z
    .union([
      z.number().int().min(1).max(MAX_COUNT),
      z.string().regex(/^([1-9]\d?|100)%$/, 'a number, or a percentage such as "25%"'),
    ])
    .optional()
    .describe('The service instances to start at a time, e.g. `5` or `"25%"`.'),
  soak: duration('How long new instances must stay healthy before the old ones are deleted.'),
  giveUp: duration('The timeout for each wait in the rollout (default: `10m`).'),
};

export const shortInputs = {
  BakeAmi: z.strictObject({
    recipe: text('A folder with a `recipe.yaml`, or `builtin:zone`.'),
    kubernetes: text("The Kubernetes version (default: the recipe's).").optional(),
    source: text('The id or name of the source AMI, if the recipe specifies none.').optional(),
    instanceType: text(
      "The type of the EC2 instance that builds the image (default: the recipe's).",
    ).optional(),
    availabilityZone: text('The availability zone of the EC2 instance that builds the image.').optional(),
    securityUpdates: flag("Apply the distribution's security updates, even if the image is already baked."),
  }),

  CreateZone: z.strictObject(zoneDocument),
  DestroyZone: z.strictObject({ zone }),
  UpdateZone: z.strictObject({
    ...zoneDocument,
    image: flag("Also move the machines to the image that the zone's recipe currently builds."),
    zoneProxy: flag("Also connect the borders to the context's zone proxy."),
    reapply: z
      .array(z.string().min(1))
      .min(1)
      .optional()
      .describe('Apply these entries of `resources` even if they seem unchanged.'),
    securityUpdates: flag("Like `image`, but bake it again with the distribution's security updates."),
  }),
  UpgradeZone: z.strictObject({
    zone: text('The name of the zone to replace.'),
    ...zoneDocument,
    image: text(
      'The AMI id of the new zone. Without a zone file, the new zone is a copy of the old one.',
    ).optional(),
    soak: duration(
      'How long the new zone serves traffic before the old one can be destroyed (default: `10m`).',
    ),
    loseVolumes: flag(
      'Proceed even if the old zone has persistent volumes that are not declared recreatable.',
    ),
    carryObjects: flag("Copy the old zone's Kubernetes objects to the new zone, through a backup."),
  }),
  WipeZone: z.strictObject({ zone }),
  AdoptZone: z.strictObject({
    zone,
    remove: flag("Also delete resources that have the zone's tags but are not in a zone manifest."),
  }),
  MigrateZone: z.strictObject({
    zone,
    image: text(
      'An AMI id, a recipe folder or `builtin:zone` (the default, if the zone uses it).',
    ).optional(),
    directorsDown: flag('Migrate without waiting for the directors.'),
  }),
  CheckDrift: z.strictObject({ zone }),
  PromoteZone: z.strictObject({
    zone,
    share: wholeNumber(0, 100, 'The percentage of DNS traffic to send to this zone (default: 100).'),
    withdraw: flag('Delete the DNS records instead.'),
  }),

  NodeJoin: z.strictObject({
    zone,
    role: z.enum(JOINING_ROLES).default('worker').describe('The role of the new machine.'),
    pool: wholeNumber(
      0,
      MAX_COUNT,
      'The index of the worker node pool, from 0 (required if there are several).',
    ),
    machine: text(
      'The name of the new machine, e.g. `worker-2` (default: the lowest free number).',
    ).optional(),
  }),
  NodeRemove: z.strictObject({
    zone,
    node,
    force,
    last: flag('Allow removing the last machine of its role.'),
    drainDeadline,
  }),
  NodeReplace: z.strictObject({
    zone,
    node,
    pool: wholeNumber(0, MAX_COUNT, "The index of the worker node pool, from 0 (default: the old node's)."),
    force,
    drainDeadline,
  }),
  LabelNode: z.strictObject({
    zone,
    node,
    labels: z
      .record(z.string(), z.string().nullable())
      .describe('The labels to set. `null` removes a label.'),
  }),

  ApplyServices: z.strictObject({
    zone: text('The name of the zone (default: the only active zone).').optional(),
    ...servicesDocument,
    only: z.array(z.string().min(1)).min(1).optional().describe('Change only these services.'),
    prune: flag('Also remove services that are not in the services file.'),
    remove: text('Stop and remove this service, instead of applying a services file.').optional(),
    ...rolloutSettings,
  }),
  RollingServiceUpdate: z.strictObject({
    zone,
    service: text('The name of the service.'),
    image: z
      .union([z.string().min(1), z.array(z.string().min(1)).min(1)])
      .optional()
      .describe('The new container image. With several containers, a list of `<container>=<image>`.'),
    ...servicesDocument,
    restart: flag('Replace the instances with new ones of the same version.'),
    instances: z
      .union([z.number().int().min(0), z.literal('all')])
      .optional()
      .describe('Scale to this number of instances, or `"all"` for one on each eligible worker node.'),
    rollback: flag('Roll back to an earlier revision.'),
    to: wholeNumber(1, MAX_COUNT, 'With `rollback`: the revision number (default: the previous revision).'),
    ...rolloutSettings,
    queue: flag('If the service is already rolling, start after that roll ends.'),
    supersede: flag('If the service is already rolling, undo that roll and then start.'),
  }),

  EtcdBackupRestore: z.strictObject({
    zone,
    keepLast: keep('recent'),
    keepHourly: keep('hourly'),
    keepDaily: keep('daily'),
    keepWeekly: keep('weekly'),
    keepMonthly: keep('monthly'),
  }),
  ProveBackup: z.strictObject({ zone, backup: backup.default('latest') }),
  MaintainEtcd: z.strictObject({
    zone,
    task: z
      .enum(['defrag', 'disarm'])
      .describe('`defrag` shrinks the database files; `disarm` clears alarms.'),
    force: flag('With `defrag`: include every member. With `disarm`: skip members that are not responding.'),
    corrupt: flag('With `disarm`: also clear CORRUPT alarms. This does not repair the data.'),
  }),
  RotateKeys: z.strictObject({
    zone,
    targets: z
      .array(z.enum([...ROTATION_TARGETS, 'all']))
      .optional()
      .describe('What to replace. Required without `resume`.'),
    resume: flag('Continue the rotation that is under way.'),
    until: z.enum(ROTATION_PHASES).optional().describe('The last phase to run. Default: all that remain.'),
    restartPods: z
      .boolean()
      .optional()
      .describe('Restart the pods that know only the old Kubernetes CA. Default: true.'),
  }),
  EtcdRestore: z.strictObject({
    zone,
    backup,
    avoid: text('Restore without this availability zone.').optional(),
  }),
  RestoreObjects: z.strictObject({
    zone,
    backup,
    namespace: text('Restore only the objects of this namespace.').optional(),
    allNamespaces: flag('Restore the objects of all namespaces, and the cluster-scoped ones.'),
    fromZone: text('Take the objects from a backup of this zone, which need not exist any more.').optional(),
  }),
  RecoverZone: z.strictObject({
    ...zoneDocument,
    fromBackup: text("`ZONE` for that zone's newest proven backup, or `ZONE/BACKUP`."),
  }),
  RecoveryDrill: z.strictObject({
    zone,
    backup: backup.default('latest'),
    into: text('The name of the temporary zone (default: a free one).').optional(),
    timeout: duration('Fail if the services do not answer within this time (default: `2h`).'),
  }),

  CleanUp: z.strictObject({ remove: flag('Delete the leftover resources instead of only listing them.') }),
} as const satisfies Record<OperationType, z.ZodObject>;

/** The short input of an operation, as a user writes it. */
export type ShortInput<T extends OperationType> = z.input<(typeof shortInputs)[T]>;
/** A validated short input, with its defaults. */
export type ParsedShortInput<T extends OperationType> = z.output<(typeof shortInputs)[T]>;
