/** The Temporal workers of the clusters that are attached on this machine. Each takes the place of a zone's border. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker, type NativeConnection } from '@temporalio/worker';
import type { AttachedClusterSettings } from '../activities/attached.ts';
import { withMutationCheck } from '../activities/cloud/aws/mutation-check.ts';
import { LONGEST_REQUEST_MS } from '../activities/cloud/fences.ts';
import { attachmentNames, readAttachment, writeAttachment } from '../connections/attachments.ts';
import { awsClientConfig } from '../connections/aws.ts';
import { createS3Client } from '../connections/backups/s3-client.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { loadPayloadCodec } from '../connections/payloads/keys.ts';
import { awsConnectionOf, withReloadedCredentials } from '../connections/roles.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { zoneQueue } from '../domain/queues.ts';
import { createProgressEstimator, obtainAllTools, obtainToolByName } from '../toolchain/index.ts';
import { planStepLoggingInterceptor, writeLog } from './log.ts';
import { payloadEncryptionOptions } from './payload-encryption.ts';

const POLL_MS = 1_000;

export async function createClusterWorker(
  context: ZonewrightContext,
  connection: NativeConnection,
  name: string,
): Promise<Worker> {
  // Loaded only here, so that a control plane without attached clusters needs no etcd client.
  const { createAttachedClusterActivities } = await import('../activities/attached.ts');
  const worker = await Worker.create({
    connection,
    namespace: context.temporal.namespace,
    taskQueue: zoneQueue(name),
    shutdownGraceTime: '10 seconds',
    maxHeartbeatThrottleInterval: '2 seconds',
    activities: createAttachedClusterActivities(settingsOf(context, name)),
    ...payloadEncryptionOptions(await loadPayloadCodec(context, 'aws')),
    interceptors: { activity: [planStepLoggingInterceptor] },
  });
  writeLog({ level: 'INFO', message: 'worker ready', queue: zoneQueue(name) });
  return worker;
}

/** Does nothing if the worker is already stopping, as it is after SIGTERM. */
export function stopWorker(worker: Worker): void {
  if (worker.getState() === 'RUNNING') worker.shutdown();
}

/** Runs a worker for each attached cluster until `signal` aborts, and follows `etcd attach` and `etcd detach`. */
export async function runClusterWorkers(
  context: ZonewrightContext,
  connection: NativeConnection,
  signal: AbortSignal,
): Promise<void> {
  const workers = new Map<string, { readonly worker: Worker; readonly ended: Promise<unknown> }>();
  const warn = (error: unknown): void =>
    writeLog({ level: 'WARN', message: 'cannot serve an attached cluster', error: reasonOf(error) });
  const update = async (): Promise<void> => {
    const names = attachmentNames(context.name);
    for (const [name, { worker }] of workers) if (!names.includes(name)) stopWorker(worker);
    for (const name of names.filter((one) => !workers.has(one))) {
      const worker = await createClusterWorker(context, connection, name);
      workers.set(name, {
        worker,
        ended: worker
          .run()
          .catch(warn)
          .finally(() => workers.delete(name)),
      });
    }
  };
  do await update().catch(warn);
  while (await sleep(POLL_MS, true, { signal }).catch(() => false));
  for (const { worker } of workers.values()) stopWorker(worker);
  await Promise.all([...workers.values()].map(({ ended }) => ended));
}

function settingsOf(context: ZonewrightContext, name: string): AttachedClusterSettings {
  const onProgress = createProgressEstimator((message) => writeLog({ level: 'INFO', message }));
  const config = awsClientConfig(context, 'aws');
  const s3 = createS3Client({
    ...withReloadedCredentials(awsConnectionOf(context, 'aws')),
    requestHandler: { ...config.requestHandler, requestTimeout: LONGEST_REQUEST_MS },
    maxAttempts: 1,
  });
  return {
    name,
    s3: withMutationCheck(s3),
    bucket: context.store.bucket,
    obtainTools: () => obtainAllTools(['etcd', 'etcdutl'], { onProgress }),
    readAttachment: () => readAttachment(context.name, name),
    rememberMembers: (members) => rememberMembers(context, name, members),
    obtainApiServer: async (version) => {
      const { apiServerVersionFor } = await import('./open-snapshot.ts');
      return obtainToolByName('kube-apiserver', { onProgress, kubernetes: apiServerVersionFor(version) });
    },
  };
}

function rememberMembers(context: ZonewrightContext, name: string, members: readonly string[]): void {
  try {
    const attachment = readAttachment(context.name, name);
    if (attachment !== undefined)
      writeAttachment(context.name, name, { ...attachment, members: [...members] });
  } catch (error) {
    // The settings of a CronJob are read-only.
    writeLog({
      level: 'INFO',
      message: "cannot save the endpoints of etcd's members",
      error: reasonOf(error),
    });
  }
}
