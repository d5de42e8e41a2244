/** Turns the cluster's Ingresses into entries of the routing table. Every border watches them, and one writes. */
import type { z } from 'zod';
import {
  NO_INGRESSES,
  type IngressBackend,
  type IngressTable,
} from '../../domain/discovery/ingress-table.ts';
import {
  DEFINITIONS_PREFIX,
  INGRESS_CONTROLLERS_PREFIX,
  INGRESS_LOCK_KEY,
} from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import { definitionSchema } from '../../domain/discovery/values.ts';
import { INGRESS_SOURCES, type IngressObjects } from '../../domain/ingress/objects.ts';
import { buildIngressTable, ownIngresses } from '../../domain/ingress/routes.ts';
import type { IngressSettings } from '../../domain/machines/ingress.ts';
import { BorderLock } from '../discovery/lock.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import {
  grantAndKeepAliveEtcdLease,
  runEtcdSessions,
  watchPrefixes,
  type EtcdSession,
  type EtcdSessionOptions,
} from '../discovery/session.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';
import { ObjectCache } from '../host/object-cache.ts';
import { StatusReporter, type IngressAddress } from './status.ts';
import { TableWriter } from './table-writer.ts';
import { TlsSecrets } from './tls-secrets.ts';

export interface IngressControllerOptions extends Omit<EtcdSessionOptions, 'name'> {
  readonly api: KubernetesApi;
  readonly settings: IngressSettings;
  readonly instanceId: string;
  readonly address: IngressAddress;
}

/** How long changes wait after the writing border has died. */
const LEASE_SECONDS = 15;
const INTERVAL_MS = 30_000;
/** A Service and its Ingress cannot change together, so a backend outlives its Service or port for this long. */
const GRACE_MS = 2_000;

/** While the API server is down, the stored routes stay as they are. */
export const runIngressController = (options: IngressControllerOptions): Promise<void> =>
  new IngressController(options).run();

class IngressController {
  readonly #options: IngressControllerOptions;
  readonly #trigger = new ReconcileTrigger();
  readonly #caches: readonly (readonly [resource: string, cache: ObjectCache<unknown>])[];
  readonly #secrets: TlsSecrets;
  readonly #status: StatusReporter;
  /** It outlasts a restore, which empties the discovery etcd. */
  #table = NO_INGRESSES;
  /** By backend, when it lost its Service or port. */
  #lostAt: ReadonlyMap<string, number> = new Map();

  constructor(options: IngressControllerOptions) {
    const { api, address, signal } = options;
    this.#options = options;
    this.#caches = Object.entries(INGRESS_SOURCES).map(([what, source]) => {
      const path = `/${source.apiVersion === 'v1' ? 'api' : 'apis'}/${source.apiVersion}/${what}`;
      const selectors = 'labelSelector' in source ? { labelSelector: source.labelSelector } : {};
      return [what, new ObjectCache(api, { what, path, selectors, schema: source.schema as z.ZodType })];
    });
    this.#secrets = new TlsSecrets(api, signal);
    this.#status = new StatusReporter(api, address, signal);
  }

  async run(): Promise<void> {
    const caches = [...this.#caches.map(([, cache]) => cache), this.#secrets.cache];
    for (const cache of caches) cache.onChange = this.#trigger.fire;
    await Promise.all([
      ...caches.map((cache) => cache.follow(this.#options.signal)),
      runEtcdSessions({ ...this.#options, name: 'ingress' }, (session) =>
        this.#runSession(session, () => caches.every(({ hasSynced }) => hasSynced)),
      ),
    ]);
  }

  async #runSession(session: EtcdSession, hasSynced: () => boolean): Promise<void> {
    const { client, signal } = session;
    const { instanceId } = this.#options;
    const trigger = this.#trigger;
    const lease = await grantAndKeepAliveEtcdLease(session, LEASE_SECONDS);
    await lease.put(`${INGRESS_CONTROLLERS_PREFIX}${instanceId}`).value('{}').exec();
    const lock = new BorderLock(client, lease, INGRESS_LOCK_KEY, instanceId);
    await watchPrefixes(session, [DEFINITIONS_PREFIX, INGRESS_LOCK_KEY], trigger.fire);
    let writer: TableWriter | undefined;
    await runReconcileLoop({ trigger, signal, everyMs: INTERVAL_MS, isPaced: true }, async () => {
      if (!hasSynced() || !(await lock.tryToHold())) return (writer = undefined);
      if (writer === undefined) {
        writer = new TableWriter(client, instanceId);
        this.#table = (await writer.load()) ?? this.#table;
      }
      return this.#round(session, writer);
    });
  }

  /** Returns when to run again. */
  async #round({ client }: EtcdSession, writer: TableWriter): Promise<number | undefined> {
    const { settings } = this.#options;
    const { byPrefix } = await readEtcdPrefixSnapshot(client, [DEFINITIONS_PREFIX]);
    const definitions = parseEtcdEntries(
      byPrefix.get(DEFINITIONS_PREFIX) ?? [],
      DEFINITIONS_PREFIX,
      definitionSchema,
      [],
    );
    const objects = Object.fromEntries(
      this.#caches.map(([what, cache]) => [what, cache.all()]),
    ) as IngressObjects;
    const secrets = await this.#secrets.namedBy(ownIngresses(objects, settings));
    const built = buildIngressTable({
      settings,
      objects,
      definitions,
      current: this.#table,
      certificateIn: (name) => secrets.get(name),
    });
    this.#table = { ...built, backends: this.#withJustLost(built) };
    await writer.write(
      this.#table,
      [...secrets.values()].filter((one) => 'pem' in one),
    );
    this.#status.report(objects.ingresses, this.#table);
    return Math.min(...this.#lostAt.values()) + GRACE_MS;
  }

  #withJustLost({ backends }: IngressTable): ReadonlyMap<string, IngressBackend> {
    const now = Date.now();
    const kept = new Map(backends);
    const lostAt = new Map<string, number>();
    for (const [id, { problem }] of backends) {
      const before = this.#table.backends.get(id);
      const since = this.#lostAt.get(id) ?? now;
      if (!problem || !before || before.problem || now >= since + GRACE_MS) continue;
      kept.set(id, before);
      lostAt.set(id, since);
    }
    this.#lostAt = lostAt;
    return kept;
  }
}
