import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { deprecatedBackupFields } from '../compat/deprecated-inputs.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import { ETCD_CLUSTERS } from '../etcd/clusters.ts';

export const etcdOperations = {
  EtcdBackupRestore: {
    summary: "Back up a zone's etcd to the zone store, and prove it by restoring it into a scratch etcd",
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'roll-back',
    shortInput: z.strictObject({
      zone: short.zone,
      keepLast: short.keep('recent'),
      keepHourly: short.keep('hourly'),
      keepDaily: short.keep('daily'),
      keepWeekly: short.keep('weekly'),
      keepMonthly: short.keep('monthly'),
      strict: short.flag(
        'Fail, but keep the backup, if it is only partly proven or the cluster has lost much content.',
      ),
    }),

    input: zoneOperationInput.extend({
      limitMs: timeLimitMsSchema.default(4 * HOUR),
      /** Set if `zone` names an attached cluster. */
      attached: z.literal(true).optional(),
      /** Fail, but keep the backup, if it is only partly proven or the cluster has lost much content. */
      strict: z.literal(true).optional(),
      /** Set if the workflow runs on a temporary Temporal, which nothing restarts. */
      oneShot: z.literal(true).optional(),
      ...deprecatedBackupFields,
    }),
  },
  ProveBackup: {
    summary: 'Prove a backup again by restoring it into a scratch etcd',
    conflicts: 'nothing',
    again: 'shares',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'roll-back',
    shortInput: z.strictObject({ zone: short.zone, backup: short.backup.default('latest') }),

    input: zoneOperationInput.extend({
      backup: z.string().min(1),
      limitMs: timeLimitMsSchema.default(2 * HOUR),
      /** Set if `zone` names an attached cluster. */
      attached: z.literal(true).optional(),
    }),
  },
  MaintainEtcd: {
    summary: "Defragment the members of a zone's etcd, or clear its alarms",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: true,
    onFailure: 'roll-back',
    shortInput: z.strictObject({
      zone: short.zone,
      task: z
        .enum(['defrag', 'disarm'])
        .describe('`defrag` shrinks the database files; `disarm` clears alarms.'),
      force: short.flag(
        'With `defrag`: include every member. With `disarm`: skip members that are not responding.',
      ),
      corrupt: short.flag('With `disarm`: also clear CORRUPT alarms. This does not repair the data.'),
    }),

    input: zoneOperationInput
      .extend({
        task: z.enum(['defrag', 'disarm']),
        /** Default: both clusters. */
        cluster: z.enum(ETCD_CLUSTERS).optional(),
        /** For `defrag`: include members that would hardly shrink. For `disarm`: skip members that do not respond. */
        force: z.boolean().default(false),
        /** For `disarm`: also clear CORRUPT alarms. */
        corrupt: z.boolean().default(false),
        limitMs: timeLimitMsSchema.default(4 * HOUR),
      })
      .refine(({ task, corrupt }) => task === 'disarm' || !corrupt, {
        path: ['corrupt'],
        error: 'false: only the task "disarm" clears alarms',
      }),
  },
  EtcdRestore: {
    summary: "Restore a zone's etcd from a proven backup onto new directors",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'watch'],
    approval: true,
    onFailure: 'keep',
    alsoDoneBy: ['RestoreObjects'],
    shortInput: z.strictObject({
      zone: short.zone,
      backup: short.backup,
      avoid: short.text('Restore without this availability zone.').optional(),
    }),

    input: zoneOperationInput.extend({
      /** The backup's name, or `latest` for the newest proven one. */
      backup: z.string().min(1),
      /**
       * Also replace dead borders, and end with as many directors as the zone file asks for. A zone that does not have
       * exactly one director is always restored this way.
       */
      recover: z.boolean().optional(),
      /** An availability zone that is down. Default: one in which no machine of the zone runs any more. */
      avoid: z.string().min(1).optional(),
      /** Restore only if this instance is still the zone's only director, and it and its disk are gone. */
      onlyIfLost: z.string().min(1).optional(),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;
