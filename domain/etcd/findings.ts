/** A finding records a change after which an earlier backup is the last of its kind. It pins that backup, and ends with the pin. */
import { isAttachedClusterName } from '../attached-cluster.ts';
import type { Finding, RetentionRecord, TrackedRecord } from './retention-record.ts';

/** Release 0.5.0 reports every pin of this actor as a loss of content, so the other findings have another actor. */
const LOSS_ACTOR = 'the content check';
const OTHER_ACTOR = 'the backup check';

export function withFinding<R extends RetentionRecord>(record: R, finding: Finding): R {
  const { kind, backup, reason, at } = finding;
  const pin = record.pins[backup] ?? { actor: kind === 'loss' ? LOSS_ACTOR : OTHER_ACTOR, reason, at };
  return { ...record, pins: { ...record.pins, [backup]: pin }, findings: [...findingsOf(record), finding] };
}

/** Leaves out the findings whose backups have been unpinned. */
export const findingsOf = ({ findings = [], pins }: RetentionRecord): Finding[] =>
  findings.filter(({ backup }) => pins[backup] !== undefined);

/** A closed finding is no longer a problem, but its backup stays pinned. */
export const withFindingsClosed = <R extends RetentionRecord>(
  record: R,
  isClosed: (finding: Finding) => boolean,
): R => ({
  ...record,
  findings: findingsOf(record).map((one) => (isClosed(one) ? { ...one, isOpen: false } : one)),
});

/** Removes an operation's temporary pin. If a finding has come to need the backup meanwhile, the finding takes the pin over. */
export function withTemporaryPinRemoved(record: RetentionRecord, backup: string): RetentionRecord {
  const { [backup]: _, ...pins } = record.pins;
  return findingsOf(record)
    .filter((one) => one.backup === backup)
    .reduce(withFinding, { ...record, pins });
}

/** True before the first backup of a release that records findings. What happened then keeps its backups, but raises no alarm. */
export const isBeforeTracking = ({ tracking: { since } }: TrackedRecord, time: string): boolean =>
  since === undefined || time < since;

export interface LossPin {
  readonly backup: string;
  readonly reason: string;
}

/** The backups that are kept because of a loss, until a user unpins them. Release 0.5.0 recorded no finding for such a pin. */
export const lossPinsOf = ({ pins }: RetentionRecord): LossPin[] =>
  Object.entries(pins).flatMap(([backup, { actor, reason }]) =>
    actor === LOSS_ACTOR ? [{ backup, reason }] : [],
  );

/** Says what has happened, which backup is kept, and what the user can do. */
export function findingText(zone: string, { kind, backup, reason, isOpen }: Omit<Finding, 'at'>): string {
  const what = kind === 'loss' ? `${zone} has lost much of its content: ${reason}` : `${zone}: ${reason}`;
  const which = kind === 'two clusters' ? 'of the other cluster' : 'from before that';
  const kept = `Backup ${backup} ${which} is kept until you run "zonewright etcd unpin ${zone} ${backup}"`;
  return `${what}. ${kept}${isOpen ? `. ${howToAcknowledge(zone, kind, backup)}` : ''}`;
}

function howToAcknowledge(zone: string, kind: string, backup: string): string {
  const command = `zonewright etcd acknowledge ${zone} ${backup}`;
  if (kind === 'two clusters')
    return `Once the other cluster is no longer backed up, run "${command} --copy". If it is the real cluster, use --restored instead`;
  if (kind !== 'restore') return `If the content was removed on purpose, run "${command}"`;
  const copy = isAttachedClusterName(zone) ? '. If that was a copy, use --copy instead' : '';
  return `If the cluster was restored, run "${command} --restored"${copy}`;
}

/** True for a finding or a problem that reports another etcd under the cluster's name. */
export const isAboutHistory = ({ kind }: { readonly kind: string }): boolean =>
  kind === 'restore' || kind === 'two clusters';
