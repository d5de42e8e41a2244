import type { Lease } from 'etcd3';
import { existsSync } from 'node:fs';
import { HTTPS, SERVICES } from '../../domain/discovery/keys.ts';
import { renderHaproxy, type RouterSettings } from '../../domain/discovery/haproxy.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import { LEASE_SECONDS, type RouterReport } from '../../domain/discovery/values.ts';
import { Bell, makeRounds } from '../discovery/rounds.ts';
import {
  holdLease,
  keepSessions,
  watchPrefixes,
  type Session,
  type SessionOptions,
} from '../discovery/session.ts';
import { RouterConfiguration } from './configuration.ts';
import type { HaproxyProcess } from './haproxy-process.ts';
import { Drained } from './drained.ts';
import { readHttps, type HttpsOptions } from './https.ts';
import type { RouterMetrics } from './metrics.ts';
import { readTold, withoutPorts, type Told } from './told.ts';

export interface RouterOptions extends Omit<SessionOptions, 'name'> {
  /** Where it reports, under a lease. */
  readonly key: string;
  readonly leaseSeconds?: number;
  /** Where the configuration lies that HAProxy loads. */
  readonly file: string;
  readonly haproxy: HaproxyProcess;
  readonly settings: Omit<RouterSettings, 'https' | 'servicesAuthority'>;
  /** Where the certificate of the authority lies by which services are known that speak TLS, if it does. */
  readonly servicesAuthority: string;
  /** Absent where the zone has none. */
  readonly https?: HttpsOptions | undefined;
  /** Absent where nobody asks for them. */
  readonly metrics?: RouterMetrics | undefined;
  /** It looks after this time though nothing was heard, milliseconds. */
  readonly everyMs?: number;
}

const EVERY_MS = 5_000;
/** While former processes end, so that the report follows soon; ever more seldom, for one connection may last for hours. */
const DRAINING_MS = 100;
/** What changes so soon after something that needs a reload is loaded with it. */
const GATHER_MS = 100;
/** Reloads are at least this far apart, milliseconds: each leaves a process behind until its connections have ended. */
const APART_MS = 500;

/**
 * Keeps HAProxy routing by `/services/` and says how far it is, until told to stop. Without etcd HAProxy goes on with
 * what it has, over restarts of either.
 */
export async function runRouter(options: RouterOptions): Promise<void> {
  const configuration = new RouterConfiguration(options.file, options.haproxy);
  configuration.ensure(renderHaproxy(new Map(), options.settings));
  const drained = new Drained();
  const { leaseSeconds = LEASE_SECONDS, everyMs = EVERY_MS } = options;
  await keepSessions({ ...options, name: 'router' }, async (session) => {
    const lease = await holdLease(session, leaseSeconds);
    const router = new Router(options, configuration, drained, session, lease);
    const bell = new Bell();
    await watchPrefixes(session, prefixesOf(options), bell.ring);
    await makeRounds({ bell, signal: session.signal, everyMs }, () => router.round());
  });
}

const prefixesOf = ({ https }: RouterOptions): readonly string[] => (https ? [SERVICES, HTTPS] : [SERVICES]);

/** The work of one session. */
class Router {
  readonly #options: RouterOptions;
  readonly #configuration: RouterConfiguration;
  readonly #drained: Drained;
  readonly #session: Session;
  readonly #lease: Lease;
  #reported = '';
  /** What could not be loaded; it is not tried again before something else shall be. */
  #refused: { readonly config: string; readonly error: string } | undefined;
  #reloadedAt = 0;
  /** Since when there is something that needs a reload. */
  #newSince: number | undefined;
  /** Ports of services that are left out, since other programs have them. */
  #taken: readonly number[] = [];

  constructor(
    options: RouterOptions,
    configuration: RouterConfiguration,
    drained: Drained,
    session: Session,
    lease: Lease,
  ) {
    this.#options = options;
    this.#configuration = configuration;
    this.#drained = drained;
    this.#session = session;
    this.#lease = lease;
  }

  /** Loads what is new and reports; returns when to look again. */
  async round(): Promise<number | undefined> {
    const { https, metrics } = this.#options;
    const told = await readTold(this.#session.client, prefixesOf(this.#options));
    const config = await this.#wanted(told, https && readHttps(https, told.thumbprint));
    const due = this.#dueAt(this.#refused?.config !== config && this.#configuration.needsReload(config));
    if (due > Date.now()) return due;
    const error = await this.#load(config, told.revision);
    metrics?.note(told.https, error === undefined);
    await this.#report(error);
    const now = Date.now();
    if (this.#drained.isDraining)
      return now + Math.max(DRAINING_MS, (now - this.#configuration.changedAt) / 10);
    return error === undefined && this.#taken.length === 0 ? undefined : now + EVERY_MS;
  }

  /** When what is new may be loaded. */
  #dueAt(needsReload: boolean): number {
    this.#newSince = needsReload ? (this.#newSince ?? Date.now()) : undefined;
    return this.#newSince === undefined
      ? 0
      : Math.max(this.#newSince + GATHER_MS, this.#reloadedAt + APART_MS);
  }

  async #wanted(told: Told, https: RouterSettings['https']): Promise<string> {
    const before = this.#configuration.read();
    if (told.services.length === 0 && !told.isProjected && before !== undefined) return before;
    const { settings, servicesAuthority } = this.#options;
    const { services } = readServices(told.services);
    const ports = [...services.values()].flatMap(({ hostPort = [] }) => hostPort);
    this.#taken = await this.#configuration.taken(ports, settings.bind);
    return renderHaproxy(withoutPorts(services, this.#taken), {
      ...settings,
      https,
      servicesAuthority: existsSync(servicesAuthority) ? servicesAuthority : undefined,
    });
  }

  /** Returns why the configuration is not loaded. */
  async #load(config: string, revision: number): Promise<string | undefined> {
    if (this.#refused?.config === config) return this.#refused.error;
    try {
      const needsReload = this.#configuration.needsReload(config);
      const loaded = await this.#configuration.load(config);
      if (needsReload) this.#reloadedAt = Date.now();
      this.#newSince = undefined;
      this.#drained.note(loaded, revision);
      this.#refused = undefined;
      return undefined;
    } catch (cause) {
      const error = (cause as Error).message;
      console.error(`router: ${error}`);
      // Where HAProxy does not answer, it is asked again; what it refuses, it refuses again.
      if (error.startsWith('haproxy refuses')) this.#refused = { config, error };
      return error;
    }
  }

  async #report(refused: string | undefined): Promise<void> {
    const taken = this.#taken.map((port) => `port ${port} is taken by another program`).join('; ');
    const error = refused ?? (taken || undefined);
    const { revision, drained } = this.#drained;
    const said = JSON.stringify([revision, drained, error]);
    if (said === this.#reported) return;
    const report: RouterReport = {
      revision,
      drained,
      at: new Date().toISOString(),
      ...(error === undefined ? {} : { error: error.slice(0, 1_000) }),
      ...(this.#taken.length === 0 ? {} : { taken: this.#taken }),
    };
    await this.#lease.put(this.#options.key).value(JSON.stringify(report)).exec();
    this.#reported = said;
  }
}
