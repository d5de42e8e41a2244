/** Checks that an S3-compatible bucket can hold backups. */
import { randomUUID } from 'node:crypto';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectVersionsCommand,
  PutObjectCommand,
  S3ServiceException,
  type S3Client,
} from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../domain/errors.ts';
import { deleteUnlessLocked } from './object-lock.ts';

interface Probe {
  readonly Bucket: string;
  readonly Key: string;
}

const NEEDED = 'locks and pins need If-None-Match and If-Match on PutObject';

const refusal = ({ Bucket }: Probe, why: string, cause?: unknown): ZonewrightError =>
  new ZonewrightError('CloudRefused', `Cannot use bucket "${Bucket}": ${why}`, { cause });

/**
 * Writes, reads, lists and deletes a small object.
 *
 * @throws {ZonewrightError} `CloudRefused` if the store refuses any of that, or rejects or ignores conditional writes
 */
export async function assertStoreUsable(s3: S3Client, bucket: string): Promise<void> {
  const probe = { Bucket: bucket, Key: `zones/.store-check-${randomUUID()}` };
  const listing = { Bucket: bucket, Prefix: probe.Key };
  const versions = new Set<string | undefined>();
  const remove = async (): Promise<void> => {
    let isLocked = false;
    for (const VersionId of versions)
      if (!(await deleteUnlessLocked(s3, { ...probe, VersionId }))) isLocked = true;
    if (isLocked) await s3.send(new DeleteObjectCommand(probe));
  };
  try {
    await checkConditionalWrites(s3, probe, versions);
    await checkLatestVersionStays(s3, probe, versions);
    await s3.send(new ListObjectVersionsCommand(listing));
    await s3.send(new ListMultipartUploadsCommand(listing));
    await remove();
  } catch (error) {
    await remove().catch(() => undefined);
    throw error instanceof S3ServiceException
      ? refusal(probe, `${error.name}: ${error.message}`, error)
      : error;
  }
}

/** @param versions receives the id of each version that is written */
async function checkConditionalWrites(
  s3: S3Client,
  probe: Probe,
  versions: Set<string | undefined>,
): Promise<void> {
  /** Returns the new ETag, or `undefined` if the condition failed. */
  const put = async (
    condition: { IfNoneMatch: string } | { IfMatch: string },
  ): Promise<string | undefined> => {
    try {
      const { ETag = '', VersionId } = await s3.send(
        new PutObjectCommand({ ...probe, ...condition, Body: randomUUID() }),
      );
      versions.add(VersionId === 'null' ? undefined : VersionId);
      return ETag;
    } catch (error) {
      const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
      if (status === 412) return undefined;
      const { message } = error as Error;
      if (status !== 501 && !/if-(none-)?match|conditional/i.test(message)) throw error;
      throw refusal(probe, `it rejects conditional writes (${message}); ${NEEDED}`);
    }
  };
  const first = await put({ IfNoneMatch: '*' });
  if (first === undefined || (await put({ IfMatch: first })) === undefined)
    throw refusal(probe, `it rejects conditional writes whose condition holds; ${NEEDED}`);
  for (const condition of [{ IfNoneMatch: '*' }, { IfMatch: first }])
    if ((await put(condition)) !== undefined)
      throw refusal(probe, `it ignores conditional writes; ${NEEDED}`);
}

/** Each write of a lock deletes its previous version. A store that ignores the version id would delete the lock. */
async function checkLatestVersionStays(
  s3: S3Client,
  probe: Probe,
  versions: Set<string | undefined>,
): Promise<void> {
  const [first, latest = first] = versions;
  if (first !== latest && (await deleteUnlessLocked(s3, { ...probe, VersionId: first })))
    versions.delete(first);
  const { Body } = await s3
    .send(new GetObjectCommand({ ...probe, VersionId: latest }))
    .catch((error: Error) => {
      throw error.name === 'NoSuchKey'
        ? refusal(probe, 'it does not keep the latest version of an object')
        : error;
    });
  await Body?.transformToString();
}
