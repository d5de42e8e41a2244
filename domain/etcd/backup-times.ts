/**
 * When backups were taken, even if a clock was wrong. Three clocks date each one: Temporal's (the claim), the store's
 * (the modification time of its objects) and the border's (the snapshot and proofs). The store's is wrong too after a
 * bucket has been copied, so none is trusted alone.
 */
import type { ProofRecord, SnapshotRecord } from './backup.ts';

/** Clocks that differ by less agree: S3 reports whole seconds, and a request takes time. */
export const CLOCK_TOLERANCE_MS = 5_000;

export interface BackupDates {
  readonly claim?: { readonly startedAt: string; readonly zoneCreatedAt: string } | undefined;
  readonly snapshot?: Pick<SnapshotRecord, 'startedAt' | 'revision'> | undefined;
  /** When the store received its first object, in milliseconds since the epoch. */
  readonly storedAt: number;
}

/**
 * When a backup began: the claim's date, unless the other evidence contradicts it.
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
 * A backup cannot begin after it was stored. An earlier date in its claim is overruled if the border agrees with the
 * store.
 */
function votedStart({ claim, snapshot, storedAt }: BackupDates): number {
  if (claim === undefined || snapshot === undefined) return storedAt;
  const borderAgrees = Date.parse(snapshot.startedAt) > storedAt - CLOCK_TOLERANCE_MS;
  return borderAgrees ? storedAt : Math.min(storedAt, Date.parse(claim.startedAt));
}

/**
 * True if it holds a later etcd revision than a backup with a later, confirmed date. Revisions grow even across a
 * restore.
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
 * The proofs of a backup, the latest first: by the store's clock, unless the backup was copied into the store later.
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
