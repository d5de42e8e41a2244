/** Reads, writes and lists objects in the zone store, for clients. */
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectVersionsCommand,
  NoSuchKey,
  paginateListObjectsV2,
  PutObjectCommand,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import type { z } from 'zod';
import { FORMAT_METADATA, parseStoredJsonText, refuseNewerObjectFormat } from '../domain/store/formats.ts';
import type { AwsClients } from './aws.ts';
import { deleteUnlessLocked } from './backups/object-lock.ts';
import { isLostWriteRace } from '../domain/store/conditional-writes.ts';

type S3 = Pick<AwsClients, 's3'>;

/** Reads an object as text; `undefined` if it does not exist. */
export const readObjectText = async (aws: S3, bucket: string, key: string): Promise<string | undefined> =>
  (await readTextWithEtag(aws, bucket, key))?.text;

/** Reads an object as text, with its ETag for a later conditional write; `undefined` if the object does not exist. */
export async function readTextWithEtag(
  { s3 }: S3,
  bucket: string,
  key: string,
): Promise<{ readonly text: string; readonly etag: string } | undefined> {
  try {
    const { Body, ETag = '', Metadata } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }));
    const text = (await Body?.transformToString()) ?? '';
    refuseNewerObjectFormat(Metadata, bucket, key);
    return { text, etag: ETag };
  } catch (error) {
    if (error instanceof NoSuchKey) return undefined;
    throw error;
  }
}

/** Writes an object unconditionally. */
export async function writeObjectText({ s3 }: S3, Bucket: string, Key: string, Body: string): Promise<void> {
  await s3.send(new PutObjectCommand({ Bucket, Key, Body, ContentType: 'application/json' }));
}

/**
 * Writes an object only if it is unchanged since the caller read it.
 *
 * @param etag the ETag that the caller read; undefined if the object did not exist
 * @returns false if the object has changed
 */
export async function writeTextIfUnchanged(
  { s3 }: S3,
  { bucket: Bucket, key: Key }: { readonly bucket: string; readonly key: string },
  text: string,
  etag: string | undefined,
): Promise<boolean> {
  const condition = etag === undefined ? { IfNoneMatch: '*' } : { IfMatch: etag };
  const object = { Bucket, Key, Body: text, ContentType: 'application/json', ...condition };
  try {
    await s3.send(new PutObjectCommand(object));
    return true;
  } catch (error) {
    if (isLostWriteRace(error)) return false;
    throw error;
  }
}

/**
 * Writes an object whose key is a hash of its content. An existing object is written again, which repairs it and delays
 * its pruning, unless the caller is a pipeline, whose IAM policy only lets it create objects.
 */
export async function writeHashedObject(
  { s3 }: S3,
  Bucket: string,
  Key: string,
  Body: string,
): Promise<void> {
  const object = { Bucket, Key, Body, Metadata: FORMAT_METADATA };
  try {
    await s3.send(new PutObjectCommand({ ...object, IfNoneMatch: '*' }));
  } catch (error) {
    if (!isLostWriteRace(error)) throw error;
    await s3.send(new PutObjectCommand(object)).catch((refusal: unknown) => {
      if (httpStatusOf(refusal) !== 403) throw refusal;
    });
  }
}

const httpStatusOf = (error: unknown): number | undefined =>
  error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;

/**
 * Reads and validates a JSON document; `undefined` if it does not exist.
 *
 * @param what the kind of document, for error messages, e.g. "manifest"
 * @throws {InvalidInput} if the document does not match the schema
 */
export async function readDocument<S extends z.ZodType>(
  aws: S3,
  object: { readonly bucket: string; readonly key: string },
  schema: S,
  what: string,
): Promise<z.output<S> | undefined> {
  const text = await readObjectText(aws, object.bucket, object.key);
  return text === undefined
    ? undefined
    : parseStoredJsonText(schema, text, `${what} "${object.bucket}/${object.key}"`);
}

/** Deletes all versions and delete markers of an object. If Object Lock protects a version, hides the object instead. */
export async function deleteObject({ s3 }: S3, Bucket: string, Key: string): Promise<void> {
  for (;;) {
    const page = await s3.send(new ListObjectVersionsCommand({ Bucket, Prefix: Key }));
    const all = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])].filter((one) => one.Key === Key);
    if (all.length === 0) return;
    // The current version goes last, after all pages. Otherwise an older version would become current.
    const older = all.filter(({ IsLatest }) => !IsLatest).toReversed();
    const current = page.IsTruncated && older.length > 0 ? [] : all.filter(({ IsLatest }) => IsLatest);
    for (const { VersionId } of [...older, ...current])
      if (!(await deleteUnlessLocked(s3, { Bucket, Key, VersionId })))
        return void (await s3.send(new DeleteObjectCommand({ Bucket, Key })));
  }
}

/** Lists the objects with a prefix. */
export async function listObjects(
  { s3 }: S3,
  Bucket: string,
  Prefix: string,
): Promise<{ readonly key: string; readonly modifiedAt: Date }[]> {
  const objects: { key: string; modifiedAt: Date }[] = [];
  for await (const { Contents = [] } of paginateListObjectsV2({ client: s3 }, { Bucket, Prefix }))
    for (const { Key = '', LastModified = new Date(0) } of Contents)
      objects.push({ key: Key, modifiedAt: LastModified });
  return objects;
}

/** Lists the names of the folders directly under a prefix, which must end with a slash. */
export async function listFolders({ s3 }: S3, Bucket: string, Prefix: string): Promise<string[]> {
  const folders: string[] = [];
  const pages = paginateListObjectsV2({ client: s3 }, { Bucket, Prefix, Delimiter: '/' });
  for await (const { CommonPrefixes = [] } of pages)
    for (const { Prefix: folder = '' } of CommonPrefixes) folders.push(folder.slice(Prefix.length, -1));
  return folders;
}
