/** Saves a backup as a plain snapshot. It needs only the bucket, because the cluster and Temporal may both be gone. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rename, stat, writeFile } from 'node:fs/promises';
import { S3Client } from '@aws-sdk/client-s3';
import { awsClientConfig, withAws } from '../../connections/aws.ts';
import { downloadBackup, type SnapshotDownload } from '../../connections/backups/download.ts';
import { withS3Fallbacks } from '../../connections/backups/s3-fallbacks.ts';
import { loadContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { BackupState } from '../../domain/etcd/catalogue.ts';
import { chooseBackup, findZoneOfBackups, listBackups } from '../../planning/etcd/backups.ts';
import { readAttachment } from '../../connections/attachments.ts';

export interface DownloadOptions {
  readonly keyFile?: string | undefined;
  readonly store?: string;
  readonly storeEndpoint?: string;
}

interface DownloadRequest extends DownloadOptions {
  readonly name: string;
  readonly selector: string;
  readonly file: string;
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
}

/** @throws {ClientError} if the file exists, or the backup does not */
export async function downloadBackupToFile(request: DownloadRequest): Promise<DownloadedBackup> {
  const { name, file, store, storeEndpoint } = request;
  if (existsSync(file))
    throw new ClientError('usage', `Cannot write "${file}": it already exists`, {
      expectation: 'the path of a new file',
    });
  if (store !== undefined) return saveWithoutContext(store, request);
  if (storeEndpoint !== undefined)
    throw new ClientError('usage', 'Cannot use --store-endpoint without --store');
  const context = loadContext();
  const zone = isAttachedClusterName(name) ? name : await findZoneOfBackups(name, context);
  const keyFile = request.keyFile ?? readAttachment(context.name, zone)?.snapshotKeyFile;
  return withAws(context, ({ s3 }) => save(s3, context.store.bucket, { ...request, name: zone, keyFile }));
}

async function saveWithoutContext(store: string, request: DownloadRequest): Promise<DownloadedBackup> {
  const { storeEndpoint: endpoint } = request;
  const bucket = /^s3:\/\/([^/]+)\/?$/.exec(store)?.[1];
  if (bucket === undefined)
    throw new ClientError('usage', `Cannot use --store "${store}"`, { expectation: 's3://BUCKET' });
  if (endpoint !== undefined && !/^https?:\/\/./.test(endpoint))
    throw new ClientError('usage', `Cannot use --store-endpoint "${endpoint}"`, {
      expectation: 'a URL that begins with http:// or https://',
    });
  const region = process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION'] || 'us-east-1';
  const config = awsClientConfig({ aws: { region, ...(endpoint && { endpoint }) } });
  const s3 = withS3Fallbacks(
    new S3Client({ ...config, forcePathStyle: endpoint !== undefined, followRegionRedirects: true }),
  );
  try {
    return await save(s3, bucket, request);
  } catch (cause) {
    if (cause instanceof ClientError || cause instanceof ZonewrightError) throw cause;
    throw new ClientError('usage', `Cannot read "${store}" in region "${region}"`, { cause });
  } finally {
    s3.destroy();
  }
}

async function save(
  s3: S3Client,
  bucket: string,
  { name: zone, selector, file, keyFile }: DownloadRequest,
): Promise<DownloadedBackup> {
  const {
    backup,
    state,
    snapshot: record,
  } = chooseBackup(await listBackups({ s3 }, bucket, zone), selector, zone, {
    isFit: (one) => one.state === 'proven',
    what: 'proven backup',
  });
  if (record === undefined)
    throw new ClientError('refused', `Cannot download backup "${backup}": it is ${state}`, {
      expectation: 'a backup with a snapshot',
    });
  await downloadAtomically(s3, { bucket, record, file, keyFile });
  return { zone, backup, state, file, bytes: (await stat(file)).size, etcdVersion: record.source.version };
}

/** The file gets its name only after it has been verified. */
async function downloadAtomically(s3: S3Client, { file, ...download }: SnapshotDownload): Promise<void> {
  const partial = `${file}.${randomBytes(4).toString('hex')}.part`;
  await writeFile(partial, '', { flag: 'wx', mode: 0o600 }).catch((cause: unknown) => {
    throw new ClientError('usage', `Cannot write "${file}"`, { cause });
  });
  const interrupted = new AbortController();
  const stop = (): void => interrupted.abort();
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    await downloadBackup(s3, { ...download, file: partial }, interrupted.signal);
    await rename(partial, file);
  } catch (error) {
    throw interrupted.signal.aborted
      ? new ZonewrightError('Aborted', `The download of "${file}" was interrupted`)
      : error;
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
}
