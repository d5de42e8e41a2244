/** Follows the keys that encrypt a cluster's snapshots. A key is accepted if a user has chosen it, and so can have saved it. */
import { isProven, type Backup } from './catalogue.ts';
import { findingsOf, withFinding } from './findings.ts';
import type { TakenBackup } from './histories.ts';
import type { TrackedRecord } from './retention-record.ts';

export const keyIdOf = ({ snapshot }: Backup): string | undefined => snapshot?.encryption?.keyId;

export function hasAcceptedKey({ tracking }: TrackedRecord, backup: Backup): boolean {
  const keyId = keyIdOf(backup);
  return keyId === undefined || tracking.acceptedKeyIds.includes(keyId);
}

export function withKeyAccepted(record: TrackedRecord, keyId: string): TrackedRecord {
  const acceptedKeyIds = [...new Set([...record.tracking.acceptedKeyIds, keyId])];
  return { ...record, tracking: { ...record.tracking, acceptedKeyIds } };
}

/**
 * Accepts a backup's key if its file also had an accepted key, as after a rotation. Pins the last backup of the previous key in
 * any case, because the user's copy of the file may be older.
 *
 * @param backups all backups of the cluster, latest first
 */
export function withKeyTracked(
  record: TrackedRecord,
  backup: TakenBackup,
  backups: readonly TakenBackup[],
): TrackedRecord {
  const { keyId, otherKeyIds } = backup.snapshot.encryption ?? {};
  const { acceptedKeyIds } = record.tracking;
  // Releases before 0.6.0 did not record the file's other keys.
  const isChosen =
    acceptedKeyIds.length === 0 || (otherKeyIds?.some((id) => acceptedKeyIds.includes(id)) ?? true);
  const next = keyId !== undefined && isChosen ? withKeyAccepted(record, keyId) : record;
  const earlier = backups.slice(backups.indexOf(backup) + 1);
  const [previous] = earlier;
  const oldKey = previous && keyIdOf(previous);
  if (previous === undefined || oldKey === undefined || oldKey === keyId) return next;
  const reason = `the key of its snapshots changed from ${oldKey} to ${keyId ?? 'none'}`;
  // Two machines with different keys must not pin a backup at each turn.
  if (findingsOf(next).some((one) => one.reason === reason)) return next;
  const last = earlier.find((one) => isProven(one) && keyIdOf(one) === oldKey) ?? previous;
  return withFinding(next, {
    kind: 'key',
    backup: last.backup,
    at: backup.startedAt,
    reason,
    isOpen: false,
    keyId: oldKey,
  });
}
