import { isDeepStrictEqual } from 'node:util';
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectVersionsCommand,
  PutObjectCommand,
  S3ServiceException,
  type S3Client,
} from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import pMap from 'p-map';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { allPages } from '../../../connections/pagination.ts';
import { BOUNDED_CONCURRENCY } from '../../../domain/pagination.ts';
import {
  attemptNumberFromTags,
  tagsMatchOwner,
  tagsToMetadata,
  type Owner,
} from '../../../domain/resources/resource.ts';
import { refuseNewerObjectFormat, type ObjectMetadata } from '../../../domain/store/formats.ts';
import {
  cloudErrorCode,
  ignoreNotFound,
  isAlreadyExists,
  isNotFound,
  undefinedIfNotFound,
} from '../aws/errors.ts';
import { isLostWriteRace } from '../../../domain/store/conditional-writes.ts';
import { withMutationGuard } from '../mutation-guard.ts';
import { deleteUnlessLocked } from '../../../connections/backups/object-lock.ts';

export interface S3ObjectLocation {
  readonly bucket: string;
  readonly key: string;
}

export interface StoredObject {
  readonly text: string;
  /** The object's ETag, for conditional writes with `If-Match`. */
  readonly etag: string;
  /** The object's version id. It is the string `null` if the bucket is not versioned, as in S3's API. */
  readonly versionId: string;
  readonly modifiedAt: Date;
  /** The tags that identify the operation and step that wrote the object. */
  readonly tags: Readonly<Record<string, string>>;
}

type Tags = Readonly<Record<string, string>>;

export { tagsToMetadata };

export const tagsOfMetadata = (metadata: Tags = {}): Record<string, string> =>
  Object.fromEntries(
    Object.entries(metadata)
      .filter(([key]) => key !== 'format')
      .map(([key, value]) => [key.replace('-', ':'), decodeURIComponent(value)]),
  );

export const ownsObject = (owner: Owner, object: Pick<StoredObject, 'tags'>): boolean =>
  tagsMatchOwner(owner, object.tags);
export const attemptThatWroteObject = (object: Pick<StoredObject, 'tags'>): number =>
  attemptNumberFromTags(object.tags);

/** Size limit for objects that grow with a zone and that machines cannot write. A worker node adds about 8 KB. */
export const MAX_LARGE_OBJECT_BYTES = 64 * 1_048_576;

/**
 * Reads a small object as text. Returns `undefined` if it does not exist. A missing bucket is an error.
 *
 * @throws {ZonewrightError} `GateFailed` when it is larger than `maxBytes`
 * @throws {InvalidInput} when its metadata names a newer format
 */
export async function readObject(
  s3: S3Client,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  signal: AbortSignal,
  maxBytes = 1_048_576,
): Promise<StoredObject | undefined> {
  const response = await s3
    .send(new GetObjectCommand({ Bucket, Key }), { abortSignal: signal })
    .catch((error: unknown) =>
      isNotFound(error) && cloudErrorCode(error) !== 'NoSuchBucket' ? undefined : Promise.reject(error),
    );
  if (response === undefined) return undefined;
  if ((response.ContentLength ?? 0) > maxBytes) {
    await response.Body?.transformToWebStream().cancel();
    throw new ZonewrightError(
      'GateFailed',
      `Cannot read "${Bucket}/${Key}": it has ${response.ContentLength} bytes, expected at most ${maxBytes}`,
    );
  }
  const text = (await response.Body?.transformToString()) ?? '';
  refuseNewerObjectFormat(response.Metadata, Bucket, Key);
  return {
    text,
    etag: response.ETag ?? '',
    versionId: response.VersionId ?? 'null',
    modifiedAt: response.LastModified ?? new Date(0),
    tags: tagsOfMetadata(response.Metadata),
  };
}

/** The condition for a write that succeeds only if the object still has this ETag, or still does not exist. */
export const etagWriteCondition = (etag: string | undefined): Condition =>
  etag === undefined ? { ifNew: true } : { ifMatch: etag };

type Condition = { readonly ifNew: true } | { readonly ifMatch: string };

/** Writes an object, conditionally if `condition` is set. */
export async function putObject(
  s3: S3Client,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  text: string,
  condition: Condition | undefined,
  { signal, tags = {}, metadata, contentType = 'application/json' }: PutOptions,
): Promise<{ etag: string; versionId: string }> {
  const command = new PutObjectCommand({
    Bucket,
    Key,
    Body: Buffer.from(text),
    ContentType: contentType,
    Metadata: { ...metadata, ...tagsToMetadata(tags) },
    ...(condition && 'ifNew' in condition ? { IfNoneMatch: '*' } : {}),
    ...(condition && 'ifMatch' in condition ? { IfMatch: condition.ifMatch } : {}),
  });
  const response = await s3.send(command, { abortSignal: signal });
  return { etag: response.ETag ?? '', versionId: response.VersionId ?? 'null' };
}

const CONDITION_ERRORS = ['PreconditionFailed', 'NoSuchKey'];
/** An ETag that matches no object, so a write that is conditional on it always fails. */
const UNMATCHABLE_ETAG = `"${'0'.repeat(32)}"`;

/**
 * Checks write permission by sending a write whose condition always fails; S3 evaluates the condition only for an
 * authorized caller. The request changes nothing, so it is exempt from the mutation guard.
 *
 * @throws the S3 error, if the write fails for any other reason
 */
export async function assertObjectWritable(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<void> {
  try {
    await withMutationGuard(
      () => Promise.resolve(),
      () => putObject(s3, name, '', { ifMatch: UNMATCHABLE_ETAG }, { signal }),
    );
  } catch (error) {
    // S3 responds with `NoSuchKey` if the object does not exist.
    if (error instanceof S3ServiceException && CONDITION_ERRORS.includes(error.name)) return;
    throw error;
  }
  throw new ZonewrightError(
    'CloudRefused',
    `Cannot use bucket "${name.bucket}": it ignores conditional writes, so two operations could write at once`,
  );
}

export interface PutOptions {
  readonly signal: AbortSignal;
  readonly tags?: Tags;
  /** S3 object metadata to write in addition to the owner tags. */
  readonly metadata?: ObjectMetadata | undefined;
  readonly contentType?: string;
}

/** Permanently deletes one object version, without leaving a delete marker. */
export async function deleteS3ObjectVersion(
  s3: S3Client,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  versionId: string,
  signal: AbortSignal,
): Promise<void> {
  const command = new DeleteObjectCommand({ Bucket, Key, VersionId: versionId });
  await ignoreNotFound(s3.send(command, { abortSignal: signal }));
}

/** Like `deleteS3ObjectVersion`, but returns false if Object Lock protects the version. */
export async function deleteVersionUnlessLocked(
  s3: S3Client,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  versionId: string,
  signal: AbortSignal,
): Promise<boolean> {
  return (
    (await undefinedIfNotFound(deleteUnlessLocked(s3, { Bucket, Key, VersionId: versionId }, signal))) ?? true
  );
}

/** Lists all versions of all objects with a prefix, excluding delete markers. */
export const listObjectVersions = async (s3: S3Client, bucket: string, prefix: string, signal: AbortSignal) =>
  (await listDatedObjectVersions(s3, bucket, prefix, signal)).map(({ key, versionId }) => ({
    key,
    versionId,
  }));

/** Reorders a listing so that each key's current version is deleted last. Otherwise an older version becomes current. */
export const oldestVersionsFirst = <T extends { readonly key: string }>(versions: readonly T[]): T[] =>
  [...Map.groupBy(versions, ({ key }) => key).values()].flatMap((ofKey) => ofKey.toReversed());

/** Like `listObjectVersions`, with the time at which each version was written. */
export const listDatedObjectVersions = (s3: S3Client, Bucket: string, Prefix: string, signal: AbortSignal) =>
  allPages<{ key: string; versionId: string; modifiedAt: Date }>(async (marker) => {
    const [KeyMarker, VersionIdMarker] = marker?.split('\n') ?? [];
    const command = new ListObjectVersionsCommand({
      Bucket,
      Prefix,
      ...(KeyMarker ? { KeyMarker } : {}),
      ...(VersionIdMarker ? { VersionIdMarker } : {}),
    });
    const page = await s3.send(command, { abortSignal: signal });
    return {
      items: (page.Versions ?? []).map(({ Key = '', VersionId = 'null', LastModified = new Date() }) => ({
        key: Key,
        versionId: VersionId,
        modifiedAt: LastModified,
      })),
      next: page.IsTruncated ? `${page.NextKeyMarker}\n${page.NextVersionIdMarker ?? ''}` : undefined,
    };
  });

/** @throws {ZonewrightError} `GateFailed` if the text is not JSON */
export function parseObjectJson(text: string, { bucket, key }: S3ObjectLocation): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ZonewrightError('GateFailed', `Cannot read "${bucket}/${key}": expected JSON`, { cause });
  }
}

/**
 * Writes a document unless the key exists. An identical document counts as success, so retries are safe.
 *
 * @throws {ZonewrightError} `Conflict` if the key holds a different document
 */
export async function putS3DocumentIfAbsent(
  s3: S3Client,
  name: S3ObjectLocation,
  content: unknown,
  metadata?: ObjectMetadata,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const text = JSON.stringify(content);
  try {
    await putObject(s3, name, text, { ifNew: true }, { signal, metadata });
  } catch (error) {
    if (!isAlreadyExists(error)) throw error;
    const existing = await readObject(s3, name, signal);
    if (existing && isDeepStrictEqual(parseObjectJson(existing.text, name), JSON.parse(text))) return;
    throw new ZonewrightError(
      'Conflict',
      `Cannot write "${name.bucket}/${name.key}": it already exists with different content`,
      { cause: error },
    );
  }
}

/**
 * Writes a document only if the object is unchanged since the caller read it.
 *
 * @param etag the ETag that the caller read; undefined if the object did not exist
 * @throws {NotYet} if an earlier attempt or another operation has written the object since
 */
export async function writeIfUnchanged(
  s3: S3Client,
  name: S3ObjectLocation,
  document: object,
  etag: string | undefined,
): Promise<void> {
  const { cancellationSignal: signal } = Context.current();
  try {
    await putObject(s3, name, JSON.stringify(document), etagWriteCondition(etag), { signal });
  } catch (error) {
    if (isLostWriteRace(error))
      throw new NotYet(`retrying the write of "${name.key}": it was modified concurrently`, 500);
    throw error;
  }
}

/** S3's limit for one DeleteObjects request. */
const DELETE_BATCH_SIZE = 1_000;

/** Deletes all versions of all objects with these prefixes. @returns the number of deleted versions */
export async function deletePrefixes(
  s3: S3Client,
  bucket: string,
  prefixes: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  const found = await pMap(
    prefixes,
    (prefix) => listObjectVersions(s3, bucket, prefix, signal),
    BOUNDED_CONCURRENCY,
  );
  await deleteS3ObjectVersions(s3, bucket, oldestVersionsFirst(found.flat()), signal);
  return found.flat().length;
}

/** Permanently deletes versions in batches, in the given order. Versions that are already gone are ignored. */
export async function deleteS3ObjectVersions(
  s3: S3Client,
  Bucket: string,
  versions: readonly { readonly key: string; readonly versionId: string }[],
  signal: AbortSignal,
): Promise<void> {
  for (let from = 0; from < versions.length; from += DELETE_BATCH_SIZE) {
    const batch = versions.slice(from, from + DELETE_BATCH_SIZE);
    if (batch.some(({ versionId }) => versionId === 'null')) {
      // Only a single delete has a fallback for stores that reject this version id.
      for (const { key, versionId } of batch)
        await deleteS3ObjectVersion(s3, { bucket: Bucket, key }, versionId, signal);
      continue;
    }
    const Objects = batch.map(({ key: Key, versionId: VersionId }) => ({ Key, VersionId }));
    const command = new DeleteObjectsCommand({ Bucket, Delete: { Objects, Quiet: true } });
    const { Errors = [], $metadata } = await s3.send(command, { abortSignal: signal });
    const failed = Errors.find(({ Code }) => Code !== 'NoSuchVersion');
    if (failed === undefined) continue;
    // DeleteObjects succeeds even if individual deletions fail.
    const { Code: name = 'InternalError', Key = '', Message = '' } = failed;
    const status = name === 'InternalError' ? 500 : 403;
    throw new S3ServiceException({
      name,
      message: `"${Key}": ${Message}`,
      $fault: 'client',
      $metadata: { ...$metadata, httpStatusCode: status },
    });
  }
}
