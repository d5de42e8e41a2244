/** Reads etcd snapshots and their records from the zone store. */
import type { S3Client } from '@aws-sdk/client-s3';
import { join } from 'node:path';
import {
  fetchSnapshot,
  type FetchedSnapshot,
  type SnapshotDownload,
  type StoredSnapshot,
} from '../../connections/backups/download.ts';
import {
  backupKeys,
  backupFolderOfKey,
  snapshotRecordSchema,
  type SnapshotRecord,
  plainSnapshotBytes,
} from '../../domain/etcd/backup.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { cloudErrorCode } from '../cloud/aws/errors.ts';
import { readObject, type S3ObjectLocation } from '../cloud/store/objects.ts';
import type { BackupAccess } from '../zone-access.ts';
import { formatTransferred, throttledProgress } from './progress.ts';
import { withScratchFolder } from './scratch.ts';
import { requireDiskSpace, withDiskFullExplained } from './disk-space.ts';

/** Reads the metadata record of an etcd snapshot. Returns `undefined` if the record does not exist. */
export async function readSnapshotRecord(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<SnapshotRecord | undefined> {
  const object = await orUnlisted(s3, name, readObject(s3, name, signal), signal);
  return object && parseStoredJsonText(snapshotRecordSchema, object.text, `"${name.bucket}/${name.key}"`);
}

export type { StoredSnapshot };

export interface DownloadedSnapshot {
  /** A scratch directory, which contains `file`. */
  readonly workDir: string;
  readonly file: string;
  /** What was downloaded; `undefined` if the version does not exist. */
  readonly object: FetchedSnapshot | undefined;
}

/** Disk space reserved for etcd's write-ahead log, which is allocated in 64 MB files. */
const WAL_BYTES = 128 * 1024 * 1024;

/**
 * Downloads a snapshot into a scratch directory, runs `body`, and deletes the directory.
 *
 * @throws {ZonewrightError} `GateFailed` before the download, if the disk has no room for the file and its restored copy
 */
export const withDownloadedSnapshot = <T>(
  { s3, scratch, snapshotKeyFile: keyFile }: BackupAccess,
  bucket: string,
  record: StoredSnapshot,
  signal: AbortSignal,
  body: (downloaded: DownloadedSnapshot) => Promise<T>,
): Promise<T> =>
  withDiskFullExplained(
    scratch.folder,
    withScratchFolder(scratch, async (workDir) => {
      // Check only now, because the directories of killed processes have just been deleted.
      await requireDiskSpace(scratch.folder, 2 * plainSnapshotBytes(record) + WAL_BYTES);
      const file = join(workDir, 'snapshot.db');
      return body({
        workDir,
        file,
        object: await downloadSnapshot(s3, { bucket, record, file, keyFile }, signal),
      });
    }),
  );

/** Downloads and decrypts the recorded version, and reports progress. Returns `undefined` if it does not exist. */
export function downloadSnapshot(
  s3: S3Client,
  download: SnapshotDownload,
  signal: AbortSignal,
): Promise<FetchedSnapshot | undefined> {
  const { bucket, record } = download;
  const onBytes = throttledProgress((done) => `${formatTransferred(done, record.bytes)} downloaded`);
  return orUnlisted(
    s3,
    { bucket, key: record.key },
    fetchSnapshot(s3, { ...download, onBytes }, signal),
    signal,
  );
}

/**
 * Awaits a read of a backup object, and returns `undefined` if it is missing. Without permission to list the bucket,
 * S3 returns 403 for missing objects too; a 403 counts as missing if the backup's first object (its claim) is readable.
 */
async function orUnlisted<T>(
  s3: S3Client,
  { bucket, key }: S3ObjectLocation,
  call: Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (cloudErrorCode(error) !== 'AccessDenied') throw error;
    const claim = { bucket, key: backupKeys(backupFolderOfKey(key)).claim };
    const mayRead = await readObject(s3, claim, signal).catch(() => undefined);
    if (mayRead === undefined) throw error;
    return undefined;
  }
}
