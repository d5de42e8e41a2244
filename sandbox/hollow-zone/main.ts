/** The process that runs the zone of a light sandbox, with the zone's Temporal worker. Its argument is the sandbox's home. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { S3Client } from '@aws-sdk/client-s3';
import { NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { createFencingTokenReader, createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { createZoneActivities } from '../../activities/zone.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { lightKubeconfig, readSandboxState } from '../state.ts';
import { recordHollowZone } from './store.ts';
import { HollowZone } from './zone.ts';

const home = process.argv[2] ?? '';
const state = readSandboxState(home);
if (state?.light === undefined)
  throw new Error(`Cannot start a hollow zone: "${home}" is not the home of a light sandbox`);
const { region, awsEndpoint: endpoint, accessKeyId, secretAccessKey, namespace, bucket } = state;

Runtime.install({ shutdownSignals: [] });
const zone = await HollowZone.make({ httpPort: state.light.routerPort });
process.once('SIGTERM', () => void zone.stop().finally(() => process.exit(0)));
await zone.start();
copyFileSync(zone.kubeconfig, lightKubeconfig(home));

const s3 = new S3Client({
  region,
  endpoint,
  credentials: { accessKeyId, secretAccessKey },
  forcePathStyle: true,
});
const { etcd, etcdutl, 'kube-apiserver': path } = await obtainAllTools(['etcd', 'etcdutl', 'kube-apiserver']);
const scratch = { folder: join(home, 'scratch'), etcd, etcdutl };
mkdirSync(scratch.folder, { recursive: true });
const backups = { s3, scratch, apiServer: { path, readKey: async () => undefined } };
const permits = createZoneLockCheckCache(createFencingTokenReader(s3, bucket));
const worker = await Worker.create({
  connection: await NativeConnection.connect({ address: state.temporalAddress }),
  namespace,
  taskQueue: zoneQueue(await recordHollowZone(s3, state)),
  maxHeartbeatThrottleInterval: '2 seconds',
  activities: createZoneActivities(
    { ...zone.access, backups },
    { consistencyWindowMs: 0, pollMs: 500, permits },
  ),
});
console.log('worker ready');
await worker.run();
