/** Reads a zone's backups from the zone store, and reads and updates their retention record. */
import { skipUnreadable } from '../state/unreadable.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import {
  type Backup,
  latestBackupFirst,
  type BackupDocuments,
  backupOf,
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

type Listed = Awaited<ReturnType<BackupStore['list']>>[number];

async function readFolder(
  store: BackupStore,
  folder: string,
  backup: string,
  inside: readonly Listed[],
): Promise<BackupDocuments> {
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

/** Reads a zone's retention record. Default: the standard rules and no pins. */
export async function readRetention(store: BackupStore, zone: string): Promise<RetentionRecord> {
  return (await readWithEtag(store, zone)).record;
}

async function readWithEtag(store: BackupStore, zone: string) {
  const key = retentionKey(zone);
  const object = await store.read(key);
  const record = parseStoredJsonText(retentionRecordSchema, object?.text ?? '{}', `"${key}"`);
  return { key, record, etag: object?.etag };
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
