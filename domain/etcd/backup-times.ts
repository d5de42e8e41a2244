/**
 * Determines when backups were taken, even if a clock was wrong. Three clocks date each backup: Temporal's (in
 * `backup.json`, the "claim"), S3's (the modification time of its objects) and the border's (in the snapshot and proof
 * records). S3's dates are wrong too after a bucket has been copied, so no clock is trusted alone.
 */
import type { ProofRecord, SnapshotRecord } from './backup.ts';

/** Two timestamps that differ by less than this count as equal: S3 reports whole seconds, and requests take time. */
export const CLOCK_TOLERANCE_MS = 5_000;

export interface BackupDates {
  readonly claim?: { readonly startedAt: string; readonly zoneCreatedAt: string } | undefined;
  readonly snapshot?: Pick<SnapshotRecord, 'startedAt' | 'revision'> | undefined;
  /** When S3 received the backup's first object, in milliseconds since the epoch. */
  readonly storedAt: number;
}

/**
 * Returns when a backup began: the date in its `backup.json`, unless the clocks of S3 and the border contradict it.
 *
 * @param all the backups of the same zone
 */
export function backupStartTime(backup: BackupDates, all: readonly BackupDates[]): string {
  const { claim } = backup;
  const voted = votedStart(backup);
  const start = voted < backup.storedAt && isBackdated(backup, all) ? backup.storedAt : voted;
  const agrees = claim !== undefined && Math.abs(Date.parse(claim.startedAt) - start) < CLOCK_TOLERANCE_MS;
  return agrees ? claim.startedAt : new Date(start).toISOString();
}

/**
 * Estimates a backup's start time from three clocks. The result is never later than S3's date. An earlier date in
 * `backup.json` is used only if the border's date is also earlier than S3's.
 */
function votedStart({ claim, snapshot, storedAt }: BackupDates): number {
  if (claim === undefined || snapshot === undefined) return storedAt;
  const borderAgrees = Date.parse(snapshot.startedAt) > storedAt - CLOCK_TOLERANCE_MS;
  return borderAgrees ? storedAt : Math.min(storedAt, Date.parse(claim.startedAt));
}

/**
 * True if a backup's date must be too early: it holds a later etcd revision than another backup with a later, confirmed
 * date. Revisions grow even across a restore.
 */
function isBackdated(backup: BackupDates, all: readonly BackupDates[]): boolean {
  const start = votedStart(backup);
  return all.some(
    (other) =>
      other.claim?.zoneCreatedAt === backup.claim?.zoneCreatedAt &&
      Number(other.snapshot?.revision) < Number(backup.snapshot?.revision) &&
      other.storedAt <= backup.storedAt &&
      votedStart(other) > start &&
      isConfirmed(other),
  );
}

const isConfirmed = ({ claim, snapshot, storedAt }: BackupDates): boolean =>
  [claim, snapshot].some((one) => one && Math.abs(Date.parse(one.startedAt) - storedAt) < CLOCK_TOLERANCE_MS);

export interface StoredProof {
  readonly proof: ProofRecord;
  readonly storedAt: number;
}

/**
 * Sorts the restore tests (proofs) of a backup, latest first. It uses S3's dates, unless the backup was copied into
 * the bucket later.
 *
 * @param startedAt the backup's corrected start time
 */
export function latestProofFirst(
  proofs: readonly StoredProof[],
  { storedAt }: BackupDates,
  startedAt: string,
): ProofRecord[] {
  const wasCopied = storedAt - Date.parse(startedAt) >= CLOCK_TOLERANCE_MS;
  const endOf = (one: StoredProof): number =>
    wasCopied ? Math.min(one.storedAt, Date.parse(one.proof.endedAt)) : one.storedAt;
  return proofs
    .toSorted((a, b) => endOf(b) - endOf(a) || b.proof.endedAt.localeCompare(a.proof.endedAt))
    .map(({ proof }) => proof);
}
