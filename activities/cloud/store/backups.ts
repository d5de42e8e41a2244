import { ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../../domain/errors.ts';
import { readBackups, type BackupStore } from '../../../connections/backups/catalogue.ts';
import type { Backup } from '../../../domain/etcd/catalogue.ts';
import { isLostWriteRace } from '../../../domain/store/conditional-writes.ts';
import { etagWriteCondition, putObject, readObject } from './objects.ts';
import { allPages } from '../../../connections/pagination.ts';
import { versionReaders } from '../../../connections/backups/versions.ts';

/** Implements `BackupStore` on an S3 bucket. */
export const s3BackupStore = (s3: S3Client, bucket: string, signal: AbortSignal): BackupStore => {
  return {
    ...versionReaders(s3, bucket, { abortSignal: signal }),
    list: (Prefix) =>
      allPages(async (ContinuationToken) => {
        const command = new ListObjectsV2Command({ Bucket: bucket, Prefix, ContinuationToken });
        const page = await s3.send(command, { abortSignal: signal });
        const items = (page.Contents ?? []).map(({ Key = '', LastModified = new Date() }) => ({
          key: Key,
          modifiedAt: LastModified,
        }));
        return { items, next: page.NextContinuationToken };
      }),
    read: (key) => readObject(s3, { bucket, key }, signal),
    write: async (key, text, seen) => {
      try {
        await putObject(s3, { bucket, key }, text, etagWriteCondition(seen), { signal });
        return true;
      } catch (error) {
        if (isLostWriteRace(error)) return false;
        throw error;
      }
    },
  };
};

export interface ZoneBackupsRef {
  readonly bucket: string;
  readonly zone: string;
}

export interface BackupName extends ZoneBackupsRef {
  readonly backup: string;
}

/** Reads one backup's records. `seen` holds the highest etcd revision in any backup of the zone, if there is one. */
export async function describeBackup(
  s3: S3Client,
  { bucket, zone, backup }: BackupName,
  signal: AbortSignal,
): Promise<Backup & { readonly seen: readonly string[] }> {
  const all = await readBackups(s3BackupStore(s3, bucket, signal), zone, Date.now());
  const found = all.find((one) => one.backup === backup);
  const seen = all.flatMap(({ snapshot }) => snapshot?.lastRevision ?? []);
  if (found) return { ...found, seen: seen.toSorted((a, b) => Number(a) - Number(b)).slice(-1) };
  throw new ZonewrightError('InvalidInput', `Cannot find backup "${backup}" of zone "${zone}"`);
}
