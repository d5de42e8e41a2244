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
import { SOME_AT_ONCE } from '../../../domain/batches.ts';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { allPages } from '../../../domain/pages.ts';
import { attemptOf, ownsByTags, TAG_PREFIX, type Owner } from '../../../domain/resources/resource.ts';
import { refuseNewerObject, type ObjectMetadata } from '../../../domain/store/formats.ts';
import { isAlreadyThere, orAbsent, unlessGone } from '../aws/errors.ts';
import { underLeave } from '../mutation-guard.ts';

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

export interface StoredObject {
  readonly text: string;
  /** Entity tag, which `If-Match` takes. */
  readonly etag: string;
  /** `null` where the bucket keeps no versions, as S3 itself calls it. */
  readonly versionId: string;
  readonly modifiedAt: Date;
  /** Owner tags that it was put with. */
  readonly tags: Readonly<Record<string, string>>;
}

type Tags = Readonly<Record<string, string>>;

/** S3 writes tags in a call of its own, metadata with the object; metadata is ASCII. */
export const metadataOf = (tags: Tags): Record<string, string> =>
  Object.fromEntries(
    Object.entries(tags)
      .filter(([key]) => key.startsWith(TAG_PREFIX))
      .map(([key, value]) => [key.replace(':', '-'), encodeURIComponent(value)]),
  );

export const tagsOfMetadata = (metadata: Tags = {}): Record<string, string> =>
  Object.fromEntries(
    Object.entries(metadata)
      .filter(([key]) => key !== 'format')
      .map(([key, value]) => [key.replace('-', ':'), decodeURIComponent(value)]),
  );

export const ownsObject = (owner: Owner, object: Pick<StoredObject, 'tags'>): boolean =>
  ownsByTags(owner, object.tags);
export const attemptOfObject = (object: Pick<StoredObject, 'tags'>): number => attemptOf(object.tags);

/** Of what grows with a zone and no machine can write: manifests and plans have some 8 KB for each worker. */
export const GROWING_BYTES = 64 * 1_048_576;

/**
 * A small object as text, `undefined` when there is none.
 *
 * @throws {ZonewrightError} `GateFailed` when it is larger than `maxBytes`
 * @throws {InvalidInput} when its metadata names a newer format
 */
export async function readObject(
  s3: S3Client,
  { bucket: Bucket, key: Key }: ObjectName,
  signal: AbortSignal,
  maxBytes = 1_048_576,
): Promise<StoredObject | undefined> {
  const answer = await orAbsent(s3.send(new GetObjectCommand({ Bucket, Key }), { abortSignal: signal }));
  if (answer === undefined) return undefined;
  if ((answer.ContentLength ?? 0) > maxBytes) {
    await answer.Body?.transformToWebStream().cancel();
    throw new ZonewrightError(
      'GateFailed',
      `Cannot read "${Bucket}/${Key}": it has ${answer.ContentLength} bytes, expected at most ${maxBytes}`,
    );
  }
  const text = (await answer.Body?.transformToString()) ?? '';
  refuseNewerObject(answer.Metadata, Bucket, Key);
  return {
    text,
    etag: answer.ETag ?? '',
    versionId: answer.VersionId ?? 'null',
    modifiedAt: answer.LastModified ?? new Date(0),
    tags: tagsOfMetadata(answer.Metadata),
  };
}

/** S3 refuses to write over anything but what the caller saw: this ETag, or that there was nothing. */
export const overSeen = (etag: string | undefined): Condition =>
  etag === undefined ? { ifNew: true } : { ifMatch: etag };

type Condition = { readonly ifNew: true } | { readonly ifMatch: string };

/** Puts an object; with `ifNew` or `ifMatch` S3 refuses to write over what the caller has not seen. */
export async function putObject(
  s3: S3Client,
  { bucket: Bucket, key: Key }: ObjectName,
  text: string,
  condition: Condition | undefined,
  { signal, tags = {}, metadata, contentType = 'application/json' }: PutOptions,
): Promise<{ etag: string; versionId: string }> {
  const command = new PutObjectCommand({
    Bucket,
    Key,
    Body: Buffer.from(text),
    ContentType: contentType,
    Metadata: { ...metadata, ...metadataOf(tags) },
    ...(condition && 'ifNew' in condition ? { IfNoneMatch: '*' } : {}),
    ...(condition && 'ifMatch' in condition ? { IfMatch: condition.ifMatch } : {}),
  });
  const answer = await s3.send(command, { abortSignal: signal });
  return { etag: answer.ETag ?? '', versionId: answer.VersionId ?? 'null' };
}

const REFUSALS = ['PreconditionFailed', 'NoSuchKey'];
/** Of no object, so that nothing is ever written over it. */
const NOBODYS_ETAG = `"${'0'.repeat(32)}"`;

/**
 * Asks for a write that S3 refuses for its condition, which it looks at only where the caller may write at all. So it needs
 * no leave: nothing changes.
 *
 * @throws what S3 says where it is refused for anything else
 */
export async function mustBeWritable(s3: S3Client, name: ObjectName, signal: AbortSignal): Promise<void> {
  try {
    await underLeave(
      () => Promise.resolve(),
      () => putObject(s3, name, '', { ifMatch: NOBODYS_ETAG }, { signal }),
    );
  } catch (error) {
    // S3 calls it `NoSuchKey` where there is no object at all.
    if (error instanceof S3ServiceException && REFUSALS.includes(error.name)) return;
    throw error;
  }
  throw new ZonewrightError(
    'CloudRefused',
    `Cannot use bucket "${name.bucket}": it writes without keeping to conditions, so two operations could write at once`,
  );
}

export interface PutOptions {
  readonly signal: AbortSignal;
  readonly tags?: Tags;
  /** In addition to the owner tags. */
  readonly metadata?: ObjectMetadata | undefined;
  readonly contentType?: string;
}

/** Deletes one version for good, which leaves no marker. */
export async function deleteVersion(
  s3: S3Client,
  { bucket: Bucket, key: Key }: ObjectName,
  versionId: string,
  signal: AbortSignal,
): Promise<void> {
  const command = new DeleteObjectCommand({
    Bucket,
    Key,
    ...(versionId === 'null' ? {} : { VersionId: versionId }),
  });
  await unlessGone(s3.send(command, { abortSignal: signal }));
}

/** Every version of every object below a prefix; markers of deletions are none. */
export const versionsBelow = (s3: S3Client, Bucket: string, Prefix: string, signal: AbortSignal) =>
  allPages<{ key: string; versionId: string }>(async (marker) => {
    const [KeyMarker, VersionIdMarker] = marker?.split('\n') ?? [];
    const command = new ListObjectVersionsCommand({
      Bucket,
      Prefix,
      ...(KeyMarker ? { KeyMarker } : {}),
      ...(VersionIdMarker ? { VersionIdMarker } : {}),
    });
    const page = await s3.send(command, { abortSignal: signal });
    return {
      items: (page.Versions ?? []).map(({ Key = '', VersionId = 'null' }) => ({
        key: Key,
        versionId: VersionId,
      })),
      next: page.IsTruncated ? `${page.NextKeyMarker}\n${page.NextVersionIdMarker ?? ''}` : undefined,
    };
  });

/** @throws {ZonewrightError} `GateFailed` when it is no JSON */
export function jsonOf(text: string, { bucket, key }: ObjectName): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ZonewrightError('GateFailed', `Cannot read "${bucket}/${key}": expected JSON`, { cause });
  }
}

/**
 * Writes a document where there is none yet. A repeat whose first attempt was written is no conflict.
 *
 * @throws {ZonewrightError} `Conflict` when there is another
 */
export async function putOnce(
  s3: S3Client,
  name: ObjectName,
  content: unknown,
  metadata?: ObjectMetadata,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const text = JSON.stringify(content);
  try {
    await putObject(s3, name, text, { ifNew: true }, { signal, metadata });
  } catch (error) {
    if (!isAlreadyThere(error)) throw error;
    const there = await readObject(s3, name, signal);
    if (there && isDeepStrictEqual(jsonOf(there.text, name), JSON.parse(text))) return;
    throw new ZonewrightError(
      'Conflict',
      `Cannot write "${name.bucket}/${name.key}": there is another document`,
      { cause: error },
    );
  }
}

/**
 * Writes over what was seen and nothing else.
 *
 * @param etag of what was seen; absent where there was nothing
 * @throws {NotYet} where something else was written meanwhile: by an earlier attempt, or another operation
 */
export async function writeSeen(
  s3: S3Client,
  name: ObjectName,
  document: object,
  etag: string | undefined,
): Promise<void> {
  const { cancellationSignal: signal } = Context.current();
  try {
    await putObject(s3, name, JSON.stringify(document), overSeen(etag), { signal });
  } catch (error) {
    if (isAlreadyThere(error)) throw new NotYet(`writing "${name.key}" again: it changed meanwhile`, 500);
    throw error;
  }
}

/** As many as S3 takes in one request. */
const AT_ONCE = 1_000;

/** Deletes every version of all objects below some prefixes. @returns how many there were */
export async function emptyFolders(
  s3: S3Client,
  bucket: string,
  prefixes: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  const found = await pMap(prefixes, (prefix) => versionsBelow(s3, bucket, prefix, signal), SOME_AT_ONCE);
  await deleteVersions(s3, bucket, found.flat(), signal);
  return found.flat().length;
}

/** Deletes versions for good, in their order as far as requests go; what is gone already is none the less. */
export async function deleteVersions(
  s3: S3Client,
  Bucket: string,
  versions: readonly { readonly key: string; readonly versionId: string }[],
  signal: AbortSignal,
): Promise<void> {
  for (let from = 0; from < versions.length; from += AT_ONCE) {
    const Objects = versions
      .slice(from, from + AT_ONCE)
      .map(({ key: Key, versionId }) => ({ Key, ...(versionId === 'null' ? {} : { VersionId: versionId }) }));
    const command = new DeleteObjectsCommand({ Bucket, Delete: { Objects, Quiet: true } });
    const { Errors: [refused] = [], $metadata } = await s3.send(command, { abortSignal: signal });
    if (refused === undefined) continue;
    // The request itself succeeds whatever becomes of its parts.
    const { Code: name = 'InternalError', Key = '', Message = '' } = refused;
    const status = name === 'InternalError' ? 500 : 403;
    throw new S3ServiceException({
      name,
      message: `"${Key}": ${Message}`,
      $fault: 'client',
      $metadata: { ...$metadata, httpStatusCode: status },
    });
  }
}
