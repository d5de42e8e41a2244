import type { z } from 'zod';
import { parseStoredJsonText, skipUnreadable } from '../store/formats.ts';
import {
  backupStartRecordSchema,
  backupFolder,
  backupKeys,
  backupsPrefix,
  backupFolderOfKey,
  proofRecordSchema,
  snapshotRecordSchema,
  type BackupContents,
  type BackupStartRecord,
  type ProofRecord,
  type SnapshotRecord,
} from './backup.ts';
import { latestProofFirst, backupStartTime, type BackupDates, type StoredProof } from './backup-times.ts';

/** The zone store methods that the backup catalogue needs. */
export interface BackupStore {
  /** Lists the objects whose keys start with the prefix. */
  list(prefix: string): Promise<readonly { readonly key: string; readonly modifiedAt: Date }[]>;
  /** Reads a small object; `undefined` if it does not exist. */
  read(key: string): Promise<{ readonly text: string; readonly etag: string } | undefined>;
  /**
   * Writes an object conditionally.
   *
   * @param seen the expected ETag, or `undefined` if the object must not exist
   * @returns false if the object has changed
   */
  write(key: string, text: string, seen: string | undefined): Promise<boolean>;
}

/**
 * `under way`: no snapshot yet. `abandoned`: no snapshot and none will come, or rolled back.
 * `unproven`: this snapshot has no proof.
 * `proven`, `partly proven` (no check failed, but some could not run) and `damaged`: the result of the latest proof.
 * `unreadable`: one of its documents is malformed or has a newer format.
 */
export type BackupState =
  'under way' | 'abandoned' | 'unproven' | 'proven' | 'partly proven' | 'damaged' | 'unreadable';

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
}

/** Releases before 0.5.0 did not mark a safety backup, but named it after the restore. */
export const isSafetyBackup = ({ backup, claim }: Backup): boolean =>
  claim?.safety === true || backup.startsWith('restore-');

/** What a backup holds, if one of its proofs has listed that. */
export const contentsOf = ({
  proofs = [],
}: {
  readonly proofs?: readonly Pick<ProofRecord, 'contents'>[];
}): BackupContents | undefined => proofs.find(({ contents }) => contents !== undefined)?.contents;

/** A backup without a snapshot counts as abandoned after this time, which exceeds the operation's timeouts. */
export const ABANDONED_AFTER_MS = 24 * 3_600_000;

/** Backups of a zone, the latest first. @param now milliseconds since the epoch */
export async function readBackups(store: BackupStore, zone: string, now: number): Promise<Backup[]> {
  const prefix = backupsPrefix(zone);
  const objects = await store.list(prefix);
  const folders = Map.groupBy(
    // A folder that starts with a dot is not a backup: see `borrowedBackupsPrefix`.
    objects.filter(({ key }) => key.includes('/', prefix.length) && key[prefix.length] !== '.'),
    ({ key }) => key.slice(prefix.length).split('/')[0] ?? '',
  );
  const all = await Promise.all(
    [...folders].map(([name, inside]) => readFolder(store, `${prefix}${name}/`, name, inside)),
  );
  return all.map((one) => backupOf(one, backupStartTime(one, all), now)).toSorted(latestBackupFirst);
}

type Ordered = Pick<Backup, 'backup' | 'startedAt'> & { readonly snapshot?: { readonly revision: string } };

/** Comparator that sorts backups latest first. Dates can be equal, so ties are broken by etcd revision, then by name. */
export const latestBackupFirst = (a: Ordered, b: Ordered): number =>
  Date.parse(b.startedAt) - Date.parse(a.startedAt) ||
  Number(b.snapshot?.revision ?? 0) - Number(a.snapshot?.revision ?? 0) ||
  b.backup.localeCompare(a.backup);

type Listed = Awaited<ReturnType<BackupStore['list']>>[number];

/** The documents of one backup. */
interface Folder extends BackupDates {
  readonly backup: string;
  readonly folder: string;
  readonly claim: BackupStartRecord | undefined;
  readonly snapshot: SnapshotRecord | undefined;
  readonly hasRecoverySet: boolean;
  readonly isRolledBack: boolean;
  readonly proofs: readonly StoredProof[];
  readonly unreadable: readonly string[];
}

async function readFolder(
  store: BackupStore,
  folder: string,
  backup: string,
  inside: readonly Listed[],
): Promise<Folder> {
  const keys = backupKeys(folder);
  const has = (key: string) => inside.some((one) => one.key === key);
  const unreadable: string[] = [];
  const read = <S extends z.ZodType>(key: string, schema: S): Promise<z.output<S> | undefined> =>
    skipUnreadable(readDocument(store, key, schema), ({ message }) => unreadable.push(message));
  const readProof = async ({ key, modifiedAt }: Listed): Promise<StoredProof[]> => {
    const proof = await read(key, proofRecordSchema);
    return proof === undefined ? [] : [{ proof, storedAt: modifiedAt.getTime() }];
  };
  const [claim, snapshot, proofs] = await Promise.all([
    has(keys.claim) ? read(keys.claim, backupStartRecordSchema) : undefined,
    has(keys.record) ? read(keys.record, snapshotRecordSchema) : undefined,
    Promise.all(inside.filter(({ key }) => key.startsWith(keys.proofs)).map(readProof)),
  ]);
  const storedAt = Math.min(...inside.map(({ modifiedAt }) => modifiedAt.getTime()));
  const hasRecoverySet = has(keys.recoverySet);
  const found = {
    claim,
    snapshot,
    hasRecoverySet,
    isRolledBack: has(keys.rolledBack),
    proofs: proofs.flat(),
  };
  return { backup, folder, ...found, storedAt, unreadable };
}

function backupOf(documents: Folder, startedAt: string, now: number): Backup {
  const { backup, folder, claim, snapshot, hasRecoverySet, proofs, unreadable } = documents;
  const found = {
    ...(claim === undefined ? {} : { claim }),
    ...(snapshot === undefined ? {} : { snapshot }),
    hasRecoverySet,
    proofs: latestProofFirst(proofs, documents, startedAt),
  };
  if (unreadable.length > 0)
    return { backup, folder, state: 'unreadable', startedAt, ...found, unreadable: unreadable.toSorted() };
  const state = documents.isRolledBack ? 'abandoned' : stateOf(folder, found, now - Date.parse(startedAt));
  return { backup, folder, state, startedAt, ...found };
}

async function readDocument<S extends z.ZodType>(
  store: BackupStore,
  key: string,
  schema: S,
): Promise<z.output<S> | undefined> {
  const object = await store.read(key);
  // The object was deleted after it was listed.
  if (object === undefined) return undefined;
  return parseStoredJsonText(schema, object.text, `"${key}"`);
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
  if (latest === undefined) return 'unproven';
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
