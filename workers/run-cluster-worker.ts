/** The Temporal worker of an attached cluster: `zonewright worker --cluster NAME`. It takes the place of a zone's border. */
import { S3Client } from '@aws-sdk/client-s3';
import { NativeConnection, Worker } from '@temporalio/worker';
import { parseArgs } from 'node:util';
import { createAttachedClusterActivities, type AttachedClusterSettings } from '../activities/attached.ts';
import { withMutationCheck } from '../activities/cloud/aws/mutation-check.ts';
import { LONGEST_REQUEST_MS } from '../activities/cloud/fences.ts';
import { attachmentNames, readAttachment } from '../connections/attachments.ts';
import { awsClientConfig } from '../connections/aws.ts';
import { withS3Fallbacks } from '../connections/backups/s3-fallbacks.ts';
import { loadContext, type ZonewrightContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { loadPayloadCodec } from '../connections/payloads/keys.ts';
import { awsConnectionOf, withReloadedCredentials } from '../connections/roles.ts';
import { temporalConnectionOptions, temporalUnreachableError } from '../connections/temporal.ts';
import { zoneQueue } from '../domain/queues.ts';
import { createProgressEstimator, obtainAllTools, obtainToolByName } from '../toolchain/index.ts';
import { planStepLoggingInterceptor, writeLog } from './log.ts';
import { apiServerVersionFor } from './open-snapshot.ts';
import { payloadEncryptionOptions } from './payload-encryption.ts';
import { installTemporalRuntime } from './runtime.ts';

/** @param args `--cluster NAME [--metrics ADDRESS:PORT]` */
export async function run(args: readonly string[]): Promise<void> {
  const options = { cluster: { type: 'string', default: '' }, metrics: { type: 'string' } } as const;
  const { cluster, metrics } = parseArgs({ args: [...args], options }).values;
  const context = loadContext();
  const settings = await settingsOf(context, cluster);
  installTemporalRuntime(metrics);
  const connection = await NativeConnection.connect(temporalConnectionOptions(context)).catch(
    (error: unknown) => Promise.reject(temporalUnreachableError(context, error)),
  );
  const worker = await Worker.create({
    connection,
    namespace: context.temporal.namespace,
    taskQueue: zoneQueue(cluster),
    shutdownGraceTime: '10 seconds',
    maxHeartbeatThrottleInterval: '2 seconds',
    activities: createAttachedClusterActivities(settings),
    ...payloadEncryptionOptions(await loadPayloadCodec(context, 'aws')),
    interceptors: { activity: [planStepLoggingInterceptor] },
  });
  writeLog({ level: 'INFO', message: 'worker ready', queue: zoneQueue(cluster) });
  await worker.run();
  await connection.close();
}

async function settingsOf(context: ZonewrightContext, name: string): Promise<AttachedClusterSettings> {
  if (!attachmentNames(context.name).includes(name))
    throw new ClientError(
      'usage',
      `Cannot serve cluster "${name}": this user has not attached it on this machine`,
      { expectation: `"zonewright etcd attach ${name}" first` },
    );
  const onProgress = createProgressEstimator((message) => writeLog({ level: 'INFO', message }));
  const config = awsClientConfig(context, 'aws');
  const s3 = new S3Client({
    ...withReloadedCredentials(awsConnectionOf(context, 'aws')),
    requestHandler: { ...config.requestHandler, requestTimeout: LONGEST_REQUEST_MS },
    maxAttempts: 1,
    forcePathStyle: context.aws.endpoint !== undefined,
  });
  return {
    name,
    s3: withMutationCheck(withS3Fallbacks(s3)),
    bucket: context.store.bucket,
    tools: await obtainAllTools(['etcd', 'etcdutl'], { onProgress }),
    readAttachment: () => readAttachment(context.name, name),
    obtainApiServer: (version) =>
      obtainToolByName('kube-apiserver', { onProgress, kubernetes: apiServerVersionFor(version) }),
  };
}
