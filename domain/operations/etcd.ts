import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { scheduleRetentionField } from '../store/migrations/schedule.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import { ETCD_CLUSTERS, type EtcdCluster } from '../etcd/clusters.ts';
import type { ProofRecord, SnapshotRecord } from '../etcd/backup.ts';
import type { EtcdAlarm, DefragmentedMember } from '../etcd/upkeep.ts';
import type { BackupProblem } from '../etcd/problems.ts';
import { BACKUP_TIME_LIMIT_MS } from '../etcd/catalogue.ts';

export const etcdOperations = {
  EtcdBackupRestore: {
    summary: "Back up a zone's etcd to the zone store, and prove it by restoring it into a temporary etcd",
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
        'Fail, but keep the backup, if it is only partly proven or the backups have an open problem.',
      ),
    }),

    input: zoneOperationInput.extend({
      limitMs: timeLimitMsSchema.default(BACKUP_TIME_LIMIT_MS),
      /** Set if `zone` names an attached cluster. */
      attached: z.literal(true).optional(),
      /** Fail, but keep the backup, if it is only partly proven or the backups have an open problem. */
      strict: z.literal(true).optional(),
      /** Set if the workflow runs on a temporary Temporal, which nothing restarts. */
      oneShot: z.literal(true).optional(),
      ...scheduleRetentionField,
    }),
  },
  ProveBackup: {
    summary: 'Prove a backup again by restoring it into a temporary etcd',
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

export interface Remains {
  /** The directors that joined the restored one. Absent if there are none. */
  readonly joined?: readonly string[];
  /** The borders that have a new machine. Absent if there are none. */
  readonly borders?: readonly string[];
  /** The machines that are stopped, not ready or missing. Absent if there are none. */
  readonly down?: readonly string[];
  /** Why machines are missing, and which services have no instance up. Absent if all is well. */
  readonly problems?: readonly string[];
}

export interface EtcdBackupResult {
  readonly backup: string;
  readonly verdict: ProofRecord['verdict'];
  /** The checks that could not be made, as text. Empty if the backup is fully proven. */
  readonly notCompared: string;
  /** Why the proof read no canary Secret through an API server. */
  readonly secretNotRead?: string;
  /** The first few zone store documents that the recovery set should hold but lacks. Absent if it is complete. */
  readonly missingFromRecoverySet?: readonly string[];
  readonly snapshot: Pick<SnapshotRecord, 'key' | 'versionId' | 'bytes' | 'sha256' | 'keys' | 'lastRevision'>;
  /** Backups that retention deleted. If retention failed, `notRemoved` says why; the new backup is still valid. */
  readonly removed: readonly string[];
  readonly notRemoved?: string;
  /** The number of expired backups that Object Lock still protects. */
  readonly locked?: number;
  /** The first few open problems of the zone's backups, if there are any. */
  readonly problems?: readonly BackupProblem[];
  /** What a user should know about the older backups, although it fails no check. */
  readonly warnings?: readonly string[];
  /** Present while a loss of content is among the problems. It names the backup that is kept. */
  readonly contentLoss?: string;
  /** Why the outside monitor was not told about this backup. */
  readonly notPinged?: string;
  /** The replica bucket that the backup was copied to. Absent if the context has none. */
  readonly replica?: string;
}

export interface MaintainEtcdResult {
  readonly zone: string;
  readonly defragmented: readonly DefragmentedMember[];
  readonly cleared: readonly (EtcdAlarm & { readonly cluster: EtcdCluster })[];
}

export interface EtcdRestoreResult extends Remains {
  readonly zone: string;
  readonly backup: string;
  /** The director that the backup was restored on. */
  readonly director: { readonly machine: string; readonly instanceId: string };
  /** The instance of the first old director. Empty if the manifest listed none. */
  readonly replaced: string;
  /** The safety backup taken before the restore. Absent if etcd was down, or the user skipped it. */
  readonly safety?: string;
  /** The restored etcd's revision at the time of the health check. */
  readonly revision: string;
}

export interface EtcdResults {
  readonly EtcdBackupRestore: EtcdBackupResult;
  readonly ProveBackup: ProofRecord;
  readonly MaintainEtcd: MaintainEtcdResult;
  readonly EtcdRestore: EtcdRestoreResult;
}
