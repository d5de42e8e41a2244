import type { z } from 'zod';
import { readStored, skipUnreadable } from '../stored.ts';
import {
  backupClaimSchema,
  backupFolder,
  backupKeys,
  backupsPrefix,
  folderOf,
  proofRecordSchema,
  snapshotRecordSchema,
  type BackupClaim,
  type ProofRecord,
  type SnapshotRecord,
} from './backup.ts';

/** The zone store, as much of it as a list of backups needs. */
export interface BackupStore {
  /** Keys below a prefix. */
  list(prefix: string): Promise<readonly { readonly key: string; readonly modifiedAt: Date }[]>;
  /** A small object; nothing where there is none. */
  read(key: string): Promise<{ readonly text: string; readonly etag: string } | undefined>;
  /**
   * Writes over what was seen only.
   *
   * @param seen its ETag; absent where there was nothing
   * @returns false when there is something else by now
   */
  write(key: string, text: string, seen: string | undefined): Promise<boolean>;
}

/**
 * `under way`: no snapshot yet. `abandoned`: none, and none will come. `unproven`: nobody has looked at this very object.
 * `proven`, `partly proven` (nothing differs, and not everything could be compared) and `damaged`: what the latest proof
 * said. `unreadable`: one of its documents is malformed or of a newer format.
 */
export type BackupState =
  'under way' | 'abandoned' | 'unproven' | 'proven' | 'partly proven' | 'damaged' | 'unreadable';

/** True for what a zone can be brought back from, and what is worth keeping for good. */
export const isProven = ({ state }: { readonly state: BackupState }): boolean =>
  state === 'proven' || state === 'partly proven';

export interface Backup {
  readonly backup: string;
  readonly folder: string;
  readonly state: BackupState;
  /** When it was begun; of what lost its claim, when its first object was put. */
  readonly startedAt: string;
  readonly claim?: BackupClaim;
  readonly snapshot?: SnapshotRecord;
  /** The latest first. */
  readonly proofs: readonly ProofRecord[];
  /** One error for each document that cannot be read. */
  readonly unreadable?: readonly string[];
}

/** No backup takes longer: its operation's own limits are below it. */
export const ABANDONED_AFTER_MS = 24 * 3_600_000;

/** Backups of a zone, the latest first. @param now milliseconds since the epoch */
export async function readBackups(store: BackupStore, zone: string, now: number): Promise<Backup[]> {
  const prefix = backupsPrefix(zone);
  const objects = await store.list(prefix);
  const folders = Map.groupBy(
    objects.filter(({ key }) => key.includes('/', prefix.length)),
    ({ key }) => key.slice(prefix.length).split('/')[0] ?? '',
  );
  const backups = await Promise.all(
    [...folders].map(([name, inside]) => readBackup(store, `${prefix}${name}/`, name, inside, now)),
  );
  return backups.toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
}

type Listed = Awaited<ReturnType<BackupStore['list']>>[number];

async function readBackup(
  store: BackupStore,
  folder: string,
  backup: string,
  inside: readonly Listed[],
  now: number,
): Promise<Backup> {
  const keys = backupKeys(folder);
  const has = (key: string) => inside.some((one) => one.key === key);
  const unreadable: string[] = [];
  const read = <S extends z.ZodType>(key: string, schema: S): Promise<z.output<S> | undefined> =>
    skipUnreadable(readDocument(store, key, schema), ({ message }) => unreadable.push(message));
  const [claim, snapshot, proofs] = await Promise.all([
    has(keys.claim) ? read(keys.claim, backupClaimSchema) : undefined,
    has(keys.record) ? read(keys.record, snapshotRecordSchema) : undefined,
    Promise.all(
      inside.filter(({ key }) => key.startsWith(keys.proofs)).map(({ key }) => read(key, proofRecordSchema)),
    ),
  ]);
  const found = {
    ...(claim === undefined ? {} : { claim }),
    ...(snapshot === undefined ? {} : { snapshot }),
    proofs: proofs
      .filter((proof) => proof !== undefined)
      .toSorted((a, b) => b.endedAt.localeCompare(a.endedAt)),
  };
  const first = inside.map(({ modifiedAt }) => modifiedAt.getTime()).toSorted((a, b) => a - b)[0] ?? now;
  const startedAt = claim?.startedAt ?? new Date(first).toISOString();
  if (unreadable.length > 0)
    return { backup, folder, state: 'unreadable', startedAt, ...found, unreadable: unreadable.toSorted() };
  const state = stateOf(folder, found, now - Date.parse(startedAt));
  return { backup, folder, state, startedAt, ...found };
}

async function readDocument<S extends z.ZodType>(
  store: BackupStore,
  key: string,
  schema: S,
): Promise<z.output<S> | undefined> {
  const object = await store.read(key);
  // Deleted since it was listed.
  if (object === undefined) return undefined;
  return readStored(schema, object.text, `"${key}"`);
}

function stateOf(
  folder: string,
  { claim, snapshot, proofs }: Pick<Backup, 'claim' | 'snapshot' | 'proofs'>,
  ageMs: number,
): BackupState {
  if (snapshot === undefined) return ageMs < ABANDONED_AFTER_MS ? 'under way' : 'abandoned';
  // Whoever can write into one folder only cannot pass off what lies elsewhere as a backup, nor what nobody asked for.
  if (
    claim === undefined ||
    backupFolder(claim.zone, claim.backup) !== folder ||
    folderOf(snapshot.key) !== folder
  )
    return 'damaged';
  const latest = proofs.find((proof) => isOfObject(proof, snapshot));
  if (latest === undefined) return 'unproven';
  return latest.verdict === 'not proven' ? 'damaged' : latest.verdict;
}

/** What was found whole was this very object: its key, its version, its bytes. What was not may have had other bytes. */
const isOfObject = ({ verdict, object }: ProofRecord, { key, versionId, sha256 }: SnapshotRecord): boolean =>
  object.key === key &&
  object.versionId === versionId &&
  (verdict === 'not proven' || object.sha256 === sha256);
