import {
  backupFolder,
  backupFolderOfKey,
  type BackupContents,
  type BackupStartRecord,
  type ProofRecord,
  type SnapshotRecord,
} from './backup.ts';
import { latestProofFirst, type BackupDates, type StoredProof } from './backup-times.ts';
import { isNamedAfterRestore } from '../store/migrations/backup.ts';

/**
 * `under way`: no snapshot yet. `abandoned`: no snapshot and none will come, or rolled back.
 * `unproven`: this snapshot has no proof.
 * `proven`, `partly proven` (no check failed, but some could not run) and `damaged`: the result of the latest proof.
 * `unreadable`: one of its documents is malformed or has a newer format.
 * `missing` and `archived`: the bucket no longer has the snapshot, or has it only in an archive storage class.
 * `missing its key`: the key file on this machine does not open the snapshot.
 */
export type BackupState =
  | 'under way'
  | 'abandoned'
  | 'unproven'
  | 'proven'
  | 'partly proven'
  | 'damaged'
  | 'unreadable'
  | 'missing'
  | 'archived'
  | 'missing its key';

/** True if a zone can be restored from the backup. */
export const isProven = ({ state }: { readonly state: BackupState }): boolean =>
  state === 'proven' || state === 'partly proven';

export interface Backup {
  readonly backup: string;
  readonly folder: string;
  readonly state: BackupState;
  /** When the backup began: the date in its `backup.json`, corrected if the clock that wrote it was wrong. */
  readonly startedAt: string;
  readonly claim?: BackupStartRecord;
  readonly snapshot?: SnapshotRecord;
  /** Whether the folder has `recovery.json`. Without it, the backup can be restored only into its own zone. */
  readonly hasRecoverySet?: boolean;
  /** The results of the backup's restore tests, latest first. */
  readonly proofs: readonly ProofRecord[];
  /** One error for each document that cannot be read. */
  readonly unreadable?: readonly string[];
  /** Why the snapshot cannot be fetched or opened. */
  readonly unavailable?: string;
  /** A delete marker hides one of its objects. */
  readonly hidden?: true;
  /** It comes from a second etcd under the cluster's name, or from a restored etcd that has not taken over yet. */
  readonly ofCopy?: true;
}

/** True if the backup holds the state that a restore was about to replace. */
export const isSafetyBackup = ({ backup, claim }: Backup): boolean =>
  claim?.safety === true || isNamedAfterRestore(backup);

/** What a backup holds, if one of its proofs has listed that. */
export const contentsOf = ({
  proofs = [],
}: {
  readonly proofs?: readonly Pick<ProofRecord, 'contents'>[];
}): BackupContents | undefined => proofs.find(({ contents }) => contents !== undefined)?.contents;

/** The default time limit of a backup with its proof. */
export const BACKUP_TIME_LIMIT_MS = 4 * 3_600_000;

export const millisecondsBetween = (
  earlier: Pick<Backup, 'startedAt'>,
  later: Pick<Backup, 'startedAt'>,
): number => Date.parse(later.startedAt) - Date.parse(earlier.startedAt);

/** A backup without a snapshot counts as abandoned after this time, which exceeds the operation's timeouts. */
export const ABANDONED_AFTER_MS = 24 * 3_600_000;

type Ordered = Pick<Backup, 'backup' | 'startedAt'> & { readonly snapshot?: { readonly revision: string } };

/** Comparator that sorts backups latest first. Dates can be equal, so ties are broken by etcd revision, then by name. */
export const latestBackupFirst = (a: Ordered, b: Ordered): number =>
  Date.parse(b.startedAt) - Date.parse(a.startedAt) ||
  Number(b.snapshot?.revision ?? 0) - Number(a.snapshot?.revision ?? 0) ||
  b.backup.localeCompare(a.backup);

/** An entry of the bucket's listing. */
export interface StoredVersion {
  readonly key: string;
  /** `null` if the store has no versions. */
  readonly versionId: string;
  readonly modifiedAt: Date;
  readonly etag?: string | undefined;
  readonly bytes?: number | undefined;
  /** False below a newer version or a delete marker. */
  readonly isCurrent: boolean;
  /** It cannot be read until it is restored from its storage class. */
  readonly isArchived: boolean;
}

/** The documents of one backup. */
export interface BackupDocuments extends BackupDates {
  readonly backup: string;
  readonly folder: string;
  readonly claim: BackupStartRecord | undefined;
  readonly snapshot: SnapshotRecord | undefined;
  readonly hasRecoverySet: boolean;
  readonly isRolledBack: boolean;
  readonly isHidden: boolean;
  readonly snapshotVersions: readonly StoredVersion[];
  readonly proofs: readonly StoredProof[];
  readonly unreadable: readonly string[];
}

export function backupOf(documents: BackupDocuments, startedAt: string, now: number): Backup {
  const { backup, folder, claim, snapshot, hasRecoverySet, proofs, unreadable } = documents;
  const found = {
    ...(claim === undefined ? {} : { claim }),
    ...(snapshot === undefined ? {} : { snapshot }),
    hasRecoverySet,
    ...(documents.isHidden && { hidden: true as const }),
    proofs: latestProofFirst(proofs, documents, startedAt),
  };
  if (unreadable.length > 0)
    return { backup, folder, state: 'unreadable', startedAt, ...found, unreadable: unreadable.toSorted() };
  const state = documents.isRolledBack ? 'abandoned' : stateOf(folder, found, now - Date.parse(startedAt));
  const needsSnapshot = snapshot !== undefined && state !== 'abandoned' && state !== 'damaged';
  return {
    backup,
    folder,
    state,
    startedAt,
    ...found,
    ...(needsSnapshot && snapshotProblem(snapshot, documents.snapshotVersions)),
  };
}

/** Compares a snapshot's record with the bucket's listing. */
function snapshotProblem(
  { versionId, bytes }: SnapshotRecord,
  versions: readonly StoredVersion[],
): Pick<Backup, 'state' | 'unavailable'> | undefined {
  // A copy of the bucket has other version ids, and some stores report the id only for the upload or only in the listing.
  const stored =
    versions.find((one) => versionId !== 'null' && one.versionId === versionId) ??
    versions.find(({ isCurrent }) => isCurrent);
  if (stored === undefined) return { state: 'missing', unavailable: 'its snapshot is not in the bucket' };
  if ((stored.bytes ?? bytes) !== bytes)
    return { state: 'missing', unavailable: `its snapshot has ${stored.bytes} bytes, expected ${bytes}` };
  return stored.isArchived
    ? { state: 'archived', unavailable: 'its snapshot must first be restored from an archive storage class' }
    : undefined;
}

function stateOf(
  folder: string,
  { claim, snapshot, proofs }: Pick<Backup, 'claim' | 'snapshot' | 'proofs'>,
  ageMs: number,
): BackupState {
  if (snapshot === undefined) return ageMs < ABANDONED_AFTER_MS ? 'under way' : 'abandoned';
  // The backup's documents must all refer to this folder. Otherwise a process that can write to one folder could pass
  // off any other object as a backup.
  if (
    claim === undefined ||
    backupFolder(claim.zone, claim.backup) !== folder ||
    backupFolderOfKey(snapshot.key) !== folder
  )
    return 'damaged';
  const latest = proofs.find((proof) => coversSnapshot(proof, snapshot));
  // A proof that has found no object shows no damage.
  if (latest === undefined || latest.object.sha256 === '') return 'unproven';
  return latest.verdict === 'not proven' ? 'damaged' : latest.verdict;
}

/**
 * True if a proof record is about this snapshot. Key and version must match. The checksum must match only for a
 * successful proof, because a failed one might have read damaged bytes.
 */
const coversSnapshot = (
  { verdict, object }: ProofRecord,
  { key, versionId, sha256 }: SnapshotRecord,
): boolean =>
  object.key === key &&
  object.versionId === versionId &&
  (verdict === 'not proven' || object.sha256 === sha256);
