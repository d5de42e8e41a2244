/** Brings a retention record up to date with the backups that it has not seen yet. */
import { BACKUP_TIME_LIMIT_MS, millisecondsBetween, type Backup } from './catalogue.ts';
import { withLossesPinned } from './content-loss.ts';
import { findingsOf, isBeforeTracking, withFindingsClosed } from './findings.ts';
import { withHistory, withHistoryTracked, type TakenBackup } from './histories.ts';
import { withKeyAccepted, withKeyTracked } from './key-changes.ts';
import type { EtcdHistory, RetentionRecord, TrackedRecord } from './retention-record.ts';

export interface TrackingInput {
  readonly record: RetentionRecord;
  /** The backups of the cluster that has the name now, latest first. */
  readonly backups: readonly Backup[];
  /** When that cluster was created or attached. */
  readonly cluster: string;
  /** The key that `etcd attach` has recorded. */
  readonly keyId: string | undefined;
  /** The backup that the caller has just proven. */
  readonly proven?: string | undefined;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

const isTaken = (one: Backup): one is TakenBackup =>
  one.snapshot !== undefined && !['abandoned', 'damaged', 'unreadable'].includes(one.state);

export function trackBackups({
  record: stored,
  backups,
  cluster,
  keyId,
  proven,
  now,
}: TrackingInput): TrackedRecord {
  const taken = backups.filter(isTaken);
  // Only releases that record findings record a Raft index. A zone's border can be older than its control plane.
  const first = taken.findLast(
    ({ backup, snapshot }) => backup === proven || snapshot.raftIndex !== undefined,
  );
  let record = trackedRecordOf(stored, cluster, first?.startedAt);
  if (keyId !== undefined) record = withKeyAccepted(record, keyId);
  for (const backup of taken.toReversed()) {
    if (record.tracking.historyOf[backup.backup] === undefined)
      record = withKeyTracked(withHistoryTracked(record, backup, taken), backup, taken);
  }
  for (const history of record.tracking.histories) record = withContentChecked(record, history, taken, now);
  record = withFindingsClosed(record, ({ at }) => isBeforeTracking(record, at));
  return withoutDeletedBackups(
    withLastProven(
      record,
      taken.find(({ backup }) => backup === proven),
    ),
    backups,
  );
}

/** Remembers a run's own backup, so that the deletion of its whole folder is noticed too. */
function withLastProven(record: TrackedRecord, proven: Backup | undefined): TrackedRecord {
  if (proven === undefined) return record;
  const { backup, startedAt } = proven;
  const id = record.tracking.historyOf[backup] ?? 0;
  // A slow run can end after a later run.
  const behindMs = millisecondsBetween(proven, lastProvenOf(record, id) ?? proven);
  if (behindMs > 0 && behindMs < BACKUP_TIME_LIMIT_MS) return record;
  return withHistory(record, id, { lastProven: { backup, startedAt } });
}

export const lastProvenOf = (
  { tracking }: TrackedRecord,
  id: number = tracking.current,
): EtcdHistory['lastProven'] => tracking.histories.find((one) => one.id === id)?.lastProven;

/** A new cluster with the name of an earlier one inherits its pins, but not its problems. */
function trackedRecordOf(record: RetentionRecord, cluster: string, since: string | undefined): TrackedRecord {
  const { tracking } = record;
  if (tracking?.cluster === cluster)
    return { ...record, tracking: { ...tracking, since: tracking.since ?? since } };
  const empty = { cluster, since, current: 0, histories: [], historyOf: {}, acceptedKeyIds: [] };
  return { ...record, findings: [], tracking: empty };
}

/** Each history has a content check of its own. The record's own `contentCheck` is the one that release 0.5.0 uses. */
function withContentChecked(
  record: TrackedRecord,
  history: EtcdHistory,
  backups: readonly Backup[],
  now: number,
): TrackedRecord {
  const { tracking, contentCheck: shared } = record;
  const own = backups.filter(({ backup }) => tracking.historyOf[backup] === history.id);
  const lastingNamespaces = tracking.histories.flatMap((one) => one.contentCheck?.lastingNamespaces ?? []);
  const fresh = { upTo: '', lastingNamespaces, ...(history.id > 0 && { levelsSince: history.since }) };
  const contentCheck = history.contentCheck ?? (isBeforeTracking(record, history.since) ? shared : fresh);
  // A copy that has the lost content cures nothing.
  const apart =
    history.id === tracking.current ? [] : findingsOf(record).filter((one) => one.history !== history.id);
  const checked = withLossesPinned(
    { ...record, contentCheck, findings: findingsOf(record).filter((one) => !apart.includes(one)) },
    own,
    now,
    history.since,
  );
  const findings = [
    ...apart,
    ...findingsOf(checked).map((one) => (one.kind === 'loss' ? { history: history.id, ...one } : one)),
  ];
  const { upTo = '', lastLoss } = checked.contentCheck ?? {};
  const next = {
    ...checked,
    tracking,
    findings,
    contentCheck: history.id === tracking.current ? { upTo, ...(lastLoss && { lastLoss }) } : shared,
  };
  return withHistory(next, history.id, { contentCheck: checked.contentCheck });
}

function withoutDeletedBackups(record: TrackedRecord, backups: readonly Backup[]): TrackedRecord {
  const { tracking } = record;
  const listed = new Set(backups.map(({ backup }) => backup));
  const historyOf = Object.fromEntries(
    Object.entries(tracking.historyOf).filter(([name]) => listed.has(name)),
  );
  const named = findingsOf(record).flatMap(({ history, nextHistory }) => [history, nextHistory]);
  const used = new Set([tracking.current, ...Object.values(historyOf), ...named]);
  return {
    ...record,
    tracking: { ...tracking, historyOf, histories: tracking.histories.filter(({ id }) => used.has(id)) },
  };
}
