/** A user's answer to a problem of the backups. It ends the problem, and says which history is the cluster's. */
import { isAttachedClusterName } from '../attached-cluster.ts';
import { ZonewrightError } from '../errors.ts';
import type { BackupAssessment } from './assessment.ts';
import type { Backup } from './catalogue.ts';
import { findingsOf, isAboutHistory, withFinding, withFindingsClosed } from './findings.ts';
import { bestFirst, withCurrentHistory, withHistory } from './histories.ts';
import type { EtcdHistory, Finding, TrackedRecord } from './retention-record.ts';

/** What the other etcd is that a problem reports: the restored cluster, or only a copy of the cluster. */
export type HistoryAnswer = 'restored' | 'copy';

/** What `etcd pin` and `etcd unpin` do besides: they close a backup's findings, and take a restored etcd for the cluster. */
export function withAcknowledgedByPin(record: TrackedRecord, backup: string): TrackedRecord {
  const confirmed = findingsOf(record).filter((one) => one.backup === backup && one.isOpen);
  const newest = Math.max(...confirmed.flatMap(({ nextHistory }) => nextHistory ?? []));
  const closed = withFindingsClosed(record, (one) => one.backup === backup);
  return newest > record.tracking.current ? withCurrentHistory(closed, newest) : closed;
}

/**
 * Acknowledges the problem that a backup is kept for, and releases no pin. A later answer replaces an earlier answer.
 *
 * @param answer `undefined` acknowledges a loss of content
 * @throws {ZonewrightError} `Conflict` if the backup is not kept for a problem that takes this answer
 */
export function withAcknowledged(
  { record, backups }: Pick<BackupAssessment, 'record' | 'backups'>,
  { zone, backup }: { readonly zone: string; readonly backup: string },
  answer: HistoryAnswer | undefined,
): TrackedRecord {
  const refusal = (why: string): ZonewrightError =>
    new ZonewrightError('Conflict', `Cannot acknowledge the problem of backup "${backup}": ${why}`);
  const findings = findingsOf(record).filter((one) => one.backup === backup);
  const losses = findings.filter(({ kind }) => kind === 'loss');
  const questions = findings.filter(isAboutHistory);
  if (losses.length + questions.length === 0)
    throw refusal(
      `it is kept for no problem, expected a backup that a problem in "zonewright etcd backups ${zone}" names`,
    );
  if (answer === undefined) {
    if (losses.length === 0) throw refusal('it is about another etcd, so specify --restored or --copy');
    return withFindingsClosed(record, (one) => losses.includes(one));
  }
  if (questions.length === 0) throw refusal(`it is a loss of content, so leave out --${answer}`);
  if (answer === 'copy' && !isAttachedClusterName(zone))
    throw refusal(`zone "${zone}" has only one etcd, expected --restored`);
  const open = questions.filter(({ isOpen }) => isOpen);
  const answered = open.length > 0 ? open : questions.slice(-1);
  const closed = withFindingsClosed(
    record,
    (one) => isAboutHistory(one) && answered.some((other) => reportedBy(other) === reportedBy(one)),
  );
  return answer === 'copy'
    ? answered.reduce(withCopy, closed)
    : answered.slice(-1).reduce((next, one) => withRestored(next, one, backups), closed);
}

/** The history of the etcd that a finding asks about. */
const reportedBy = ({ nextHistory, history }: Finding): number | undefined => nextHistory ?? history;

/** If the copy has taken over, the history that was current before it is current again. */
function withCopy(record: TrackedRecord, finding: Finding): TrackedRecord {
  const { histories, current } = record.tracking;
  const id = reportedBy(finding) ?? current;
  if (id !== current) {
    // An etcd from before a recovery keeps the backups that it had as the cluster.
    const isNew = id > (finding.history ?? id);
    return withHistory(record, id, { isReported: true, ...(isNew && { currentUntil: '' }) });
  }
  const previous = histories
    .filter((one) => one.id !== id)
    .toSorted((a, b) => (a.currentUntil ?? '').localeCompare(b.currentUntil ?? ''))
    .at(-1);
  return previous === undefined ? record : withRealHistory(record, previous);
}

function withRestored(record: TrackedRecord, finding: Finding, backups: readonly Backup[]): TrackedRecord {
  const { histories, current } = record.tracking;
  const [restored, active] = [reportedBy(finding), current].map((id) =>
    histories.find((one) => one.id === id),
  );
  if (restored === undefined || active === undefined) return record;
  // The cluster has been restored once more since then.
  if (!restored.isReported && active.since > restored.head.startedAt) return record;
  const next = withRealHistory(record, restored);
  const isKept = restored === active || findingsOf(record).some(({ history }) => history === active.id);
  const [last] = bestFirst(record, active, backups);
  if (isKept || last === undefined) return next;
  return withFinding(next, {
    kind: 'restore',
    backup: last.backup,
    at: restored.head.startedAt,
    reason: 'a user has said that another etcd is the cluster',
    isOpen: false,
    history: active.id,
    nextHistory: restored.id,
  });
}

/** Makes a history the current one. The backups that other etcds have had as the cluster meanwhile are then those of copies. */
function withRealHistory(record: TrackedRecord, { id, since, head }: EtcdHistory): TrackedRecord {
  const { current, histories } = record.tracking;
  const corrected = histories
    .filter((one) => one.id === current || (one.currentUntil ?? '') > head.startedAt)
    .reduce(
      (next, one) => withHistory(next, one.id, { currentUntil: one.id > id ? '' : since, isReported: true }),
      withCurrentHistory(record, id),
    );
  return withHistory(corrected, id, { isConfirmed: true, isReported: false });
}
