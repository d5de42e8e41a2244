import type { Lease } from 'etcd3';
import { existsSync } from 'node:fs';
import {
  COUNTED_ROUTES_PREFIX,
  HTTPS_PREFIX,
  SERVICES_PREFIX,
  INGRESS_CHANGED_KEY,
} from '../../domain/discovery/keys.ts';
import { renderHaproxy, renderStartingHaproxy, type RouterSettings } from '../../domain/discovery/haproxy.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import {
  DISCOVERY_LEASE_TTL_SECONDS,
  type RollCounts,
  type RouterReport,
  type ServiceRoutes,
} from '../../domain/discovery/values.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import {
  grantAndKeepAliveEtcdLease,
  runEtcdSessions,
  watchKey,
  watchPrefixes,
  type EtcdSession,
  type EtcdSessionOptions,
} from '../discovery/session.ts';
import { CheckTracker } from './check-tracker.ts';
import { RouterConfiguration } from './configuration.ts';
import type { HaproxyProcess } from './haproxy-process.ts';
import { DrainTracker } from './drain-tracker.ts';
import { readRouterHttpsSettings, type HttpsOptions } from './https.ts';
import type { RouterMetrics } from './metrics.ts';
import { readRouterInput, withoutConflictingHostPorts, type RouterInput } from './input.ts';
import { RequestCounter } from './request-counts.ts';
import { readCountedRoutes, RouteCounter } from './route-counts.ts';
import { IngressFiles, type IngressOptions } from './ingress-files.ts';

export interface RouterOptions extends Omit<EtcdSessionOptions, 'name'> {
  /** The etcd key for the router's status report, which is written under a lease. */
  readonly key: string;
  readonly leaseSeconds?: number;
  /** Path of HAProxy's config file. */
  readonly file: string;
  readonly haproxy: HaproxyProcess;
  readonly settings: Omit<RouterSettings, 'https' | 'ingress' | 'servicesAuthority'>;
  /** Path of the CA certificate that verifies TLS services. The file might not exist. */
  readonly servicesAuthority: string;
  /** The router's HTTPS settings; absent if the zone has no HTTPS. */
  readonly https?: HttpsOptions | undefined;
  /** Absent if the router serves no Ingresses. */
  readonly ingress?: IngressOptions | undefined;
  /** The router's Prometheus metrics; absent if the zone is not monitored. */
  readonly metrics?: RouterMetrics | undefined;
  /** Returns a sentence for each of the machine's routing units that keeps failing. */
  readonly findFailingUnits?: () => Promise<readonly string[]>;
  /** Resync interval. */
  readonly everyMs?: number;
}

const INTERVAL_MS = 5_000;
/** First poll interval while connections drain. It grows over time, because a connection can last for hours. */
const DRAINING_MS = 100;
/** The intervals between reports of request counts during a roll: by default, and if every node has a router. */
const COUNTING_MS = 250;
const COUNTING_AMONG_MANY_MS = 1_000;
/** Poll intervals while an instance waits for its first check, and while an instance fails its checks or a roll is open. */
const FIRST_CHECK_MS = 100;
const CHECKING_MS = 1_000;
/** Delay before a reload, so that changes in quick succession share it. */
const DEBOUNCE_MS = 100;
/** Minimum time between reloads. Each one leaves an old process running until its connections have ended. */
const MIN_RELOAD_INTERVAL_MS = 500;

/**
 * Keeps HAProxy in sync with `/services/` and reports the loaded revision, until aborted. If etcd is unavailable, HAProxy
 * keeps its last config, even across restarts of the agent or of HAProxy.
 */
export async function runRouter(options: RouterOptions): Promise<void> {
  const configuration = new RouterConfiguration(options.file, options.haproxy);
  configuration.ensure(renderStartingHaproxy(options.settings));
  const trackers = {
    drained: new DrainTracker(),
    requests: new RequestCounter(),
    routes: options.settings.isOneOfMany ? undefined : new RouteCounter(),
    checks: new CheckTracker(),
    ingress: options.ingress && new IngressFiles(options.ingress),
  };
  const { leaseSeconds = DISCOVERY_LEASE_TTL_SECONDS, everyMs = INTERVAL_MS } = options;
  await runEtcdSessions({ ...options, name: 'router' }, async (session) => {
    const lease = await grantAndKeepAliveEtcdLease(session, leaseSeconds);
    const router = new Router(options, configuration, trackers, session, lease);
    const trigger = new ReconcileTrigger();
    await watchPrefixes(
      session,
      [...prefixesOf(options), ...(options.ingress ? [INGRESS_CHANGED_KEY] : [])],
      trigger.fire,
    );
    if (trackers.routes) await watchPrefixes(session, [COUNTED_ROUTES_PREFIX], trigger.fire);
    await watchKey(session, options.key, (report) => {
      if (!report.includes('"reconnect":true')) return;
      router.mustReconnect = true;
      trigger.fire();
    });
    await runReconcileLoop({ trigger, signal: session.signal, everyMs, isPaced: true }, () => router.round());
  });
}

const prefixesOf = ({ https }: RouterOptions): readonly string[] =>
  https ? [SERVICES_PREFIX, HTTPS_PREFIX] : [SERVICES_PREFIX];

/** What a router remembers from one etcd session to the next. */
interface Trackers {
  readonly drained: DrainTracker;
  readonly requests: RequestCounter;
  /** Absent on a worker node. */
  readonly routes: RouteCounter | undefined;
  readonly checks: CheckTracker;
  readonly ingress: IngressFiles | undefined;
}

/** Reconciles HAProxy during one etcd session. */
class Router {
  readonly #options: RouterOptions;
  readonly #configuration: RouterConfiguration;
  readonly #drained: DrainTracker;
  readonly #requests: RequestCounter;
  readonly #routes: RouteCounter | undefined;
  readonly #checks: CheckTracker;
  readonly #ingress: IngressFiles | undefined;
  #ingressRevision: number | undefined;
  #counts: Record<string, RollCounts> = {};
  #routeCounts: NonNullable<RouterReport['routeCounts']> = {};
  readonly #session: EtcdSession;
  readonly #lease: Lease;
  /** Set if the next round must make the clients of keep-alive connections connect again. */
  mustReconnect = false;
  #reported = '';
  /** The config that HAProxy rejected. It is not retried until the desired config changes. */
  #rejected: { readonly config: string; readonly error: string } | undefined;
  #reloadedAt = 0;
  /** Since when a change has been waiting for a reload. */
  #pendingSince: number | undefined;
  /** Service ports that are skipped because other programs use them. */
  #portsInUse: readonly number[] = [];

  constructor(
    options: RouterOptions,
    configuration: RouterConfiguration,
    { drained, requests, routes, checks, ingress }: Trackers,
    session: EtcdSession,
    lease: Lease,
  ) {
    this.#options = options;
    this.#configuration = configuration;
    this.#drained = drained;
    this.#requests = requests;
    this.#routes = routes;
    this.#checks = checks;
    this.#ingress = ingress;
    this.#session = session;
    this.#lease = lease;
  }

  /** Loads changes and reports the status. Returns when to run again. */
  async round(): Promise<number | undefined> {
    if (this.mustReconnect) {
      this.mustReconnect = false;
      await this.#configuration.reload();
    }
    const { https, metrics } = this.#options;
    await this.#ingress?.update(this.#session.client);
    if (this.#ingress?.isBehind(this.#configuration.read())) {
      await this.#report('waiting for the ingress controller to write the routes of Ingresses');
      return undefined;
    }
    const input = await readRouterInput(this.#session.client, prefixesOf(this.#options));
    const { services } = readServices(input.services);
    const config = await this.#desiredConfig(
      input,
      services,
      https && readRouterHttpsSettings(https, input.thumbprint),
    );
    const due = this.#dueAt(this.#rejected?.config !== config && this.#configuration.needsReload(config));
    if (due > Date.now()) return due;
    const error = await this.#load(config, input.revision, services);
    if (error !== undefined && this.#ingress?.dropRefusedCertificates(error)) return Date.now();
    metrics?.update(input.https, error === undefined);
    await this.#report(error);
    return this.#nextRoundAt(services, error);
  }

  #nextRoundAt(services: ServiceRoutes, error: string | undefined): number {
    const now = Date.now();
    const countingMs = this.#options.settings.isOneOfMany ? COUNTING_AMONG_MANY_MS : COUNTING_MS;
    return (
      now +
      Math.min(
        this.#drained.isDraining
          ? Math.max(DRAINING_MS, (now - this.#configuration.changedAt) / 10)
          : Infinity,
        Object.keys({ ...this.#counts, ...this.#routeCounts }).length > 0 ? countingMs : Infinity,
        error === undefined ? this.#checkingMs(services) : Infinity,
        error === undefined && this.#portsInUse.length === 0 ? Infinity : INTERVAL_MS,
      )
    );
  }

  /** How soon the results of HAProxy's health checks are read again. */
  #checkingMs(services: ServiceRoutes): number {
    const { results } = this.#checks;
    if (results.some(({ failure }) => failure === undefined)) return FIRST_CHECK_MS;
    const isRolling = [...services.values()].some(({ traffic }) => traffic !== undefined);
    return isRolling || results.length > 0 ? CHECKING_MS : Infinity;
  }

  /** The earliest time at which the pending change may be loaded. */
  #dueAt(needsReload: boolean): number {
    this.#pendingSince = needsReload ? (this.#pendingSince ?? Date.now()) : undefined;
    return this.#pendingSince === undefined
      ? 0
      : Math.max(this.#pendingSince + DEBOUNCE_MS, this.#reloadedAt + MIN_RELOAD_INTERVAL_MS);
  }

  async #desiredConfig(
    input: RouterInput,
    services: ServiceRoutes,
    https: RouterSettings['https'],
  ): Promise<string> {
    const before = this.#configuration.read();
    const { settings, servicesAuthority } = this.#options;
    const hasRoutes = before !== undefined && before !== renderStartingHaproxy(settings);
    // After a restore, the ingress controller gets access only once the services are back.
    const isFilled = input.services.length > 0 || input.isProjected || this.#ingress?.revision !== undefined;
    if (!isFilled && hasRoutes) return before;
    const ports = [...services.values()].flatMap(({ hostPort = [] }) => hostPort);
    this.#portsInUse = await this.#configuration.portsInUse(ports, settings.bind);
    return renderHaproxy(withoutConflictingHostPorts(services, this.#portsInUse), {
      ...settings,
      https,
      ...this.#ingress?.settings(https),
      servicesAuthority: existsSync(servicesAuthority) ? servicesAuthority : undefined,
    });
  }

  /** Loads the config. Returns an error message if that fails. */
  async #load(config: string, revision: number, services: ServiceRoutes): Promise<string | undefined> {
    if (this.#rejected?.config === config) return this.#rejected.error;
    try {
      const counted = this.#routes && (await readCountedRoutes(this.#session.client));
      const needsReload = this.#configuration.needsReload(config);
      const loaded = await this.#configuration.load(config);
      if (needsReload) this.#reloadedAt = Date.now();
      this.#pendingSince = undefined;
      this.#drained.update(loaded, revision);
      this.#counts = this.#requests.update(loaded, services);
      this.#routeCounts = (counted && this.#routes?.update(counted, this.#requests.readings)) ?? {};
      this.#checks.update(loaded, services);
      this.#rejected = undefined;
      this.#ingressRevision = this.#ingress?.revision;
      if (this.#ingressRevision !== undefined) this.#ingress?.removeUnused();
      return undefined;
    } catch (cause) {
      const error = (cause as Error).message;
      console.error(`router: ${error}`);
      // Retry if HAProxy did not respond. An invalid config would only be rejected again.
      if (error.startsWith('haproxy refuses')) this.#rejected = { config, error };
      return error;
    }
  }

  /** @param refused why the round has loaded no config, which can have other causes than a dead HAProxy */
  async #findFailing(refused: string | undefined): Promise<string[]> {
    const { haproxy, findFailingUnits } = this.#options;
    const isDead = refused !== undefined && !(await haproxy.isResponding());
    return [...((await findFailingUnits?.()) ?? []), ...(isDead ? ['HAProxy is not responding'] : [])];
  }

  async #report(refused: string | undefined): Promise<void> {
    const taken = this.#portsInUse.map((port) => `port ${port} is taken by another program`).join('; ');
    const error = refused ?? (taken || undefined);
    const { revision, drained, draining } = this.#drained;
    const { unreached } = this.#checks;
    const failing = await this.#findFailing(refused);
    const status = JSON.stringify([
      revision,
      this.#ingressRevision,
      drained,
      draining,
      unreached,
      this.#counts,
      this.#routeCounts,
      error,
      failing,
    ]);
    if (status === this.#reported) return;
    const report: RouterReport = {
      revision,
      ingressRevision: this.#ingressRevision,
      drained,
      draining,
      unreached,
      ...(Object.keys(this.#counts).length === 0
        ? {}
        : { counts: this.#counts, startedAt: performance.timeOrigin }),
      ...(Object.keys(this.#routeCounts).length === 0 ? {} : { routeCounts: this.#routeCounts }),
      at: new Date().toISOString(),
      ...(error === undefined ? {} : { error: error.slice(0, 1_000) }),
      ...(this.#portsInUse.length === 0 ? {} : { taken: this.#portsInUse }),
      ...(failing.length === 0 ? {} : { failing }),
      ...(this.#ingress === undefined ? {} : { hasIngressController: true }),
    };
    await this.#lease.put(this.#options.key).value(JSON.stringify(report)).exec();
    this.#reported = status;
  }
}
