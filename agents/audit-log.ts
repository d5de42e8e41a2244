/** Runs as `zonewright-audit-log.service` on the directors of a hardened zone. It uploads once more when it is stopped. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import { setTimeout as sleep } from 'node:timers/promises';
import { createS3Client } from '../connections/backups/s3-client.ts';
import { auditLogPrefix, auditObjectSuffix, auditObjectTime } from '../domain/store/audit-log.ts';
import { uploadNewAuditEvents } from './audit-log/upload.ts';
import { machineCredentials } from './host/credentials.ts';
import { MachineFiles } from './host/files.ts';
import { readMachineConfig, runUntilStopped } from './host/settings.ts';

const INTERVAL_MS = 30_000;
const REQUEST_TIMEOUT_MS = 60_000;

const { region, bucket, zone, storePrefix } = readMachineConfig();
const credentials = machineCredentials();
const sts = new STSClient({ region, credentials });
const s3 = createS3Client({ region, credentials });
let userId: string | undefined;

async function put(Body: Buffer): Promise<void> {
  const options = { abortSignal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  userId ??= (await sts.send(new GetCallerIdentityCommand({}), options)).UserId;
  const Key =
    auditLogPrefix(zone, storePrefix) + auditObjectTime(new Date()) + auditObjectSuffix(`${userId}`);
  await s3.send(
    new PutObjectCommand({ Bucket: bucket, Key, Body, ContentType: 'application/gzip' }),
    options,
  );
}

const upload = (): Promise<void> =>
  uploadNewAuditEvents(new MachineFiles('/'), put).catch((error: unknown) =>
    console.error(`cannot copy the audit log to the zone store: ${String(error)}`),
  );

await runUntilStopped(async (signal) => {
  while (!signal.aborted) {
    await upload();
    await sleep(INTERVAL_MS, undefined, { signal }).catch(() => undefined);
  }
  await upload();
});
