/** Downloads the snapshot for `etcd open`: an S3 object, or a backup from the zone store. */
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { readRecoverySet, type BackupFolderLocation } from '../activities/cloud/store/recovery-sets.ts';
import { requireDiskSpace, SnapshotRejected } from '../activities/etcd/scratch.ts';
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
import { chooseBackup, findZoneOfBackups, listZoneBackups } from '../planning/etcd/backups.ts';
import { formatMegabytes } from '../planning/text/table.ts';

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
  { snapshot, storeEndpoint }: SnapshotRequest,
  workDir: string,
  { signal, report }: SnapshotRun,
): Promise<LocalSnapshot> {
  const [, Bucket, Key] = /^s3:\/\/([^/]+)\/(.*[^/])$/.exec(snapshot) ?? [];
  if (Key === undefined) throw new SnapshotRejected('expected s3://BUCKET/KEY');
  const s3 = connectS3(storeEndpoint);
  try {
    const { Body, ContentLength = 0 } = await s3.send(new GetObjectCommand({ Bucket, Key }), {
      abortSignal: signal,
    });
    await requireDiskSpace(workDir, 2 * ContentLength);
    report(`downloading ${formatMegabytes(ContentLength)}`);
    const path = join(workDir, 'download');
    await pipeline(Body as Readable, createWriteStream(path, { mode: 0o600 }), { signal });
    return { path };
  } catch (cause) {
    const kind = (cause as Error).name.startsWith('NoSuch') ? 'usage' : 'failed';
    throw new ClientError(kind, `Cannot download "${snapshot}": ${reasonOf(cause)}`, { cause });
  } finally {
    s3.destroy();
  }
}

function connectS3(endpoint: string | undefined): S3Client {
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw new SnapshotRejected(`--store-endpoint is "${endpoint}", expected an http:// or https:// URL`);
  const { env } = process;
  const region = env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1';
  // The context's credentials are not meant for another server.
  const usesContext = endpoint === undefined && currentContextName() !== undefined;
  const config = awsClientConfig(
    usesContext ? loadContext() : { aws: { region, ...(endpoint && { endpoint }) } },
  );
  const forcePathStyle = Boolean(config.endpoint ?? env['AWS_ENDPOINT_URL_S3'] ?? env['AWS_ENDPOINT_URL']);
  return new S3Client({ ...config, forcePathStyle, followRegionRedirects: true });
}

async function fetchBackup(
  name: string,
  request: SnapshotRequest,
  workDir: string,
  { signal, report }: SnapshotRun,
): Promise<LocalSnapshot> {
  const context = loadContext();
  const { bucket } = context.store;
  const zone = await findZoneOfBackups(name, context);
  const backups = await listZoneBackups(context, zone);
  const {
    backup,
    folder,
    state,
    snapshot: record,
  } = chooseBackup(backups, request.snapshot, zone, { isFit: isProven, what: 'proven backup' });
  if (record === undefined) throw new SnapshotRejected(`the backup is ${state}, and has no snapshot`);
  await requireDiskSpace(workDir, 2 * record.bytes);
  report(`downloading ${backup} (${formatMegabytes(record.bytes)}, ${state})`);
  const path = join(workDir, 'download');
  return withAws(context, async (aws) => {
    await downloadBackup(aws.s3, { bucket, record, file: path, keyFile: request.keyFile }, signal);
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
