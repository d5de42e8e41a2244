/** Reads etcd snapshots and their records from the zone store. */
import { GetObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  backupKeys,
  backupFolderOfKey,
  snapshotRecordSchema,
  type SnapshotRecord,
} from '../../domain/etcd/backup.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { cloudErrorCode, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { readObject, type S3ObjectLocation } from '../cloud/store/objects.ts';
import type { BackupAccess } from '../zone-access.ts';
import { formatMegabytes, throttledProgress } from './progress.ts';
import { requireDiskSpace, withScratchFolder } from './scratch.ts';

/** Reads the metadata record of an etcd snapshot. Returns `undefined` if the record does not exist. */
export async function readSnapshotRecord(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<SnapshotRecord | undefined> {
  const object = await orUnlisted(s3, name, readObject(s3, name, signal), signal);
  return object && parseStoredJsonText(snapshotRecordSchema, object.text, `"${name.bucket}/${name.key}"`);
}

/** A snapshot object in the zone store, with its expected size and checksum. */
export type StoredSnapshot = Pick<SnapshotRecord, 'key' | 'versionId' | 'bytes' | 'sha256'>;

export interface DownloadedSnapshot {
  /** A scratch directory, which contains `file`. */
  readonly workDir: string;
  readonly file: string;
  /** What was downloaded; `undefined` if the version does not exist. */
  readonly object: Pick<StoredSnapshot, 'bytes' | 'sha256'> | undefined;
}

/** Disk space reserved for etcd's write-ahead log, which is allocated in 64 MB files. */
const WAL_BYTES = 128 * 1024 * 1024;

/**
 * Downloads a snapshot into a scratch directory, runs `body`, and deletes the directory.
 *
 * @throws {ZonewrightError} `GateFailed` before the download, if the disk has no room for the file and its restored copy
 */
export const withDownloadedSnapshot = <T>(
  { s3, scratch }: BackupAccess,
  bucket: string,
  record: StoredSnapshot,
  signal: AbortSignal,
  body: (downloaded: DownloadedSnapshot) => Promise<T>,
): Promise<T> =>
  withScratchFolder(scratch, async (workDir) => {
    // Check only now, because the directories of killed processes have just been deleted.
    await requireDiskSpace(scratch.folder, 2 * record.bytes + WAL_BYTES);
    const file = join(workDir, 'snapshot.db');
    return body({ workDir, file, object: await downloadSnapshot(s3, { bucket, record, file }, signal) });
  }).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    const message = `Cannot restore into "${scratch.folder}": the disk is full`;
    throw new ZonewrightError('GateFailed', message, { cause: error });
  });

interface Fetch {
  readonly bucket: string;
  readonly record: StoredSnapshot;
  readonly file: string;
}

/** Downloads the recorded version to a file and returns its hash and size, or `undefined` if it does not exist. */
export async function downloadSnapshot(s3: S3Client, { bucket, record, file }: Fetch, signal: AbortSignal) {
  const { key: Key, versionId } = record;
  const version = versionId === 'null' ? {} : { VersionId: versionId };
  const command = new GetObjectCommand({ Bucket: bucket, Key, ...version });
  const sent = orNoVersion(s3.send(command, { abortSignal: signal }));
  const answer = await orUnlisted(s3, { bucket, key: Key }, sent, signal);
  if (answer === undefined) return undefined;
  const hash = createHash('sha256');
  let bytes = 0;
  const onBytes = throttledProgress(
    (done) => `${formatMegabytes(done)} of ${formatMegabytes(record.bytes)} downloaded`,
  );
  const counted = async function* (source: AsyncIterable<Uint8Array>) {
    for await (const chunk of source) {
      hash.update(chunk);
      bytes += chunk.length;
      onBytes(bytes);
      yield chunk;
    }
  };
  await pipeline(answer.Body as Readable, counted, createWriteStream(file, { mode: 0o600 }), { signal });
  return { sha256: hash.digest('hex'), bytes };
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

/** Awaits a read; `undefined` if the version does not exist. S3 reports an unknown version as `InvalidArgument`. */
async function orNoVersion<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await undefinedIfNotFound(call);
  } catch (error) {
    if ((error as Error).name === 'InvalidArgument') return undefined;
    throw error;
  }
}
