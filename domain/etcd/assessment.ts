/**
 * Says which backups of a zone or an attached cluster can be restored, and what is wrong. Lists, `latest`, retention, `doctor`,
 * `--strict`, the ping, `/healthz`, the metrics and the notifier all use this one assessment.
 */
import { CLOCK_TOLERANCE_MS } from './backup-times.ts';
import { BACKUP_TIME_LIMIT_MS, isProven, isSafetyBackup, type Backup } from './catalogue.ts';
import { backupsBeforeDecline } from './content-loss.ts';
import { findingsOf, findingText, lossPinsOf } from './findings.ts';
import { isOfCopy } from './histories.ts';
import { hasAcceptedKey, keyIdOf } from './key-changes.ts';
import { latestBackup } from './latest.ts';
import type { Finding, RetentionRecord, TrackedRecord } from './retention-record.ts';
import { planRetention, type Retention, type RetentionCandidate, type RetentionPlan } from './retention.ts';
import { lastProvenOf, trackBackups } from './tracking.ts';
import type { BackupProblem } from './problems.ts';

export interface BackupFacts {
  readonly zone: string;
  /** What the bucket's listing and the backups' documents say, latest first. */
  readonly backups: readonly Backup[];
  readonly record: RetentionRecord;
  /** When the cluster that has this name now was created or attached. Default: as its newest backup says. */
  readonly createdAt?: string | undefined;
  /** The key that `etcd attach` has recorded. */
  readonly recordedKeyId?: string | undefined;
  /** Set if the cluster's snapshots are meant to be encrypted. `since` is absent if an earlier release turned that on. */
  readonly encryption?: { readonly since?: string | undefined } | undefined;
  /** The keys in the key file, if this machine has one. */
  readonly keyIds?: readonly string[] | undefined;
  /** The backup that the caller has just proven. */
  readonly proven?: string | undefined;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

export interface BackupAssessment {
  readonly facts: BackupFacts;
  /** Every backup under this name, latest first. */
  readonly backups: readonly Backup[];
  /** Those of the cluster itself, and not of a copy or of an earlier cluster with its name. */
  readonly own: readonly Backup[];
  /** The backup that `latest` stands for. */
  readonly latest: Backup | undefined;
  readonly problems: readonly BackupProblem[];
  /** What a user should know, although it fails no check. */
  readonly warnings: readonly string[];
  /** The retention record with the new findings and their pins. It must be stored before any backup is deleted. */
  readonly record: TrackedRecord;
}

export function assessBackups(facts: BackupFacts): BackupAssessment {
  const { zone, now, keyIds } = facts;
  const cluster =
    facts.createdAt ??
    facts.backups.find(({ claim }) => claim)?.claim?.zoneCreatedAt ??
    facts.record.tracking?.cluster ??
    '';
  const isOfCluster = ({ claim }: Backup): boolean => (claim?.zoneCreatedAt ?? cluster) === cluster;
  const record = trackBackups({
    ...facts,
    backups: facts.backups.filter(isOfCluster),
    cluster,
    keyId: facts.recordedKeyId,
  });
  const backups = facts.backups.map((one) =>
    withKeyChecked(isOfCopy(record, one) ? { ...one, ofCopy: true } : one, keyIds),
  );
  const own = backups.filter((one) => isOfCluster(one) && !one.ofCopy);
  // A wrong date must not make an old backup the newest. The last run's backup counts even if this clock is behind.
  const taken = own.filter(
    ({ backup, startedAt }) =>
      backup === lastProvenOf(record)?.backup || Date.parse(startedAt) <= now + CLOCK_TOLERANCE_MS,
  );
  const open = findingsOf(record).filter(({ isOpen }) => isOpen);
  const problems = [
    ...newestBackupProblems(zone, taken, record, now),
    ...keyProblems(zone, taken, record),
    ...unencryptedProblems(facts, taken),
    ...open.map((one) => ({ kind: one.kind, backup: one.backup, text: findingText(zone, one) })),
  ];
  const warnings = [
    ...unavailableWarnings(own),
    ...deletedPinWarnings(facts),
    ...lossPinsOf(record)
      .filter(({ backup }) => !open.some((one) => one.backup === backup))
      .map((pin) => findingText(zone, { ...pin, kind: 'loss', isOpen: false })),
  ];
  return { facts, backups, own, latest: latestBackup(backups), problems, warnings, record };
}

function withKeyChecked(backup: Backup, keyIds: readonly string[] | undefined): Backup {
  const keyId = keyIdOf(backup);
  if (!isProven(backup) || keyId === undefined || keyIds === undefined || keyIds.includes(keyId))
    return backup;
  return { ...backup, state: 'missing its key', unavailable: `the key file does not have its key, ${keyId}` };
}

function newestBackupProblems(
  zone: string,
  own: readonly Backup[],
  record: TrackedRecord,
  now: number,
): BackupProblem[] {
  const lastProven = lastProvenOf(record);
  const hasNoResult = ({ state, startedAt }: Backup): boolean =>
    state === 'under way' ||
    state === 'abandoned' ||
    (state === 'unproven' && now - Date.parse(startedAt) <= BACKUP_TIME_LIMIT_MS);
  const newest = own.find((one) => !hasNoResult(one) && !isSafetyBackup(one));
  const problem = (backup: string, why: string): BackupProblem[] => [
    {
      kind: 'not restorable',
      backup,
      text: `the newest backup of ${zone}, ${backup}, cannot be restored: ${why}. Remove the cause, and run "zonewright etcd backup ${zone}"`,
    },
  ];
  if (
    lastProven !== undefined &&
    newest?.backup !== lastProven.backup &&
    (newest?.startedAt ?? '') < lastProven.startedAt
  )
    return problem(lastProven.backup, 'its documents have been deleted from the bucket');
  return newest === undefined || isProven(newest)
    ? []
    : problem(newest.backup, newest.unavailable ?? `it is ${newest.state}`);
}

function keyProblems(zone: string, own: readonly Backup[], record: TrackedRecord): BackupProblem[] {
  const newest = own.find((one) => isProven(one) || one.state === 'missing its key');
  if (newest === undefined || hasAcceptedKey(record, newest)) return [];
  const text = `the key file of ${zone} has been replaced: its newest backup needs key ${keyIdOf(newest)}, expected ${record.tracking.acceptedKeyIds.at(-1)}. Put the saved key back, or save the new key and run "zonewright etcd attach ${zone} --replace-key"`;
  return [{ kind: 'key', text }];
}

/** A CronJob or a second node keeps its settings when a user gives the cluster a key. */
function unencryptedProblems({ zone, encryption }: BackupFacts, own: readonly Backup[]): BackupProblem[] {
  const newest = own.find((one) => isProven(one) || one.state === 'missing its key');
  if (!encryption || !newest || keyIdOf(newest) || newest.startedAt < (encryption.since ?? '')) return [];
  const text = `the newest backup of ${zone}, ${newest.backup}, is not encrypted, although the cluster has a key. If a CronJob has taken it, print and apply the CronJob again. On another machine, run "zonewright etcd attach ${zone} --key-file <file>" with a copy of the key`;
  return [{ kind: 'key', text }];
}

const deletedPinWarnings = ({ zone, backups, record: { pins } }: BackupFacts): string[] =>
  Object.keys(pins)
    .filter((name) => !backups.some(({ backup }) => backup === name))
    .map(
      (name) =>
        `the pinned backup ${name} is no longer in the bucket, whose lifecycle rules ignore pins. To forget it, run "zonewright etcd unpin ${zone} ${name}"`,
    );

/** Older backups are no problem, because a lifecycle rule may archive or delete them on purpose. */
function unavailableWarnings(own: readonly Backup[]): string[] {
  const byState = Map.groupBy(
    own.filter(({ unavailable }) => unavailable),
    ({ state }) => state,
  );
  const { length: hidden } = own.filter((one) => one.hidden);
  return [
    ...[...byState.values()].map(
      ([first, ...older]) =>
        `${first?.backup} cannot be restored: ${first?.unavailable}${older.length > 0 ? `. ${older.length} older backups are in the same state` : ''}`,
    ),
    ...(hidden > 0
      ? [`delete markers hide ${hidden} backups, which a lifecycle rule for noncurrent versions would delete`]
      : []),
  ];
}

/**
 * Decides which backups retention deletes.
 *
 * @param coming backups that have not been taken yet, for a preview
 */
export function planDeletions(
  { facts: { backups, now }, record }: BackupAssessment,
  rules: Retention,
  coming: readonly RetentionCandidate[] = [],
): RetentionPlan {
  const { histories, historyOf } = record.tracking;
  const needed = [
    ...histories.flatMap(({ id, contentCheck }) =>
      contentCheck
        ? backupsBeforeDecline(
            contentCheck,
            backups.filter(({ backup }) => historyOf[backup] === id),
            now,
          )
        : [],
    ),
    ...findingsOf(record).flatMap((finding) => substitutesFor(finding, backups, record)),
  ];
  const candidates = backups.map((one) => {
    const hasOtherKey = historyOf[one.backup] !== undefined && !hasAcceptedKey(record, one);
    return { ...one, isDoubtful: one.hidden === true || hasOtherKey || isOfCopy(record, one) };
  });
  return planRetention(
    [...coming, ...candidates],
    { rules, pins: record.pins, needed },
    coming.length > 0 ? Infinity : now,
  );
}

/**
 * The pinned backup may have lost its snapshot since, and a slow run or the other cluster may have added a later backup. So the
 * last restorable backup from before a change is worked out again for each deletion.
 */
function substitutesFor(
  { backup: pinned, takenAt, history, keyId }: Finding,
  backups: readonly Backup[],
  { tracking }: TrackedRecord,
): [string, string][] {
  const isBefore = (one: Backup): boolean =>
    keyId === undefined
      ? tracking.historyOf[one.backup] === history && one.startedAt <= (takenAt ?? one.startedAt)
      : keyIdOf(one) === keyId;
  const last = backups.find((one) => one.state === 'proven' && isBefore(one));
  return last === undefined || last.backup === pinned ? [] : [[last.backup, `kept with ${pinned}`]];
}
