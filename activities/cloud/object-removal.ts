import { DeleteObjectsCommand, S3ServiceException, type S3Client } from '@aws-sdk/client-s3';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { versionsBelow } from './objects.ts';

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
