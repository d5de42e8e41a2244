import { NativeConnection, Runtime, Worker, type WorkerOptions } from '@temporalio/worker';
import { createActivities, createPkiActivities, createTemporalActivities } from '../activities/index.ts';
import { connect, type Clients } from '../activities/cloud/aws/clients.ts';
import { FRESH_MS, LONGEST_REQUEST_MS } from '../activities/cloud/fences.ts';
import { requestMetrics, type RequestListener } from '../activities/cloud/aws/request-metrics.ts';
import { accessMutations } from '../activities/pki/access-mutations.ts';
import { admissionMutations } from '../activities/lock/admission-mutations.ts';
import { keeperMutations } from '../activities/lock/lock-mutations.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { DnsLookup } from '../connections/dns-lookup.ts';
import { connectionOf } from '../connections/roles.ts';
import { connectionOptions, connectTemporal, unreachableTemporal } from '../connections/temporal.ts';
import { QUEUES } from '../domain/queues.ts';
import { ZONES } from '../domain/zone/layout/addresses.ts';
import { workflowBundle } from './bundle.ts';
import { say, withStep } from './log.ts';
import { keepClientsForgotten, keepRenewed } from './renewals.ts';
import { installRuntime } from './runtime.ts';
import type { WorkerTracing } from './spans.ts';
import { tracingOfWorker } from './tracing.ts';
import { deploymentOptions, introduce, keepIntroduced, versionOf } from './version.ts';

/** What a worker process can host. Where privileges are split each runs as a process of its own AWS role. */
export const HOSTS = ['workflows', 'aws', 'pki', 'keeper'] as const;
export type Host = (typeof HOSTS)[number];

/** Settings of a worker, from its environment. */
export const settings = {
  /** How long after an ambiguous answer a resource may still appear. */
  consistencyWindowMs: Number(process.env['ZONEWRIGHT_CONSISTENCY_WINDOW_MS'] ?? 60_000),
  /** How often the cloud is asked while waiting. */
  pollMs: Number(process.env['ZONEWRIGHT_POLL_MS'] ?? 2_000),
  /** A request that takes longer has an unknown outcome. */
  requestTimeoutMs: Number(process.env['ZONEWRIGHT_REQUEST_TIMEOUT_MS'] ?? 30_000),
  /** The longest of any worker, those of zones included: so long a zone that was lost stays closed. */
  longestRequestMs: Number(process.env['ZONEWRIGHT_LONGEST_REQUEST_MS'] ?? LONGEST_REQUEST_MS),
};

export type AnyActivities = Record<string, (...args: never[]) => Promise<unknown>>;

export interface WorkerProcess {
  readonly context: ZonewrightContext;
  readonly hosts: readonly Host[];
  /** Put around every activity before it is registered; tests run each twice. */
  readonly wrap?: (activities: AnyActivities) => AnyActivities;
  /** Settings other than the usual ones; tests notice dead workers sooner. */
  readonly options?: Partial<WorkerOptions>;
  /** Path of the workflows' code; that of this checkout without it. */
  readonly bundle?: { readonly codePath: string };
  /** True where there is one release at a time: it takes all new operations, also when it is an earlier one. */
  readonly takesOver?: boolean;
  /** `address:port` at which Prometheus finds the metrics of this process; there are none without it. */
  readonly metrics?: string | undefined;
}

/** Each host asks AWS in its own role, where the context names one. */
const clientsOf = (
  context: ZonewrightContext,
  host: Exclude<Host, 'workflows'>,
  listeners: readonly RequestListener[] = [],
): Clients =>
  connect({
    ...connectionOf(context, host),
    requestTimeoutMs: settings.requestTimeoutMs,
    listeners: [requestMetrics(Runtime.instance().metricMeter), ...listeners],
  });

async function activitiesOf(
  host: Host,
  context: ZonewrightContext,
  { listeners }: WorkerTracing,
): Promise<AnyActivities> {
  if (host === 'workflows') return {};
  const clients = clientsOf(context, host, listeners);
  const { store, dns, aws, people } = context;
  const quietMs = FRESH_MS + Math.max(settings.longestRequestMs, settings.requestTimeoutMs);
  const stored = { ...settings, quietMs, bucket: store.bucket };
  if (host === 'pki')
    return { ...createPkiActivities(clients, stored), ...accessMutations(clients, { ...stored, people }) };
  const temporal = await connectTemporal(context);
  if (host === 'keeper')
    return {
      ...keeperMutations(clients, temporal, stored),
      ...admissionMutations(clients, temporal, stored),
    };
  return {
    ...createActivities(clients, {
      ...stored,
      permissionsBoundary: aws.permissionsBoundary,
      dns: new DnsLookup(dns),
    }),
    ...createTemporalActivities(clients, temporal, stored),
  };
}

async function optionsOf(
  host: Host,
  { context, wrap, options = {} }: WorkerProcess,
  bundle: { readonly codePath: string },
  tracing: WorkerTracing,
): Promise<Partial<WorkerOptions>> {
  if (host === 'workflows') {
    const workerDeploymentOptions = deploymentOptions(versionOf(bundle));
    return { ...options, workflowBundle: bundle, workerDeploymentOptions, sinks: tracing.sinks };
  }
  const activities = await activitiesOf(host, context, tracing);
  return {
    ...options,
    activities: wrap ? wrap(activities) : activities,
    interceptors: { activity: [withStep, ...tracing.activity] },
    // Each zone of the environment may be watched by one that is at work day and night.
    maxConcurrentActivityTaskExecutions: 20 + ZONES,
  };
}

async function connectNatively(context: ZonewrightContext): Promise<NativeConnection> {
  try {
    return await NativeConnection.connect(connectionOptions(context));
  } catch (error) {
    // The native error is a dump of Rust structures. The client fails for the same reason and says it readably.
    await (await connectTemporal(context)).connection.close();
    throw unreachableTemporal(context, error);
  }
}

/** Runs workers until the process is told to stop; what is at work then has ten seconds to end. */
export async function runWorkers(process_: WorkerProcess): Promise<void> {
  installRuntime(process_.metrics);
  const tracing = await tracingOfWorker();
  const connection = await connectNatively(process_.context);
  const common = {
    connection,
    namespace: process_.context.temporal.namespace,
    shutdownGraceTime: '10 seconds',
    // Otherwise heartbeats are held back for most of their time-out: aborts would come as late, and short pauses of a
    // worker would begin second attempts.
    maxHeartbeatThrottleInterval: '2 seconds',
  } as const;
  const bundle = process_.bundle ?? (await workflowBundle());
  const workers = await Promise.all(
    process_.hosts.map(async (host) => {
      const options = await optionsOf(host, process_, bundle, tracing);
      return Worker.create({ ...common, ...options, taskQueue: QUEUES[host] });
    }),
  );
  const running = Promise.all(workers.map((worker) => worker.run()));
  const ended = new AbortController();
  if (process_.hosts.includes('pki'))
    for (const keep of [keepRenewed, keepClientsForgotten])
      void keep(clientsOf(process_.context, 'pki'), process_.context.store.bucket, ended.signal);
  if (process_.hosts.includes('workflows'))
    await Promise.race([running, introduced(process_, bundle, ended.signal)]);
  for (const host of process_.hosts) say({ level: 'INFO', message: 'worker ready', queue: QUEUES[host] });
  await running;
  ended.abort();
  await connection.close();
  await tracing.stop();
}

/** Returns once operations may begin on this version. */
async function introduced(
  { context, takesOver = false }: WorkerProcess,
  bundle: { readonly codePath: string },
  ended: AbortSignal,
): Promise<void> {
  const client = await connectTemporal(context);
  ended.addEventListener('abort', () => void client.connection.close());
  const version = versionOf(bundle);
  await introduce(client, version, takesOver);
  void keepIntroduced(client, version, takesOver, ended);
}
