import type { S3Client } from '@aws-sdk/client-s3';
import { NotYet } from '../../../domain/errors.ts';
import { fenceKey } from '../../../domain/lock/fence.ts';
import { holdingSchema, unheld, type Holding } from '../../../domain/lock/leases.ts';
import { readStored } from '../../../domain/store/formats.ts';
import { isAlreadyThere, isNotFound } from '../aws/errors.ts';
import { deleteVersion, overSeen, putObject, readObject } from './objects.ts';

/** Who holds a zone as the store says it now, and by what that text is known. */
export interface Seen {
  readonly holding: Holding;
  /** Absent where nothing is written yet. */
  readonly etag: string | undefined;
  /** Absent where there is none, or the bucket keeps none. */
  readonly versionId?: string;
}

export async function readHolding(
  s3: S3Client,
  bucket: string,
  zone: string,
  signal: AbortSignal,
): Promise<Seen> {
  const key = fenceKey(zone);
  const object = await readObject(s3, { bucket, key }, signal);
  if (object === undefined) return { holding: unheld(zone), etag: undefined };
  const holding = readStored(holdingSchema, object.text, `fence "${key}"`);
  return { holding, etag: object.etag, ...versionOf(object) };
}

const versionOf = ({ versionId }: { readonly versionId: string }) =>
  versionId === 'null' ? {} : { versionId };

/**
 * Writes who holds a zone, and removes what it takes the place of: a zone has a lease for each of its operations, and
 * nobody reads those that ended.
 *
 * @throws {NotYet} when somebody else wrote in between: whoever writes must look again
 */
export async function writeHolding(
  s3: S3Client,
  bucket: string,
  holding: Holding,
  seen: Seen,
  signal: AbortSignal,
): Promise<Seen> {
  const name = { bucket, key: fenceKey(holding.zone) };
  const put = putObject(s3, name, JSON.stringify({ format: 1, ...holding }), overSeen(seen.etag), { signal });
  const written = await put.catch((error: unknown) => {
    if (!isAlreadyThere(error) && !isNotFound(error)) throw error;
    throw new NotYet(`"${name.key}" was written by somebody else in between`, 100, {});
  });
  if (seen.versionId !== undefined) await deleteVersion(s3, name, seen.versionId, signal);
  return { holding, etag: written.etag, ...versionOf(written) };
}
