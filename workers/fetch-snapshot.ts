/** Downloads the snapshot for `etcd open`: an S3 object, or a backup from the zone store. */
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { S3Client } from '@aws-sdk/client-s3';
import { readRecoverySet, type BackupFolderLocation } from '../activities/cloud/store/recovery-sets.ts';
import { SnapshotRejected } from '../activities/etcd/scratch.ts';
import { openKeyset, sealedKeySchema } from '../activities/pki/authority-store.ts';
import { encryptionConfigurationFor } from '../activities/pki/secrets-encryption.ts';
import { awsClientConfig, withAws, type AwsClients } from '../connections/aws.ts';
import { downloadBackup } from '../connections/backups/download.ts';
import { currentContextName, loadContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { encryptionKeyOfRecoverySet } from '../domain/backups/recovery-set.ts';
import { isProven } from '../domain/etcd/catalogue.ts';
import type { SnapshotRequest, SnapshotRun } from '../domain/objects/opened-snapshot.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';
import { findZoneOfBackups, chooseBackupToRead } from '../planning/etcd/backups.ts';
import { formatMegabytes } from '../planning/text/table.ts';
import { requireDiskSpace } from '../activities/etcd/disk-space.ts';
import { contextOfStoreOptions } from '../connections/store-options.ts';
import { readAttachment } from '../connections/attachments.ts';
import { plainSnapshotBytes } from '../domain/etcd/backup.ts';
import { progressBar } from '../domain/transfers.ts';
import { downloadObject } from '../connections/s3-transfers.ts';
import { createS3Client } from '../connections/backups/s3-client.ts';

export interface LocalSnapshot {
  readonly path: string;
  /** The keys that came with a zone's backup. */
  readonly encryptionConfiguration?: string | undefined;
}

export const fetchSnapshot = (
  request: SnapshotRequest,
  workDir: string,
  run: SnapshotRun,
): Promise<LocalSnapshot> =>
  request.zone === undefined
    ? fetchObject(request, workDir, run)
    : fetchBackup(request.zone, request, workDir, run);

async function fetchObject(
  request: SnapshotRequest,
  workDir: string,
  { signal, report }: SnapshotRun,
): Promise<LocalSnapshot> {
  const { snapshot } = request;
  const [, Bucket, Key] = /^s3:\/\/([^/]+)\/(.*[^/])$/.exec(snapshot) ?? [];
  if (Key === undefined) throw new SnapshotRejected('expected s3://BUCKET/KEY');
  const s3 = connectS3(request);
  try {
    const onBytes = progressBar('downloading', report);
    const { Body, ContentLength = 0 } = await downloadObject(s3, { Bucket, Key }, { signal, onBytes });
    await requireDiskSpace(workDir, 2 * ContentLength);
    report(`downloading ${formatMegabytes(ContentLength)}`);
    const path = join(workDir, 'download');
    await pipeline(Body, createWriteStream(path, { mode: 0o600 }), { signal });
    return { path };
  } catch (cause) {
    const kind = (cause as Error).name.startsWith('NoSuch') ? 'usage' : 'failed';
    throw new ClientError(kind, `Cannot download "${snapshot}": ${reasonOf(cause)}`, { cause });
  } finally {
    s3.destroy();
  }
}

function connectS3({ storeEndpoint: endpoint, storeRegion, storeCacert: caFile }: SnapshotRequest): S3Client {
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw new SnapshotRejected(`--store-endpoint is "${endpoint}", expected an http:// or https:// URL`);
  const { env } = process;
  const region = storeRegion ?? (env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1');
  // The context's credentials are not meant for another server.
  const usesContext = (endpoint ?? storeRegion ?? caFile) === undefined && currentContextName() !== undefined;
  const config = awsClientConfig(
    usesContext
      ? loadContext()
      : { aws: { region, ...(endpoint && { endpoint }), ...(caFile && { caFile }) } },
  );
  return createS3Client({ ...config, followRegionRedirects: true });
}

async function fetchBackup(
  name: string,
  request: SnapshotRequest,
  workDir: string,
  { signal, report }: SnapshotRun,
): Promise<LocalSnapshot> {
  const context = await contextOfStoreOptions(request);
  const { bucket } = context.store;
  const zone = await findZoneOfBackups(name, context);
  const chosen = await chooseBackupToRead(context, zone, request.snapshot, {
    orElse: isProven,
    keyFile: request.keyFile,
  });
  for (const warning of chosen.warnings) report(`warning: ${warning}`);
  const { backup, folder, state, snapshot: record } = chosen.backup;
  const keyFile = request.keyFile ?? readAttachment(context.name, zone)?.snapshotKeyFile;
  if (record === undefined) throw new SnapshotRejected(`the backup is ${state}, and has no snapshot`);
  await requireDiskSpace(workDir, 2 * plainSnapshotBytes(record));
  report(`downloading ${backup} (${formatMegabytes(record.bytes)}, ${state})`);
  const path = join(workDir, 'download');
  return withAws(context, async (aws) => {
    await downloadBackup(
      aws.s3,
      { bucket, record, file: path, keyFile, onBytes: progressBar('downloading', report) },
      signal,
    );
    if (request.encryptionConfig !== undefined) return { path };
    try {
      return { path, encryptionConfiguration: await readZoneKeys(aws, { bucket, folder }, signal) };
    } catch (error) {
      signal.throwIfAborted();
      report(`warning: cannot open the backup's key for Secrets: ${reasonOf(error)}`);
      return { path };
    }
  });
}

async function readZoneKeys(
  aws: AwsClients,
  location: BackupFolderLocation,
  signal: AbortSignal,
): Promise<string | undefined> {
  const set = await readRecoverySet(aws.s3, location, signal);
  const document = set && encryptionKeyOfRecoverySet(set);
  if (document?.sealed === undefined) return undefined;
  const keyset = parseStoredJsonText(sealedKeySchema, document.text, `"${document.key}"`);
  const opened = await openKeyset(aws.kms, keyset, document.sealed.place, signal);
  return encryptionConfigurationFor(...opened.map(({ keyPem }) => keyPem));
}
