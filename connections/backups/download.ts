/** Downloads and decrypts the snapshot of a backup, for proofs, restores and the CLI. */
import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import type { S3Client } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../domain/errors.ts';
import { plainSnapshotBytes, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { decryptIfEncrypted, DecryptionFailed, NoMatchingKey } from './age.ts';
import { readSnapshotKeys } from './snapshot-keys.ts';
import { undefinedIfMissing, withSnapshotObject } from './snapshot-object.ts';
import { ByteReader } from './byte-reader.ts';
import { decompressStream } from './zstd.ts';
import { downloadObject } from '../s3-transfers.ts';

/** A snapshot object in the zone store, with its expected size and checksum. */
export type StoredSnapshot = Pick<
  SnapshotRecord,
  'key' | 'versionId' | 'bytes' | 'sha256' | 'encryption' | 'compression'
>;

export interface SnapshotDownload {
  readonly bucket: string;
  readonly record: StoredSnapshot;
  /** Where to write the plain snapshot. Only its owner can read it. */
  readonly file: string;
  readonly keyFile?: string | undefined;
  /** Called with the number of bytes downloaded so far, and the size of the object. */
  readonly onBytes?: (done: number, total: number) => void;
}

/** The size and checksum of the object as it is stored. */
export interface FetchedSnapshot extends Pick<StoredSnapshot, 'bytes' | 'sha256'> {
  /** The damage that stopped decryption or decompression. The file is then incomplete. */
  readonly undecryptable?: string;
}

/**
 * Writes a backup's plain snapshot to a file, and verifies it against the record. A failure leaves no file.
 *
 * @throws {ZonewrightError} `InvalidInput` for a wrong key; `GateFailed` for a missing or damaged object, or a full disk
 */
export async function downloadBackup(
  s3: S3Client,
  download: SnapshotDownload,
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  const { record, file } = download;
  const refuse = (why: string): Error =>
    new ZonewrightError('GateFailed', `Cannot download the backup "${record.key}": ${why}`);
  try {
    const object = await fetchSnapshot(s3, download, signal);
    if (object === undefined) throw refuse('it is not in the bucket');
    if (object.sha256 !== record.sha256)
      throw refuse(`it is damaged: its SHA-256 is ${object.sha256}, expected ${record.sha256}`);
    if (object.undecryptable !== undefined) throw refuse(`it is damaged: ${object.undecryptable}`);
  } catch (error) {
    await rm(file, { force: true });
    throw isDiskFull(error)
      ? refuse(`the disk of "${file}" is full; ${plainSnapshotBytes(record)} bytes are needed`)
      : error;
  }
}

export const isDiskFull = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '');

/**
 * Like `downloadBackup`, but leaves the verdict to the caller. Returns `undefined` if the bucket lacks the snapshot.
 *
 * @throws {ZonewrightError} `InvalidInput` for a wrong key, which says nothing about the backup
 */
export async function fetchSnapshot(
  s3: S3Client,
  download: SnapshotDownload,
  signal: AbortSignal,
): Promise<FetchedSnapshot | undefined> {
  const { bucket, record, file, keyFile, onBytes } = download;
  const keys = keyFile === undefined ? [] : await readSnapshotKeys(keyFile);
  if (record.encryption && !keys.some(({ id }) => id === record.encryption?.keyId)) throw wrongKey(download);
  const { Body: body } =
    (await withSnapshotObject(bucket, record, (object) => downloadObject(s3, object, { signal })).catch(
      undefinedIfMissing,
    )) ?? {};
  if (body === undefined) return undefined;
  const hash = createHash('sha256');
  let bytes = 0;
  // One reader for the whole object, so that the rest can be hashed while a read ahead is still pending.
  const hashed = (async function* (): AsyncGenerator<Buffer> {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      hash.update(chunk);
      bytes += chunk.length;
      onBytes?.(bytes, record.bytes);
      yield chunk;
    }
  })();
  const reader = new ByteReader(hashed);
  try {
    const decrypted = decryptIfEncrypted(reader.take(), keys);
    const plain = record.compression ? decompressed(decrypted, record.compression.bytes) : decrypted;
    await pipeline(plain, createWriteStream(file, { mode: 0o600 }), { signal });
    // The checksum must also cover any data that the decompressor has left unread.
    for await (const _ of reader.take());
    return { sha256: hash.digest('hex'), bytes };
  } catch (error) {
    if (!(error instanceof DecryptionFailed || error instanceof DecompressionFailed)) throw error;
    // Only the checksum of the whole object tells a wrong key from a damaged header.
    // If the download itself has failed, this throws its error.
    for await (const _ of reader.take());
    const sha256 = hash.digest('hex');
    if (error instanceof NoMatchingKey && sha256 === record.sha256) throw wrongKey(download);
    return { sha256, bytes, undecryptable: error.message };
  } finally {
    body.destroy();
  }
}

class DecompressionFailed extends Error {}

/** Stops at the recorded size, so that a changed object cannot fill the disk. */
async function* decompressed(
  source: AsyncIterable<Uint8Array>,
  expectedBytes: number,
): AsyncGenerator<Buffer> {
  const chunks = decompressStream(source);
  for (let bytes = 0; ;) {
    const { done, value } = await chunks.next().catch((cause: Error) => {
      throw cause instanceof DecryptionFailed
        ? cause
        : new DecompressionFailed(`it cannot be decompressed: ${cause.message}`);
    });
    if (done) return;
    bytes += value.length;
    if (bytes > expectedBytes)
      throw new DecompressionFailed(`it unpacks to more than the recorded ${expectedBytes} bytes`);
    yield value;
  }
}

function wrongKey({ record: { key, encryption }, keyFile }: SnapshotDownload): ZonewrightError {
  const which = encryption ? `key ${encryption.keyId}` : 'a key';
  const why =
    keyFile === undefined
      ? 'specify its file with --key-file'
      : `the key file "${keyFile}" does not have that key`;
  return new ZonewrightError(
    'InvalidInput',
    `Cannot decrypt the backup "${key}": it is encrypted with ${which}; ${why}`,
  );
}
