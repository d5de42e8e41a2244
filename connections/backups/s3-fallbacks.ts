/** Lets an S3 client work with stores that lack versioning or the `x-amz-checksum-*` headers. */
import { hash } from 'node:crypto';
import {
  ListObjectsV2Command,
  NotFound,
  S3ServiceException,
  type ListObjectVersionsCommandInput,
  type S3Client,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  type GetObjectCommandInput,
} from '@aws-sdk/client-s3';
import type { HttpRequest } from '@smithy/types';
import { addBucketFolders } from './bucket-folder.ts';
import { namesObjectLock } from './object-lock.ts';

export function withS3Fallbacks(s3: S3Client): S3Client {
  addBucketFolders(s3);
  addChecksumFallback(s3);
  addVersionListFallback(s3);
  addVersionIdFallback(s3);
  addNullVersionFallback(s3);
  return s3;
}

export const isNotImplemented = (error: unknown): boolean =>
  error instanceof S3ServiceException &&
  (error.name === 'NotImplemented' || error.$metadata.httpStatusCode === 501);

const CHECKSUM_HEADER = /^x-amz-(sdk-)?checksum-/i;

const rejectsChecksums = (error: unknown): boolean =>
  isNotImplemented(error) ||
  (error instanceof S3ServiceException &&
    error.$metadata.httpStatusCode === 400 &&
    /(unsupported|not supported).*checksum|checksum.*(unsupported|not supported)|missing.*content-md5/i.test(
      error.message,
    ));

/** Repeats a rejected request with Content-MD5. If that succeeds, later requests use it from the start. */
function addChecksumFallback(s3: S3Client): void {
  let usesMd5 = false;
  s3.middlewareStack.add(
    (next) => async (args) => {
      const { headers, body = '' } = args.request as HttpRequest;
      const names = Object.keys(headers).filter((name) => CHECKSUM_HEADER.test(name));
      const isRepeatable = typeof body === 'string' || body instanceof Uint8Array;
      if (names.length === 0 || !isRepeatable) return next(args);
      try {
        if (!usesMd5) return await next(args);
      } catch (error) {
        if (!rejectsChecksums(error)) throw error;
      }
      for (const name of names) delete headers[name];
      if (body.length > 0) headers['content-md5'] = hash('md5', body, 'base64');
      const result = await next(args);
      usesMd5 = true;
      return result;
    },
    { name: 'checksumFallback', step: 'build', priority: 'low' },
  );
}

/** Lists the objects of a store that cannot list versions. */
function addVersionListFallback(s3: S3Client): void {
  s3.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        try {
          return await next(args);
        } catch (error) {
          if (commandName !== 'ListObjectVersionsCommand' || !isNotImplemented(error)) throw error;
          const { Bucket, Prefix, KeyMarker: StartAfter } = args.input as ListObjectVersionsCommandInput;
          const {
            Contents = [],
            IsTruncated,
            $metadata,
          } = await s3.send(new ListObjectsV2Command({ Bucket, Prefix, StartAfter }));
          const Versions = Contents.map((object) => ({ ...object, IsLatest: true }));
          const NextKeyMarker = IsTruncated ? Contents.at(-1)?.Key : undefined;
          return { response: undefined, output: { Versions, IsTruncated, NextKeyMarker, $metadata } };
        }
      },
    { name: 'versionListFallback', step: 'initialize' },
  );
}

/** For a store that reports version ids, but rejects requests that specify a version id. Such a store has only the current version. */
function addVersionIdFallback(s3: S3Client): void {
  s3.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        try {
          return await next(args);
        } catch (error) {
          const { VersionId, ...object } = args.input as GetObjectCommandInput;
          if (VersionId === undefined || !isNotImplemented(error)) throw error;
          if (VersionId === 'null' && commandName === 'DeleteObjectCommand')
            return { response: undefined, output: await s3.send(new DeleteObjectCommand(object)) };
          const current = await s3.send(new HeadObjectCommand(object));
          const isCurrent = current.VersionId === VersionId;
          const reply = (output: typeof current) => ({ response: undefined, output });
          if (commandName === 'DeleteObjectCommand')
            return reply(isCurrent ? await s3.send(new DeleteObjectCommand(object)) : { $metadata: {} });
          if (isCurrent && commandName === 'HeadObjectCommand') return reply(current);
          if (isCurrent && commandName === 'GetObjectCommand')
            return reply(await s3.send(new GetObjectCommand(object)));
          throw error;
        }
      },
    { name: 'versionIdFallback', step: 'initialize' },
  );
}

/**
 * Deletes an unversioned object by key, if the store rejects the version id `null` or the caller may not delete versions.
 * In a versioned bucket that would only add a delete marker, so the error stands.
 */
function addNullVersionFallback(s3: S3Client): void {
  s3.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const { VersionId, ...object } = args.input as GetObjectCommandInput;
        if (commandName !== 'DeleteObjectCommand' || VersionId !== 'null') return next(args);
        try {
          return await next(args);
        } catch (error) {
          const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
          if ((status !== 400 && status !== 403) || namesObjectLock(error as Error)) throw error;
          if (!(await isUnversioned(s3, object, status === 400))) throw error;
          return { response: undefined, output: await s3.send(new DeleteObjectCommand(object)) };
        }
      },
    { name: 'nullVersionFallback', step: 'initialize' },
  );
}

/** @param acceptsNull whether a current version with the id `null` counts as unversioned */
async function isUnversioned(
  s3: S3Client,
  object: GetObjectCommandInput,
  acceptsNull: boolean,
): Promise<boolean> {
  try {
    const { VersionId } = await s3.send(new HeadObjectCommand(object));
    return VersionId === undefined || (acceptsNull && VersionId === 'null');
  } catch (error) {
    return error instanceof NotFound && error.$response?.headers['x-amz-delete-marker'] !== 'true';
  }
}
