/**
 * The retention rules and pinned backups of a zone. They share one document, which is written conditionally, so that a
 * backup cannot be pinned while it is being removed:
 *
 *     zones/<zone>/backups/retention.json
 */
import { z } from 'zod';
import { ZonewrightError } from '../errors.ts';
import { backupsPrefix } from './backup.ts';
import { retentionSchema, withRules, type Retention } from './retention.ts';

const pinSchema = z.object({ actor: z.string(), reason: z.string(), at: z.iso.datetime() });
/** Who pinned a backup, and why. */
export type BackupPin = z.output<typeof pinSchema>;

/** How far the backups have been checked for a loss of content: see `content-loss.ts`. */
const contentCheckSchema = z.object({
  /** The start time of the newest backup that was checked. */
  upTo: z.string(),
  /** `at` is the start time of the first backup after the loss; `foundAfter` names the backup that reports it. */
  lastLoss: z
    .object({ at: z.string(), reason: z.string(), backup: z.string(), foundAfter: z.string() })
    .optional(),
  /** When the levels started again, after a restore or an upgrade. */
  levelsSince: z.string().optional(),
  /** The usual number of objects of each kind, and when a backup last had about that many. */
  levels: z.record(z.string(), z.object({ count: z.number(), at: z.string() })).optional(),
  /** The namespaces that the levels cover, even if they are created again. A name stays while a backup has that namespace. */
  lastingNamespaces: z.array(z.string()).optional(),
  /** The existing backups from just before the end of a burst, which retention keeps for a week. `at` is the start time of the next backup. */
  bursts: z.array(z.object({ backup: z.string(), at: z.string() })).optional(),
});
export type ContentCheck = z.output<typeof contentCheckSchema>;

const findingSchema = z.object({
  /** `loss`, `restore`, `two clusters` or `key`. It is no enum, so that a later release can add kinds. */
  kind: z.string(),
  /** The backup that is pinned. */
  backup: z.string(),
  /** The start time of the first backup that showed the change. */
  at: z.string(),
  reason: z.string(),
  /** Whether it is a problem that has been neither cured nor acknowledged. */
  isOpen: z.boolean(),
  /** The history of the pinned backup, and the history that a restore began. */
  history: z.number().optional(),
  nextHistory: z.number().optional(),
  /** The key of the pinned backup, if the key has changed. */
  keyId: z.string().optional(),
  /** The start time of the pinned backup, for a loss. After a slow loss, later backups have only a part of the content. */
  takenAt: z.string().optional(),
  /** The counts before a loss. The loss is cured when a backup has about as many again. */
  lost: z.record(z.string(), z.number()).optional(),
  /** The namespaces that `lost` covers. Default: all. */
  namespaces: z.array(z.string()).optional(),
  /** Only lasting namespaces cure the loss, because the pinned backup has too many recent namespaces to count them apart. */
  needsLasting: z.boolean().optional(),
  /** The lost content had lasted and is not back yet. Its return is then no burst, even after an acknowledgement. */
  awaitsContent: z.boolean().optional(),
});
export type Finding = z.output<typeof findingSchema>;

/** Where etcd stood when a backup was taken. */
const positionSchema = z.object({
  startedAt: z.string(),
  clusterId: z.string(),
  revision: z.number(),
  raftIndex: z.number().optional(),
  /** The times between which these counters were read. */
  readFrom: z.string(),
  readUntil: z.string(),
  /** The member may have been behind the others. */
  mayLag: z.boolean().optional(),
});
export type EtcdPosition = z.output<typeof positionSchema>;

/** See `histories.ts`. */
const historySchema = z.object({
  id: z.number(),
  /** The start time of its first backup. */
  since: z.string(),
  /** The position of its newest backup. */
  head: positionSchema,
  /** The start time of its last backup as the current history. */
  currentUntil: z.string().optional(),
  /** It has been reported as a second cluster, or a user has said that it is not the cluster. */
  isReported: z.boolean().optional(),
  /** A user has said that it is the cluster. */
  isConfirmed: z.boolean().optional(),
  /** The backup of its last complete run. */
  lastProven: z.object({ backup: z.string(), startedAt: z.string() }).optional(),
  contentCheck: contentCheckSchema.optional(),
});
export type EtcdHistory = z.output<typeof historySchema>;

/** What the assessment must remember of backups that retention has deleted: see `tracking.ts`. */
const trackingSchema = z.object({
  /** When the cluster was created or attached. */
  cluster: z.string(),
  /** The start time of the first backup of a release that records findings. */
  since: z.string().optional(),
  /** In the order of their newest backups. */
  histories: z.array(historySchema),
  current: z.number(),
  /** The history of each backup that has been seen. */
  historyOf: z.record(z.string(), z.number()),
  acceptedKeyIds: z.array(z.string()),
});

export const retentionRecordSchema = z.object({
  format: z.literal(1),
  rules: retentionSchema.prefault({}),
  /** The pins that protect backups from removal, keyed by backup name. */
  pins: z.record(z.string(), pinSchema).default({}),
  /** Backups whose removal has begun. */
  removing: z.array(z.string()).default([]),
  contentCheck: contentCheckSchema.optional(),
  /** The changes for which backups are pinned: see `findings.ts`. */
  findings: z.array(findingSchema).optional(),
  tracking: trackingSchema.optional(),
});
export type RetentionRecord = z.output<typeof retentionRecordSchema>;
export type TrackedRecord = RetentionRecord & { tracking: z.output<typeof trackingSchema> };

/** The record without the assessment's own bookkeeping, as commands print it. */
export type ShownRetention = Omit<RetentionRecord, 'findings' | 'tracking' | 'contentCheck'> & {
  contentCheck?: Omit<ContentCheck, 'lastingNamespaces' | 'bursts'> | undefined;
};
export const shownRetention = ({
  findings: _findings,
  tracking: _tracking,
  ...shown
}: RetentionRecord): ShownRetention => shown;

export const retentionKey = (zone: string): string => `${backupsPrefix(zone)}retention.json`;

export const withRetentionRules = (record: RetentionRecord, rules: Partial<Retention>): RetentionRecord => ({
  ...record,
  rules: withRules(record.rules, rules),
});

/**
 * Returns the retention record with the backup pinned.
 *
 * @throws {ZonewrightError} `Conflict` if the backup is being removed
 */
export function withBackupPinned(record: RetentionRecord, backup: string, pin: BackupPin): RetentionRecord {
  if (record.removing.includes(backup))
    throw new ZonewrightError('Conflict', `Cannot pin backup "${backup}": it is being removed`);
  return { ...record, pins: { ...record.pins, [backup]: pin } };
}

export function withBackupUnpinned(record: RetentionRecord, backup: string): RetentionRecord {
  if (record.pins[backup] === undefined) return record;
  const { [backup]: _, ...pins } = record.pins;
  return {
    ...record,
    pins,
    ...(record.findings && { findings: record.findings.filter((one) => one.backup !== backup) }),
  };
}
