import { HeadObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import pMap from 'p-map';
import { BOUNDED_CONCURRENCY } from '../../../domain/pagination.ts';
import { undefinedIfNotFound } from '../aws/errors.ts';
import type { SweepScope } from '../aws/found.ts';
import { tagsOfMetadata, listObjectVersions } from './objects.ts';
import { isInSweepScope } from '../aws/tags.ts';

export interface OwnedObject {
  readonly key: string;
  readonly versionId: string;
  readonly tags: Readonly<Record<string, string>>;
}

/**
 * Lists the objects that match `isWanted` and whose owner metadata is in `scope`. Checks only the newest version of
 * each key: objects with an owner are written once, while leases and manifests have thousands of versions.
 */
export async function listObjectsInSweepScope(
  s3: S3Client,
  bucket: string,
  prefix: string,
  isWanted: (key: string) => boolean,
  scope: SweepScope,
  signal: AbortSignal,
): Promise<OwnedObject[]> {
  const versions = (await listObjectVersions(s3, bucket, prefix, signal)).filter(({ key }) => isWanted(key));
  // S3 lists the newest version of each key first.
  const newest = new Map(versions.toReversed().map(({ key, versionId }) => [key, versionId]));
  const readOwner = async ([key, versionId]: readonly [string, string]) => {
    const command = new HeadObjectCommand({
      Bucket: bucket,
      Key: key,
      ...(versionId === 'null' ? {} : { VersionId: versionId }),
    });
    const head = await undefinedIfNotFound(s3.send(command, { abortSignal: signal }));
    return { key, versionId, tags: tagsOfMetadata(head?.Metadata) };
  };
  return (await pMap(newest, readOwner, BOUNDED_CONCURRENCY)).filter(({ tags }) =>
    isInSweepScope(scope, tags),
  );
}
