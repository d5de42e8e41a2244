/**
 * A zone's Temporal worker. It runs on each border and hosts the activities that connect to the zone's machines. It is
 * configured by `machine.json` and the certificates installed at join, and accepts no connection from outside.
 */
import { NativeConnection, Runtime, Worker, type WorkerOptions } from '@temporalio/worker';
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { withMutationCheck } from '../activities/cloud/aws/mutation-check.ts';
import { createEtcdQuotaGaugeSetter } from '../activities/cloud/aws/request-metrics.ts';
import {
  createFencingTokenReader,
  LONGEST_REQUEST_MS,
  createZoneLockCheckCache,
} from '../activities/cloud/fences.ts';
import { enforceServiceEtcdQuotas } from '../activities/service/coordination-quota.ts';
import { syncServiceHostListsToEtcd } from '../activities/service/host-groups.ts';
import { createZoneActivities } from '../activities/zone.ts';
import { machineCredentials } from '../agents/host/credentials.ts';
import { openMachineStore } from '../agents/host/store.ts';
import { isMonitored, LOCAL_METRICS_ADDRESSES } from '../domain/machines/monitoring.ts';
import { ZONE_WORKER_SETTINGS } from '../domain/machines/zone-worker.ts';
import {
  MACHINE_CONFIG_PATH,
  parseMachineConfig,
  readAgentSettings,
  hasAgentSettings,
} from '../domain/machine-config.ts';
import { authorityProfile, type AuthorityId } from '../domain/pki/authorities.ts';
import { BACKUP_KEY_SEALED_FOR } from '../domain/backups/recovery-set.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { RESOURCE_SECRETS_ID } from '../domain/zone/kubernetes/resource-secrets.ts';
import { backupKeyReader, deliveryReader } from './backup-keys.ts';
import { MetricGateSecrets } from './gate-secrets.ts';
import type { AnyActivities } from './host.ts';
import { runEtcdQuotaEnforcementLoop } from './keep-limited.ts';
import { writeLog, planStepLoggingInterceptor } from './log.ts';
import { installTemporalRuntime } from './runtime.ts';
import { serveScrapeTargets } from './zone-targets.ts';
import { keepStoppingAbandonedSurgePods } from '../activities/service/stop-surge-pods.ts';
import { INGRESS_SETTINGS } from '../domain/machines/ingress.ts';
import { createS3Client } from '../connections/backups/s3-client.ts';

const PKI = '/etc/zonewright/pki';
const pair = (name: string) => ({ certFile: `${PKI}/${name}.crt`, keyFile: `${PKI}/${name}.key` });

const config = parseMachineConfig(readFileSync(MACHINE_CONFIG_PATH, 'utf8'));
const { cluster, domain } = config;
const caFile = (id: AuthorityId): string => authorityProfile(id, domain).path;
const workSource = readAgentSettings(config, ZONE_WORKER_SETTINGS);

/** S3 client with the border's IAM role, which can only read the fencing token and access its own zone's backups. */
const s3 = withMutationCheck(
  createS3Client({
    region: config.region,
    credentials: machineCredentials(),
    maxAttempts: 1,
    requestHandler: {
      requestTimeout: LONGEST_REQUEST_MS,
      connectionTimeout: 5_000,
      throwOnRequestTimeout: true,
    },
  }),
);
const scratch = {
  folder: process.env['CACHE_DIRECTORY'] ?? '/var/cache/zonewright-worker',
  etcd: '/usr/local/bin/etcd',
  etcdutl: '/usr/local/bin/etcdutl',
};
const apiServer = {
  path: '/usr/local/bin/kube-apiserver',
  readKey: backupKeyReader(() => openMachineStore(config), pair(BACKUP_KEY_SEALED_FOR).keyFile),
};
const gateSecrets = new MetricGateSecrets(() => openMachineStore(config));
const resourceSecrets = new MetricGateSecrets(() => openMachineStore(config), RESOURCE_SECRETS_ID);
const access = {
  kubernetes: { server: cluster.apiEndpoint, caFile: caFile('kubernetes'), ...pair('operator') },
  etcd: { endpoints: cluster.etcd.endpoints, caFile: caFile('etcd'), ...pair('etcd-client') },
  discovery: {
    endpoints: cluster.discovery.endpoints,
    caFile: caFile('discovery'),
    ...pair('discovery-operator'),
  },
  backups: { s3, scratch, apiServer },
  ingress: hasAgentSettings(config, INGRESS_SETTINGS)
    ? readAgentSettings(config, INGRESS_SETTINGS)
    : undefined,
  resolveName: (name: string) => new Resolver({ timeout: 2_000, tries: 1 }).resolve4(name),
  gateSecret: (name: string) => gateSecrets.read(name),
  readDelivered: deliveryReader(() => openMachineStore(config), pair(BACKUP_KEY_SEALED_FOR).keyFile),
  resourceSecrets: (digest: string) => resourceSecrets.read(digest),
};
const settings = {
  consistencyWindowMs: 0,
  pollMs: 1_000,
  permits: createZoneLockCheckCache(createFencingTokenReader(s3, config.bucket)),
};

export interface ZoneWorkerOptions {
  /** Wraps the activities before they are registered. Tests use it to run each activity twice. */
  readonly wrap?: (activities: AnyActivities) => AnyActivities;
  /** Overrides of the worker options. Tests use them to detect dead workers sooner. */
  readonly options?: Partial<WorkerOptions>;
}

/** Runs the worker until the process is signalled to stop. */
export async function runZoneWorker({ wrap, options }: ZoneWorkerOptions = {}): Promise<void> {
  const { temporalAddress: address, namespace, taskQueue, authority } = workSource;
  const { certFile, keyFile } = pair('operator');
  installTemporalRuntime(isMonitored(config) ? LOCAL_METRICS_ADDRESSES.worker : undefined);
  const connection = await NativeConnection.connect({
    address,
    tls: {
      ...(authority === undefined ? {} : { serverRootCACertificate: Buffer.from(authority) }),
      clientCertPair: { crt: readFileSync(certFile), key: readFileSync(keyFile) },
    },
  });
  if (isMonitored(config)) serveScrapeTargets(access, config.zone, LOCAL_METRICS_ADDRESSES.targets);
  const activities = createZoneActivities(access, settings);
  const worker = await Worker.create({
    connection,
    namespace,
    taskQueue,
    shutdownGraceTime: '10 seconds',
    // Heartbeats carry a backup's progress, which clients should see promptly.
    maxHeartbeatThrottleInterval: '2 seconds',
    ...options,
    activities: wrap ? wrap(activities) : activities,
    interceptors: { activity: [planStepLoggingInterceptor] },
  });
  writeLog({ level: 'INFO', message: 'worker ready', queue: taskQueue });
  const ended = new AbortController();
  void runEtcdQuotaEnforcementLoop(
    () => enforceServiceEtcdQuotas(access.discovery),
    isMonitored(config) ? createEtcdQuotaGaugeSetter(Runtime.instance().metricMeter) : undefined,
    ended.signal,
  );
  void syncServiceHostListsToEtcd(access, ended.signal, (error) =>
    writeLog({
      level: 'WARN',
      message: "cannot update the services' host lists in the discovery etcd",
      error: reasonOf(error),
    }),
  );
  void keepStoppingAbandonedSurgePods(access, ended.signal, (error) =>
    writeLog({ level: 'WARN', message: 'cannot stop abandoned surge pods', error: reasonOf(error) }),
  );
  process.once('SIGTERM', () => exitOnceStopped(worker));
  await worker.run();
  ended.abort();
  await connection.close();
}

/**
 * Exits the process as soon as the worker has stopped. This skips the SDK's last call to Temporal, which would delay a
 * border's shutdown by 30 s if Temporal is unreachable.
 */
function exitOnceStopped(worker: Worker): void {
  setInterval(() => worker.getState() === 'STOPPED' && process.exit(), 1_000).unref();
}
