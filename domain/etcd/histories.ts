/**
 * Sorts a cluster's backups into histories. A restore begins a new history, and so does a copy of the cluster. One history is
 * the current one: `latest` comes from it, and no backup of a copy displaces its backups.
 */
import { isAttachedClusterName } from '../attached-cluster.ts';
import { DAY, HOUR } from '../durations.ts';
import type { SnapshotRecord } from './backup.ts';
import { isProven, isSafetyBackup, millisecondsBetween, type Backup } from './catalogue.ts';
import { mayHaveLostContent } from './content-measures.ts';
import { findingsOf, isBeforeTracking, withFinding, withFindingsClosed } from './findings.ts';
import type { EtcdHistory, EtcdPosition, TrackedRecord } from './retention-record.ts';

/** etcd lets a member apply at most this many entries fewer than it has committed. */
const RAFT_LAG = 5_000;
/** Without Raft indexes, a rise counts as a restore's bump only if it is this large, and faster than a revision per millisecond. */
const MIN_BUMP = 500_000_000;
/** An etcd with other members takes over once it alone has been backed up for this long. */
const TAKEOVER_MS = DAY;

export type TakenBackup = Backup & { readonly snapshot: SnapshotRecord };

const positionOf = ({ startedAt, snapshot }: TakenBackup): EtcdPosition => ({
  startedAt,
  clusterId: snapshot.source.clusterId,
  revision: Number(snapshot.lastRevision),
  ...(snapshot.raftIndex !== undefined && { raftIndex: Number(snapshot.raftIndex) }),
  readFrom: snapshot.startedAt,
  readUntil: snapshot.endedAt,
  ...(snapshot.caveats !== undefined && { mayLag: true }),
});

/** Returns why one etcd cannot have passed through both positions. Replacing members changes neither its id nor its counters. */
export function whyOtherHistory(a: EtcdPosition, b: EtcdPosition): string | undefined {
  const [earlier, later] = a.startedAt <= b.startedAt ? [a, b] : [b, a];
  if (a.clusterId !== b.clusterId) return "etcd's cluster id has changed";
  // Runs that overlap can read etcd in either order, and a member without a quorum can be behind.
  const isInOrder = earlier.readUntil < later.readFrom && !later.mayLag;
  const revisions = later.revision - earlier.revision;
  const entries = Number(later.raftIndex) - Number(earlier.raftIndex);
  const change = `from ${earlier.revision} to ${later.revision}`;
  if (isInOrder && revisions < 0) return `etcd's revision fell ${change}`;
  // Each revision takes an entry of the Raft log, and a restore starts that log again.
  const most = Number.isNaN(entries)
    ? Math.max(MIN_BUMP, millisecondsBetween(earlier, later))
    : Math.abs(entries) + RAFT_LAG;
  if (Math.abs(revisions) > most) return `etcd's revision jumped ${change}`;
  return isInOrder && entries < -RAFT_LAG ? "etcd's Raft log has started again" : undefined;
}

/**
 * The most recent history comes first, because a restored etcd can catch up with the counters of its predecessor. But without
 * a bump, the original also fits the history of its copy, as a leap of the Raft log that the revisions do not explain.
 */
function historyContinuedBy(
  position: EtcdPosition,
  histories: readonly EtcdHistory[],
): EtcdHistory | undefined {
  const possible = histories.filter(({ head }) => whyOtherHistory(head, position) === undefined);
  const entriesSince = ({ head }: EtcdHistory): number => Number(position.raftIndex) - Number(head.raftIndex);
  // In Kubernetes, most entries of the Raft log make a revision.
  const isLeap = (one: EtcdHistory): boolean =>
    entriesSince(one) > 2 * Math.abs(position.revision - one.head.revision) + RAFT_LAG;
  const recent = possible.at(-1);
  if (recent === undefined || !isLeap(recent)) return recent;
  return possible.findLast((one) => !isLeap(one) && entriesSince(one) < entriesSince(recent)) ?? recent;
}

/**
 * Adds a backup to its history, and records a finding if it shows a restore or a second cluster.
 *
 * @param backups all backups of the cluster, latest first
 */
export function withHistoryTracked(
  record: TrackedRecord,
  backup: TakenBackup,
  backups: readonly Backup[],
): TrackedRecord {
  const position = positionOf(backup);
  const { histories, current: currentId } = record.tracking;
  const current = histories.find(({ id }) => id === currentId);
  const known = historyContinuedBy(position, histories);
  const id = known?.id ?? Math.max(-1, ...histories.map((one) => one.id)) + 1;
  // An imported backup, or a slow run's, says nothing about what etcd is doing now.
  const isLate = position.startedAt < (known?.head.startedAt ?? current?.since ?? '');
  const history = { id, since: position.startedAt, ...known, head: isLate && known ? known.head : position };
  const others = histories.filter((one) => one !== known);
  const tracking = {
    ...record.tracking,
    histories: [...others, history].toSorted((a, b) => millisecondsBetween(b.head, a.head)),
    historyOf: { ...record.tracking.historyOf, [backup.backup]: id },
  };
  const next = { ...record, tracking };
  if (current === undefined || isLate) return next;
  const change = { history, current, backup, backups };
  // zonewright knows which machines a zone has, so a zone has no second cluster.
  if (!isAttachedClusterName(backup.claim?.zone ?? ''))
    return known === current ? next : withCurrentHistory(withZoneRestore(next, change), id);
  return known === undefined ? withNewHistory(next, change) : withKnownHistory(next, change);
}

interface Change {
  /** The history of the new backup, with that backup as its head. */
  readonly history: EtcdHistory;
  readonly current: EtcdHistory;
  readonly backup: TakenBackup;
  readonly backups: readonly Backup[];
}

/** The backups of a history that can be restored, latest first, followed by its other backups. */
export function bestFirst(
  { tracking }: TrackedRecord,
  { id }: EtcdHistory,
  backups: readonly Backup[],
): Backup[] {
  const own = backups.filter(({ backup }) => tracking.historyOf[backup] === id);
  return own.toSorted((a, b) => Number(isProven(b)) - Number(isProven(a)));
}

function withRestore(
  record: TrackedRecord,
  { history, current, backups }: Change,
  isOpen: boolean,
): TrackedRecord {
  const [last] = bestFirst(record, current, backups);
  if (last === undefined) return record;
  const reason = `etcd was restored, or a copy of the cluster was backed up: ${whyOtherHistory(current.head, history.head)}`;
  const finding = { kind: 'restore', backup: last.backup, at: history.head.startedAt, reason, isOpen };
  return withFinding(record, { ...finding, history: current.id, nextHistory: history.id });
}

/** `etcd restore` is no problem, and neither is its rollback. It pins its own safety backup. */
function withZoneRestore(record: TrackedRecord, change: Change): TrackedRecord {
  const { history, current, backups } = change;
  // `etcdRevisionBumpForRestore` raises the revision to the time in microseconds.
  const isOwn =
    history.id < current.id || history.head.revision / 1_000 > Date.parse(current.head.startedAt) - HOUR;
  const [last, previous] = bestFirst(record, current, backups);
  if (!isOwn || last === undefined || !isSafetyBackup(last)) return withRestore(record, change, !isOwn);
  const kept = record.pins[last.backup] === undefined ? record : withRestore(record, change, false);
  const lasting = new Set(current.contentCheck?.lastingNamespaces);
  const followsLoss = previous !== undefined && mayHaveLostContent(previous, last, lasting);
  return followsLoss ? withRestore(kept, { ...change, backups: [previous] }, false) : kept;
}

function withNewHistory(record: TrackedRecord, change: Change): TrackedRecord {
  const { history, current, backups } = change;
  // A second restore may follow before the first has taken over.
  const waiting = record.tracking.histories.filter(
    ({ id }) => id > current.id && id === previousHistory(record, change),
  );
  const restored = waiting.reduce(
    (next, one) => withRestore(next, { ...change, current: one }, false),
    withRestore(record, change, true),
  );
  // etcd derives its cluster id from its members' addresses. Elsewhere, a recovery looks just like a rehearsal of it.
  const takesOver =
    history.head.clusterId === current.head.clusterId ||
    isBeforeTracking(record, history.since) ||
    !bestFirst(record, current, backups).some(isProven);
  return takesOver ? withCurrentHistory(restored, history.id) : restored;
}

function withKnownHistory(record: TrackedRecord, change: Change): TrackedRecord {
  const { history, current, backups } = change;
  if (history.id === current.id) {
    const copies = record.tracking.histories.filter(({ id, isReported }) => id > current.id && !isReported);
    return copies.reduce((next, copy) => withTwoClusters(next, copy, change), record);
  }
  const aloneMs = Math.min(
    ...[current.head, { startedAt: history.since }].map((from) => millisecondsBetween(from, history.head)),
  );
  const followsCurrent = !history.isReported && history.since > current.head.startedAt;
  const isNeeded = aloneMs > TAKEOVER_MS || !bestFirst(record, current, backups).some(isProven);
  if (isNeeded && previousHistory(record, change) === history.id) {
    return withCurrentHistory(followsCurrent ? record : withRestore(record, change, true), history.id);
  }
  if (followsCurrent) return record;
  const tookOverTooSoon =
    !current.isConfirmed &&
    history.id < current.id &&
    millisecondsBetween({ startedAt: current.since }, history.head) <= TAKEOVER_MS;
  if (!tookOverTooSoon) return withTwoClusters(record, history, change);
  const back = withHistory(withCurrentHistory(record, history.id), current.id, { currentUntil: '' });
  return withTwoClusters(back, current, change);
}

const previousHistory = ({ tracking }: TrackedRecord, { backup, backups }: Change): number | undefined =>
  tracking.historyOf[backups[backups.indexOf(backup) + 1]?.backup ?? ''];

/** Replaces the finding of a restore, which the other history has turned out not to be. */
function withTwoClusters(
  record: TrackedRecord,
  other: EtcdHistory,
  { backup, backups }: Change,
): TrackedRecord {
  const [last] = bestFirst(record, other, backups);
  const isOpen = findingsOf(record).some(
    (one) => one.kind === 'two clusters' && one.history === other.id && one.isOpen,
  );
  if (last === undefined || isOpen) return record;
  const reason = `two live clusters are backed up under this name. Stop the backups of the copy, or attach it under another name. "latest" leaves out the cluster with etcd member "${last.snapshot?.source.member}"`;
  const closed = withFindingsClosed(
    withHistory(record, other.id, { isReported: true }),
    (one) => one.nextHistory === other.id,
  );
  return withFinding(closed, {
    kind: 'two clusters',
    backup: last.backup,
    at: backup.startedAt,
    reason,
    isOpen: true,
    history: other.id,
  });
}

export function withHistory(record: TrackedRecord, id: number, changes: Partial<EtcdHistory>): TrackedRecord {
  const histories = record.tracking.histories.map((one) => (one.id === id ? { ...one, ...changes } : one));
  return { ...record, tracking: { ...record.tracking, histories } };
}

export function withCurrentHistory(record: TrackedRecord, id: number): TrackedRecord {
  const { current, histories } = record.tracking;
  const ended = histories.map((one) =>
    one.id === current ? { ...one, currentUntil: one.head.startedAt } : one,
  );
  return { ...record, tracking: { ...record.tracking, histories: ended, current: id } };
}

/** True if a backup comes from another etcd than the one that was current at its time. */
export function isOfCopy(
  { tracking: { histories, historyOf, current } }: TrackedRecord,
  { backup, startedAt }: Backup,
): boolean {
  const id = historyOf[backup] ?? current;
  return id !== current && startedAt > (histories.find((one) => one.id === id)?.currentUntil ?? '');
}
