import type { S3Client } from '@aws-sdk/client-s3';
import { NotYet } from '../../../domain/errors.ts';
import { zoneLockDocumentKey } from '../../../domain/lock/fence.ts';
import { lockStateSchema, initialLockState, type LockState } from '../../../domain/lock/leases.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { isLostWriteRace } from '../../../domain/store/conditional-writes.ts';
import { etagWriteCondition, putObject, readObject, deleteVersionUnlessLocked } from './objects.ts';

/** A zone's lock record as read from the zone store, with the ETag for a conditional write. */
export interface StoredLock {
  readonly holding: LockState;
  /** The lock record's ETag; undefined if the record has never been written. */
  readonly etag: string | undefined;
  /** The lock record's S3 version id; absent if there is no record or the bucket is not versioned. */
  readonly versionId?: string;
}

export async function readLockRecord(
  s3: S3Client,
  bucket: string,
  zone: string,
  signal: AbortSignal,
): Promise<StoredLock> {
  const key = zoneLockDocumentKey(zone);
  const object = await readObject(s3, { bucket, key }, signal);
  if (object === undefined) return { holding: initialLockState(zone), etag: undefined };
  const holding = parseStoredJsonText(lockStateSchema, object.text, `fence "${key}"`);
  return { holding, etag: object.etag, ...versionOf(object) };
}

const versionOf = ({ versionId }: { readonly versionId: string }) =>
  versionId === 'null' ? {} : { versionId };

/**
 * Writes a zone's lock record and deletes the previous version. Every operation writes new versions, and nothing reads
 * the old ones.
 *
 * @throws {NotYet} after a concurrent write; the caller must read the record again
 */
export async function writeLockRecord(
  s3: S3Client,
  bucket: string,
  holding: LockState,
  previous: StoredLock,
  signal: AbortSignal,
): Promise<StoredLock> {
  const name = { bucket, key: zoneLockDocumentKey(holding.zone) };
  const put = putObject(
    s3,
    name,
    JSON.stringify({ format: 1, ...holding }),
    etagWriteCondition(previous.etag),
    {
      signal,
    },
  );
  const written = await put.catch((error: unknown) => {
    if (!isLostWriteRace(error)) throw error;
    throw new NotYet(`"${name.key}" was modified concurrently`, 100, {});
  });
  if (previous.versionId !== undefined) await deleteVersionUnlessLocked(s3, name, previous.versionId, signal);
  return { holding, etag: written.etag, ...versionOf(written) };
}
