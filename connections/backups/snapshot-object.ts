/** Finds the object that holds a backup's snapshot, also in a copy of the bucket, whose version ids differ. */
import type { S3Client } from '@aws-sdk/client-s3';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { isNotImplemented } from './s3-fallbacks.ts';
import { versionReaders } from './versions.ts';

export interface SnapshotObject {
  readonly Bucket: string;
  readonly Key: string;
  /** Absent for the current object. */
  readonly VersionId?: string;
}

/**
 * Calls `use` with the recorded version, or else the current object, or else the newest version below a delete marker, as the
 * listing of backups does. The recorded SHA-256 identifies a snapshot, so whatever reads the content must compare that.
 *
 * @throws the store's error if there is none; see `undefinedIfMissing`
 */
export async function withSnapshotObject<T>(
  s3: S3Client,
  Bucket: string,
  { key: Key, versionId: VersionId }: Pick<SnapshotRecord, 'key' | 'versionId'>,
  use: (object: SnapshotObject) => Promise<T>,
): Promise<T> {
  const useNewest = (): Promise<T> =>
    use({ Bucket, Key }).catch(async (error: unknown) => {
      if (!isMissingSnapshot(error)) throw error;
      const versions = await versionReaders(s3, Bucket).listVersions(Key).catch(noneIfDenied);
      const hidden = versions.find(({ key }) => key === Key);
      if (hidden === undefined) throw error;
      return use({ Bucket, Key, VersionId: hidden.versionId });
    });
  if (VersionId === 'null') return useNewest();
  return use({ Bucket, Key, VersionId }).catch((error: unknown) => {
    // S3 answers a version id in another store's format with 400.
    if (!isMissingSnapshot(error) && statusOf(error) !== 400 && !isNotImplemented(error)) throw error;
    return useNewest();
  });
}

/** A border may read backups, but not list them. */
function noneIfDenied(error: Error): never[] {
  if (error.name !== 'AccessDenied') throw error;
  return [];
}

const statusOf = (error: unknown): number | undefined =>
  (error as { readonly $metadata?: { readonly httpStatusCode?: number } }).$metadata?.httpStatusCode;

const isMissingSnapshot = (error: unknown): boolean =>
  ['NoSuchKey', 'NoSuchVersion', 'NotFound'].includes((error as Error).name);

export function undefinedIfMissing(error: unknown): undefined {
  if (!isMissingSnapshot(error)) throw error;
  return undefined;
}
