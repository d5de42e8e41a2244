/** Finds the object that holds a backup's snapshot, also in a copy of the bucket, whose version ids differ. */
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import { isNotImplemented } from './s3-fallbacks.ts';

export interface SnapshotObject {
  readonly Bucket: string;
  readonly Key: string;
  /** Absent for the current object. */
  readonly VersionId?: string;
}

/**
 * Calls `use` with the recorded version, or else with the current object, as the listing of backups does. The recorded SHA-256
 * identifies a snapshot, so whatever reads the content must compare that.
 *
 * @throws the store's error if there is neither; see `undefinedIfMissing`
 */
export async function withSnapshotObject<T>(
  Bucket: string,
  { key: Key, versionId: VersionId }: Pick<SnapshotRecord, 'key' | 'versionId'>,
  use: (object: SnapshotObject) => Promise<T>,
): Promise<T> {
  if (VersionId === 'null') return use({ Bucket, Key });
  return use({ Bucket, Key, VersionId }).catch((error: unknown) => {
    // S3 answers a version id in another store's format with 400.
    if (!isMissingSnapshot(error) && statusOf(error) !== 400 && !isNotImplemented(error)) throw error;
    return use({ Bucket, Key });
  });
}

const statusOf = (error: unknown): number | undefined =>
  (error as { readonly $metadata?: { readonly httpStatusCode?: number } }).$metadata?.httpStatusCode;

const isMissingSnapshot = (error: unknown): boolean =>
  ['NoSuchKey', 'NoSuchVersion', 'NotFound'].includes((error as Error).name);

export function undefinedIfMissing(error: unknown): undefined {
  if (!isMissingSnapshot(error)) throw error;
  return undefined;
}
