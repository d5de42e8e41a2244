/** Lists and reads the versions of a backup's objects. A listing without versions would miss what a delete marker hides. */
import {
  GetObjectCommand,
  ListObjectVersionsCommand,
  paginateListObjectsV2,
  type ListObjectVersionsCommandInput,
  type ObjectVersion,
  type S3Client,
  type _Object,
} from '@aws-sdk/client-s3';
import type { StoredVersion } from '../../domain/etcd/catalogue.ts';
import { allPages, collectPages } from '../pagination.ts';
import type { BackupStore } from './catalogue.ts';

const ARCHIVE_CLASSES: readonly unknown[] = ['GLACIER', 'DEEP_ARCHIVE'];

type Listed = Omit<ObjectVersion, 'StorageClass'> & Pick<_Object, 'StorageClass'>;
type Listing = Pick<ListObjectVersionsCommandInput, 'Bucket' | 'Prefix' | 'OptionalObjectAttributes'>;
type Marker = Pick<ListObjectVersionsCommandInput, 'KeyMarker' | 'VersionIdMarker'>;
type Options = { readonly abortSignal?: AbortSignal };

export function versionReaders(
  s3: S3Client,
  Bucket: string,
  options: Options = {},
): Pick<BackupStore, 'listVersions' | 'readVersion'> {
  return {
    async listVersions(Prefix) {
      const versions = await list(s3, { Bucket, Prefix }, options);
      // S3 says only on request which archived objects have been restored, and other stores may not know that request.
      return versions.some(({ isArchived }) => isArchived)
        ? list(s3, { Bucket, Prefix, OptionalObjectAttributes: ['RestoreStatus'] }, options)
        : versions;
    },
    async readVersion({ key: Key, versionId: VersionId }) {
      try {
        const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key, VersionId }), options);
        return await Body?.transformToString();
      } catch (error) {
        if (['AccessDenied', 'NoSuchKey', 'NoSuchVersion'].includes((error as Error).name)) return undefined;
        throw error;
      }
    },
  };
}

async function list(s3: S3Client, listing: Listing, options: Options): Promise<StoredVersion[]> {
  const listed: Listed[] = await listAllVersions(s3, listing, options).catch((error: Error) => {
    // Credentials that only read backups need not have `s3:ListBucketVersions`.
    if (error.name !== 'AccessDenied') throw error;
    return collectPages(paginateListObjectsV2({ client: s3 }, listing, options), (page) => page.Contents);
  });
  return listed.map(
    ({
      Key = '',
      VersionId = 'null',
      LastModified = new Date(),
      ETag,
      Size,
      IsLatest,
      StorageClass,
      RestoreStatus,
    }) => ({
      key: Key,
      versionId: VersionId,
      modifiedAt: LastModified,
      etag: ETag,
      bytes: Size,
      isCurrent: IsLatest !== false,
      isArchived: ARCHIVE_CLASSES.includes(StorageClass) && RestoreStatus?.RestoreExpiryDate === undefined,
    }),
  );
}

const listAllVersions = (s3: S3Client, listing: Listing, options: Options): Promise<Listed[]> =>
  allPages<Listed, Marker>(async (marker) => {
    const page = await s3.send(new ListObjectVersionsCommand({ ...listing, ...marker }), options);
    const { Versions = [], IsTruncated, NextKeyMarker: KeyMarker, NextVersionIdMarker } = page;
    const VersionIdMarker = NextVersionIdMarker || undefined;
    return { items: Versions, next: IsTruncated ? { KeyMarker, VersionIdMarker } : undefined };
  });
