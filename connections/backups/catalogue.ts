/** Reads a zone's backups from the zone store, and reads and updates their retention record. */
import { skipUnreadable } from '../state/unreadable.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import {
  type Backup,
  latestBackupFirst,
  type BackupDocuments,
  backupOf,
  type StoredVersion,
} from '../../domain/etcd/catalogue.ts';
import {
  retentionRecordSchema,
  type RetentionRecord,
  retentionKey,
} from '../../domain/etcd/retention-record.ts';
import type { z } from 'zod';
import {
  backupStartRecordSchema,
  backupKeys,
  backupsPrefix,
  proofRecordSchema,
  snapshotRecordSchema,
} from '../../domain/etcd/backup.ts';
import { backupStartTime, type StoredProof } from '../../domain/etcd/backup-times.ts';

export type DocumentCache = Map<string, { readonly etag: string; readonly document: unknown }>;

/** The zone store methods that the backup catalogue needs. */
export interface BackupStore {
  /** Lists the objects whose keys start with the prefix. */
  list(prefix: string): Promise<readonly { readonly key: string; readonly modifiedAt: Date }[]>;
  /** Lists every version of those objects, the newest version of each first, and without delete markers. */
  listVersions(prefix: string): Promise<readonly StoredVersion[]>;
  /** Reads a version of a small object; `undefined` if it does not exist, or the caller may not read versions. */
  readVersion(version: StoredVersion): Promise<string | undefined>;
  /** For a caller that reads one zone's backups again and again: the documents that it has read, by key. */
  readonly cache?: DocumentCache;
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

/** Backups of a zone, the latest first. @param now milliseconds since the epoch */
export async function readBackups(store: BackupStore, zone: string, now: number): Promise<Backup[]> {
  const prefix = backupsPrefix(zone);
  const objects = await store.listVersions(prefix);
  const listed = new Set(objects.map(({ key }) => key));
  for (const key of store.cache?.keys() ?? []) if (!listed.has(key)) store.cache?.delete(key);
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

async function readFolder(
  store: BackupStore,
  folder: string,
  backup: string,
  versions: readonly StoredVersion[],
): Promise<BackupDocuments> {
  const keys = backupKeys(folder);
  // For each key, the current version, or else the newest version below its delete marker.
  const newest = new Map(
    [...versions.toReversed(), ...versions.filter(({ isCurrent }) => isCurrent)].map((one) => [one.key, one]),
  );
  const inside = [...newest.values()];
  const unreadable: string[] = [];
  const report = (message: string): undefined => void unreadable.push(message);
  const read = async <S extends z.ZodType>(key: string, schema: S): Promise<z.output<S> | undefined> => {
    const version = newest.get(key);
    // Deleting an unreadable proof is how a user repairs its backup.
    const isDiscarded = version?.isCurrent === false && key.startsWith(keys.proofs);
    return (
      version &&
      skipUnreadable(readDocument(store, version, schema, report), ({ message }) =>
        isDiscarded ? undefined : report(message),
      )
    );
  };
  const readProof = async ({ key, modifiedAt }: StoredVersion): Promise<StoredProof[]> => {
    const proof = await read(key, proofRecordSchema);
    return proof === undefined ? [] : [{ proof, storedAt: modifiedAt.getTime() }];
  };
  const [claim, snapshot, proofs] = await Promise.all([
    read(keys.claim, backupStartRecordSchema),
    read(keys.record, snapshotRecordSchema),
    Promise.all(inside.filter(({ key }) => key.startsWith(keys.proofs)).map(readProof)),
  ]);
  return {
    backup,
    folder,
    claim,
    snapshot,
    snapshotVersions: versions.filter(({ key }) => key === snapshot?.key),
    hasRecoverySet: newest.get(keys.recoverySet)?.isCurrent === true,
    isRolledBack: newest.has(keys.rolledBack),
    isHidden: inside.some(({ key, isCurrent }) => !isCurrent && !key.startsWith(keys.proofs)),
    proofs: proofs.flat(),
    storedAt: Math.min(...inside.map(({ modifiedAt }) => modifiedAt.getTime())),
    unreadable,
  };
}

async function readDocument<S extends z.ZodType>(
  store: BackupStore,
  version: StoredVersion,
  schema: S,
  report: (message: string) => undefined,
): Promise<z.output<S> | undefined> {
  const { key, etag, isCurrent, isArchived } = version;
  if (isArchived) return report(`Cannot read "${key}": it is in an archive storage class`);
  const cached = store.cache?.get(key);
  if (cached !== undefined && cached.etag === etag) return cached.document as z.output<S>;
  const text = isCurrent ? (await store.read(key))?.text : await store.readVersion(version);
  // A current object may have been deleted after it was listed.
  if (text === undefined)
    return isCurrent
      ? undefined
      : report(`Cannot read "${key}" below its delete marker; that needs s3:GetObjectVersion`);
  const document = parseStoredJsonText(schema, text, `"${key}"`);
  if (etag !== undefined) store.cache?.set(key, { etag, document });
  return document;
}

/** Reads a zone's retention record. Default: the standard rules and no pins. */
export async function readRetention(store: BackupStore, zone: string): Promise<RetentionRecord> {
  return (await readWithEtag(store, zone)).record;
}

async function readWithEtag(store: BackupStore, zone: string) {
  const key = retentionKey(zone);
  const object = await store.read(key);
  const parse = (text = '{}'): RetentionRecord =>
    parseStoredJsonText(retentionRecordSchema, text, `"${key}"`);
  if (object !== undefined) return { key, record: parse(object.text), etag: object.etag };
  // A delete marker must not release the pins. Deleting an unreadable record is how a user resets it.
  const hidden = (await store.listVersions(key)).find((one) => one.key === key);
  const record = hidden && (await skipUnreadable(store.readVersion(hidden).then(parse), () => {}));
  return { key, record: record ?? parse(), etag: undefined };
}

/**
 * Updates the record with `change`, which is called again after a concurrent write.
 *
 * @param change returns its argument if there is nothing to change
 */
export async function updateRetentionRecord(
  store: BackupStore,
  zone: string,
  change: (record: RetentionRecord) => RetentionRecord | Promise<RetentionRecord>,
): Promise<RetentionRecord> {
  for (;;) {
    const { key, record, etag } = await readWithEtag(store, zone);
    const next = await change(record);
    if (next === record || (await store.write(key, JSON.stringify(next), etag))) return next;
  }
}
