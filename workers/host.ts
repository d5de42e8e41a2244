import { NativeConnection, Runtime, Worker, type WorkerOptions } from '@temporalio/worker';
import { createActivities, createPkiActivities, createTemporalActivities } from '../activities/index.ts';
import { createAwsClients, type WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { FENCE_CHECK_TTL_MS, LONGEST_REQUEST_MS } from '../activities/cloud/fences.ts';
import {
  createAwsRequestMetricsListener,
  type RequestListener,
} from '../activities/cloud/aws/request-metrics.ts';
import { accessMutations } from '../activities/pki/access-mutations.ts';
import { lockRequestMutations } from '../activities/lock/lock-request-mutations.ts';
import { lockManagerMutations } from '../activities/lock/lock-mutations.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { DnsLookup } from '../connections/dns-lookup.ts';
import type { EncryptionCodec } from '../connections/payloads/codec.ts';
import { loadPayloadCodec } from '../connections/payloads/keys.ts';
import { awsConnectionOf, replicaConnectionOf, withReloadedCredentials } from '../connections/roles.ts';
import {
  temporalConnectionOptions,
  connectTemporal,
  temporalUnreachableError,
} from '../connections/temporal.ts';
import { TASK_QUEUES } from '../domain/queues.ts';
import { MAX_ZONES } from '../domain/zone/layout/addresses.ts';
import { waitForUpgradeRule } from '../planning/runs/upgrade-rule.ts';
import { workflowBundle } from './bundle.ts';
import { causeWatchActivities } from './cause-watch.ts';
import { RestoreDetector } from './database-restores.ts';
import { writeLog, planStepLoggingInterceptor } from './log.ts';
import { workerPlanning } from './planning.ts';
import { startProofStoreLoop } from './proof-store.ts';
import { ScheduleCopies } from './schedule-copies.ts';
import { runStorePruningLoop } from './store-pruning.ts';
import { payloadEncryptionOptions } from './payload-encryption.ts';
import { runOAuthCleanupLoop, runCertificateRenewalLoop, runStandbyListLoop } from './renewals.ts';
import { installTemporalRuntime } from './runtime.ts';
import type { WorkerTracing } from './spans.ts';
import { createWorkerTracing } from './tracing.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  maintainWorkerVersion,
  workflowBundleVersion,
} from './version.ts';
import { workflowWorkerActivities } from './workflow-activities.ts';
import { limitHeapGrowth, MAX_CACHED_WORKFLOWS, WORKFLOW_CODE_TIMEOUT } from './workflow-cache.ts';
import { assertPingUrlsValid, pingMonitor } from '../connections/backup-ping.ts';
import { runClusterWorkers } from './cluster-workers.ts';

/**
 * The task queues that a worker process can serve. To separate privileges, run each in its own process and AWS role.
 */
export const WORKER_TASK_QUEUE_KINDS = ['workflows', 'aws', 'pki', 'keeper'] as const;
export type WorkerTaskQueueKind = (typeof WORKER_TASK_QUEUE_KINDS)[number];

/** Settings of a worker, from its environment. */
export const workerSettings = {
  /** How long to allow for a resource to appear after an AWS request whose outcome is unknown. */
  consistencyWindowMs: Number(process.env['ZONEWRIGHT_CONSISTENCY_WINDOW_MS'] ?? 60_000),
  /** Polling interval for AWS during waits. */
  pollMs: Number(process.env['ZONEWRIGHT_POLL_MS'] ?? 2_000),
  /** Timeout of one AWS request. The outcome of a request that times out is treated as unknown. */
  requestTimeoutMs: Number(process.env['ZONEWRIGHT_REQUEST_TIMEOUT_MS'] ?? 30_000),
  /**
   * The longest request timeout of any worker, including those in zones. After an operation loses the zone lock, the lock
   * is not granted again for this long, so that its in-flight requests have finished.
   */
  longestRequestMs: Number(process.env['ZONEWRIGHT_LONGEST_REQUEST_MS'] ?? LONGEST_REQUEST_MS),
};

export type AnyActivities = Record<string, (...args: never[]) => Promise<unknown>>;

/** What differs for the workers of a one-shot command. */
interface WorkerOverrides {
  readonly sweepPauseMs?: number;
  /** Returns the Temporal client of the activities (default: a new one, which is never closed). */
  readonly connect?: typeof connectTemporal;
}

export interface WorkerProcessOptions extends WorkerOverrides {
  readonly context: ZonewrightContext;
  readonly hosts: readonly WorkerTaskQueueKind[];
  /** Wraps the activities before they are registered. Tests use it to run each activity twice. */
  readonly wrap?: (activities: AnyActivities) => AnyActivities;
  /** Overrides of the worker options. Tests use them to detect dead workers sooner. */
  readonly options?: Partial<WorkerOptions>;
  /** The workflow bundle (default: built from this installation). */
  readonly bundle?: { readonly codePath: string };
  /** Make this worker version Temporal's current one even if it is older. For setups that run one release at a time. */
  readonly takesOver?: boolean;
  /** `address:port` for this process's Prometheus metrics (default: no metrics). */
  readonly metrics?: string | undefined;
  /** Also run the workers of the clusters that are attached on this machine. */
  readonly servesAttached?: boolean;
}

/** Creates the AWS clients for one task queue's worker, using a separate IAM role if the context names one for it. */
const clientsOf = (
  context: ZonewrightContext,
  host: Exclude<WorkerTaskQueueKind, 'workflows'>,
  listeners: readonly RequestListener[] = [],
  connection = awsConnectionOf(context, host),
): WorkerAwsClients =>
  createAwsClients({
    ...withReloadedCredentials(connection),
    requestTimeoutMs: workerSettings.requestTimeoutMs,
    listeners: [createAwsRequestMetricsListener(Runtime.instance().metricMeter), ...listeners],
  });

async function activitiesOf(
  host: WorkerTaskQueueKind,
  context: ZonewrightContext,
  { listeners }: WorkerTracing,
  { sweepPauseMs, connect = connectTemporal }: WorkerOverrides,
): Promise<AnyActivities> {
  if (host === 'workflows') return {};
  const clients = clientsOf(context, host, listeners);
  const { store, dns, aws, people, approvals } = context;
  const quietMs =
    FENCE_CHECK_TTL_MS + Math.max(workerSettings.longestRequestMs, workerSettings.requestTimeoutMs);
  const stored = { ...workerSettings, quietMs, bucket: store.bucket };
  if (host === 'pki') {
    const replica = store.replica && {
      ...store.replica,
      ...clientsOf(context, host, listeners, replicaConnectionOf(context, store.replica, host)),
    };
    return {
      ...createPkiActivities(clients, { ...stored, replica }),
      ...accessMutations(clients, { ...stored, people, approvals, environment: context.environment.name }),
    };
  }
  const temporal = await connect(context, await loadPayloadCodec(context, host));
  if (host === 'keeper')
    return {
      ...lockManagerMutations(clients, temporal, stored),
      ...lockRequestMutations(clients, temporal, stored),
      ...causeWatchActivities(temporal),
    };
  const { activities, recheck } = workerPlanning(context, clients, temporal);
  return {
    ...createActivities(clients, {
      ...stored,
      recheck,
      permissionsBoundary: aws.permissionsBoundary,
      dns: new DnsLookup(dns),
      replicaBucket: store.replica?.bucket,
      pingMonitor,
      sweepPauseMs,
    }),
    ...createTemporalActivities(clients, temporal, stored),
    ...activities,
  };
}

async function optionsOf(
  host: WorkerTaskQueueKind,
  { context, wrap, options = {}, ...overrides }: WorkerProcessOptions,
  bundle: { readonly codePath: string },
  tracing: WorkerTracing,
): Promise<Partial<WorkerOptions>> {
  if (host === 'workflows') {
    limitHeapGrowth();
    const workerDeploymentOptions = pinnedDeploymentOptions(workflowBundleVersion(bundle));
    return {
      maxCachedWorkflows: MAX_CACHED_WORKFLOWS,
      ...WORKFLOW_CODE_TIMEOUT,
      ...options,
      workflowBundle: bundle,
      workerDeploymentOptions,
      sinks: tracing.sinks,
      ...workflowWorkerActivities(context.approvals, context.people),
    };
  }
  const activities = await activitiesOf(host, context, tracing, overrides);
  return {
    ...options,
    // This routes no task. It tells the workers that wait for this one which release it runs.
    ...(host === 'aws' && {
      workerDeploymentOptions: {
        version: pinnedDeploymentOptions(workflowBundleVersion(bundle)).version,
        useWorkerVersioning: false,
      },
    }),
    activities: wrap ? wrap(activities) : activities,
    interceptors: { activity: [planStepLoggingInterceptor, ...tracing.activity] },
    // Each zone's ZoneWatch and SpotWatch can permanently occupy one activity slot each with their long polls.
    maxConcurrentActivityTaskExecutions: 20 + 2 * MAX_ZONES,
  };
}

async function connectNatively(
  context: ZonewrightContext,
  codec: EncryptionCodec,
): Promise<NativeConnection> {
  try {
    return await NativeConnection.connect(temporalConnectionOptions(context));
  } catch (error) {
    // The native error is a dump of Rust structures, so connect with the JavaScript client to get a readable one.
    await (await connectTemporal(context, codec)).connection.close();
    throw temporalUnreachableError(context, error);
  }
}

interface CreatedWorkers {
  readonly workers: readonly Worker[];
  readonly connection: NativeConnection;
  readonly bundle: { readonly codePath: string };
  readonly tracing: WorkerTracing;
}

/** Creates a worker for each task queue, without running it. The Temporal runtime must be installed. */
export async function createWorkers(config: WorkerProcessOptions): Promise<CreatedWorkers> {
  return createWorkersWith(await applyEnvironmentSettings(config), config);
}

/** Checks the URLs of the outside monitors, and starts tracing if it is configured. */
async function applyEnvironmentSettings({ hosts }: WorkerProcessOptions): Promise<WorkerTracing> {
  if (hosts.includes('aws')) assertPingUrlsValid();
  return createWorkerTracing();
}

async function createWorkersWith(
  tracing: WorkerTracing,
  config: WorkerProcessOptions,
): Promise<CreatedWorkers> {
  const codec = await loadPayloadCodec(config.context, config.hosts[0]);
  const connection = await connectNatively(config.context, codec);
  const common = {
    connection,
    namespace: config.context.temporal.namespace,
    shutdownGraceTime: '10 seconds',
    // By default heartbeats are throttled for most of their timeout. That would delay aborts, and a short stall of the
    // worker would time out its activities.
    maxHeartbeatThrottleInterval: '2 seconds',
  } as const;
  const bundle = config.bundle ?? (await workflowBundle());
  const workers = await Promise.all(
    config.hosts.map(async (host) => {
      const options = await optionsOf(host, config, bundle, tracing);
      const encryption = payloadEncryptionOptions(codec, host === 'workflows' ? bundle : undefined);
      return Worker.create({ ...common, ...options, ...encryption, taskQueue: TASK_QUEUES[host] });
    }),
  );
  return { workers, connection, bundle, tracing };
}

/** Runs workers until the process is signalled to stop. Running activities then have ten seconds to finish. */
export async function runWorkers(config: WorkerProcessOptions): Promise<void> {
  // A mistake in these settings must show at once, and not when the wait has ended.
  const tracing = await applyEnvironmentSettings(config);
  // Before Temporal's runtime is installed, because that catches the signals that must end this wait.
  await waitUntilReleaseMayServe(config);
  installTemporalRuntime(config.metrics);
  const { workers, connection, bundle } = await createWorkersWith(tracing, config);
  const ended = new AbortController();
  // Before any worker polls, so that no operation of a restored database continues without asking.
  const detector = config.hosts.includes('keeper') && (await startRestoreDetector(config, ended.signal));
  const running = Promise.all(workers.map((worker) => worker.run()));
  if (config.hosts.includes('pki'))
    for (const loop of [runCertificateRenewalLoop, runOAuthCleanupLoop, runStandbyListLoop])
      void loop(clientsOf(config.context, 'pki'), config.context.store.bucket, ended.signal);
  if (config.hosts.includes('pki'))
    await startProofStoreLoop(clientsOf(config.context, 'pki'), config.context, ended.signal);
  if (config.hosts.includes('aws'))
    void runStorePruningLoop(clientsOf(config.context, 'aws').s3, config.context.store, ended.signal);
  if (config.hosts.includes('aws')) await startScheduleCopyLoop(config, ended.signal);
  if (config.hosts.includes('workflows'))
    await Promise.race([running, registerWorkerVersion(config, bundle, ended.signal)]);
  for (const host of config.hosts)
    writeLog({ level: 'INFO', message: 'worker ready', queue: TASK_QUEUES[host] });
  const clusters = config.servesAttached && runClusterWorkers(config.context, connection, ended.signal);
  await running;
  ended.abort();
  await clusters;
  if (detector) await detector.stopped;
  await connection.close();
  await tracing.stop();
}

/** No worker polls meanwhile, because an operation of another release must not get this release's activities either. */
async function waitUntilReleaseMayServe({
  context,
  hosts,
  takesOver = false,
}: WorkerProcessOptions): Promise<void> {
  const client = await connectTemporal(context, await loadPayloadCodec(context, hosts[0]));
  await waitForUpgradeRule({
    context,
    client,
    takesOver,
    checksMachines: hosts.includes('aws'),
    report: (message) => writeLog({ level: 'WARN', message }),
  }).finally(() => client.connection.close());
}

async function startScheduleCopyLoop({ context }: WorkerProcessOptions, ended: AbortSignal): Promise<void> {
  const client = await connectTemporal(context, await loadPayloadCodec(context, 'aws'));
  const copies = new ScheduleCopies(clientsOf(context, 'aws').s3, client, context.store.bucket);
  void copies.run(ended).finally(() => client.connection.close());
}

/** Returns after the first check. */
async function startRestoreDetector(
  { context }: WorkerProcessOptions,
  ended: AbortSignal,
): Promise<{ readonly stopped: Promise<void> }> {
  const client = await connectTemporal(context, await loadPayloadCodec(context, 'keeper'));
  const detector = new RestoreDetector(clientsOf(context, 'keeper').s3, client, context.store.bucket);
  await detector.check();
  return { stopped: detector.run(ended).finally(() => client.connection.close()) };
}

/** Registers this version with Temporal, and returns once operations can start and continue on it. */
async function registerWorkerVersion(
  { context, takesOver = false }: WorkerProcessOptions,
  bundle: { readonly codePath: string },
  ended: AbortSignal,
): Promise<void> {
  const codec = await loadPayloadCodec(context, 'workflows');
  const client = await connectTemporal(context, codec);
  ended.addEventListener('abort', () => void client.connection.close());
  const version = workflowBundleVersion(bundle);
  await registerTemporalWorkerVersion(client, version, takesOver);
  const replay = () => ({ ...payloadEncryptionOptions(codec, bundle), ...WORKFLOW_CODE_TIMEOUT });
  await maintainWorkerVersion(client, { version, takesOver, replay }, ended);
}
