/** Saves a backup as a plain snapshot. It needs only the bucket, because the cluster and Temporal may both be gone. */
import { existsSync } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import type { S3Client } from '@aws-sdk/client-s3';
import { withAws } from '../../connections/aws.ts';
import { downloadBackup, type SnapshotDownload } from '../../connections/backups/download.ts';
import { ClientError } from '../../connections/errors.ts';
import type { StoreOptions } from '../../domain/attached-cluster.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { BackupState } from '../../domain/etcd/catalogue.ts';
import { findZoneOfBackups, chooseBackupToRead } from '../../planning/etcd/backups.ts';
import { readAttachment } from '../../connections/attachments.ts';
import { contextOfStoreOptions } from '../../connections/store-options.ts';
import { progressBar } from '../../domain/transfers.ts';
import { draftOf } from '../../connections/atomic-write.ts';

export interface DownloadOptions extends StoreOptions {
  readonly keyFile?: string | undefined;
}

interface DownloadRequest extends DownloadOptions {
  readonly name: string;
  readonly selector: string;
  readonly file: string;
  readonly progress: (line: string) => void;
}

export interface DownloadedBackup {
  readonly zone: string;
  readonly backup: string;
  readonly state: BackupState;
  readonly file: string;
  /** The size of the file. */
  readonly bytes: number;
  /** The version of the etcd that the snapshot was taken from. */
  readonly etcdVersion: string;
  /** Warnings about backups that may suit the user better than `latest`. */
  readonly warnings: readonly string[];
}

/** @throws {ClientError} if the file exists, or the backup does not */
export async function downloadBackupToFile(request: DownloadRequest): Promise<DownloadedBackup> {
  const { name, selector, file } = request;
  if (existsSync(file))
    throw new ClientError('usage', `Cannot write "${file}": it already exists`, {
      expectation: 'the path of a new file',
    });
  const context = await contextOfStoreOptions(request);
  const zone = await findZoneOfBackups(name, context);
  const keyFile = request.keyFile ?? readAttachment(context.name, zone)?.snapshotKeyFile;
  const { backup: found, warnings } = await chooseBackupToRead(context, zone, selector, { keyFile });
  const { backup, state, snapshot: record } = found;
  if (record === undefined)
    throw new ClientError('refused', `Cannot download backup "${backup}": it is ${state}`, {
      expectation: 'a backup with a snapshot',
    });
  await withAws(context, ({ s3 }) =>
    downloadAtomically(s3, {
      bucket: context.store.bucket,
      record,
      file,
      keyFile,
      onBytes: progressBar('downloading', request.progress),
    }),
  );
  return {
    zone,
    backup,
    state,
    file,
    bytes: (await stat(file)).size,
    etcdVersion: record.source.version,
    warnings,
  };
}

/** The file gets its name only after it has been verified. */
async function downloadAtomically(s3: S3Client, { file, ...download }: SnapshotDownload): Promise<void> {
  using draft = draftOf(file);
  await writeFile(draft.path, '', { flag: 'wx', mode: 0o600 }).catch((cause: unknown) => {
    throw new ClientError('usage', `Cannot write "${file}"`, { cause });
  });
  const interrupted = new AbortController();
  const stop = (): void => interrupted.abort();
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    await downloadBackup(s3, { ...download, file: draft.path }, interrupted.signal);
    draft.commit();
  } catch (error) {
    throw interrupted.signal.aborted
      ? new ZonewrightError('Aborted', `The download of "${file}" was interrupted`)
      : error;
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
}
