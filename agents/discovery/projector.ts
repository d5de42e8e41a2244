import type { Etcd3 } from 'etcd3';
import {
  BORDERS_PREFIX,
  ROUTING_CHANGED_KEY,
  DEFINITIONS_PREFIX,
  STALE_ROUTES_PREFIX,
  staleRoutesKey,
  MEMBERS_PREFIX,
  DNS_RECORDS_PREFIX,
  NODES_PREFIX,
  ROUTING_PROBLEMS_KEY,
  servicePrefix,
  SERVICES_PREFIX,
  TRAFFIC_SPLITS_PREFIX,
} from '../../domain/discovery/keys.ts';
import { readServices, serviceRouteEtcdEntries } from '../../domain/discovery/layout.ts';
import {
  buildRoutesFromRegistrations,
  parseEtcdEntries,
  type RoutingProjection,
} from '../../domain/discovery/projection.ts';
import { nextRoutingTable, type NextRoutingTable } from '../../domain/discovery/routing-table.ts';
import type { EtcdEntry, SkippedKey, ServiceRoute, ServiceRoutes } from '../../domain/discovery/values.ts';
import { connectToDiscoveryEtcd, type DiscoveryAccess } from './client.ts';
import { DirectorCache } from './directors.ts';
import { syncDnsRecords } from './dns-records.ts';
import { commitInBatches, putOp, deleteOp } from './transactions.ts';
import { ReconcileTrigger, runReconcileLoop } from './reconcile-loop.ts';
import { runEtcdSessions, watchPrefixes } from './session.ts';
import { readEtcdPrefixSnapshot } from './snapshot.ts';
import { trafficSplitSchema } from '../../domain/discovery/traffic.ts';

const INPUT_PREFIXES = [
  MEMBERS_PREFIX,
  BORDERS_PREFIX,
  DEFINITIONS_PREFIX,
  NODES_PREFIX,
  TRAFFIC_SPLITS_PREFIX,
] as const;
const OUTPUT_PREFIXES = [SERVICES_PREFIX, '/projector/', DNS_RECORDS_PREFIX] as const;
const INTERVAL_MS = 5_000;

export interface RoutingTableControllerOptions {
  readonly access: DiscoveryAccess;
  readonly signal: AbortSignal;
}

/** Until aborted, turns the nodes' valid registrations into routing records under `/services/`, and into DNS records. */
export async function runRoutingTableController({
  access,
  signal,
}: RoutingTableControllerOptions): Promise<void> {
  const state = { silence: new AbsentNodes(), directors: new DirectorCache(access) };
  const open = () => connectToDiscoveryEtcd(access, ROUTING_PROBLEMS_KEY);
  await runEtcdSessions({ name: 'projector', open, signal }, async (session) => {
    const trigger = new ReconcileTrigger();
    await watchPrefixes(session, INPUT_PREFIXES, trigger.fire);
    await runReconcileLoop({ trigger, signal: session.signal, everyMs: INTERVAL_MS, isPaced: true }, () =>
      projectOnce(session.client, state),
    );
  });
}

/** Tracks since when each node's agent has been absent, as observed by this process. */
class AbsentNodes {
  readonly since = new Map<string, number>();

  note({ members, live }: RoutingProjection, now: number): void {
    for (const node of Array.from(this.since.keys()))
      if (live.has(node) || !members.has(node)) this.since.delete(node);
    for (const node of members.keys())
      if (!live.has(node) && !this.since.has(node)) this.since.set(node, now);
  }
}

/** Updates the routing and DNS records in etcd once, with one transaction per service. Returns when to run again. */
async function projectOnce(
  client: Etcd3,
  { silence, directors }: { readonly silence: AbsentNodes; readonly directors: DirectorCache },
): Promise<number | undefined> {
  const now = Date.now();
  const { byPrefix: below } = await readEtcdPrefixSnapshot(client, [...INPUT_PREFIXES, ...OUTPUT_PREFIXES]);
  const at = (prefix: string) => below.get(prefix) ?? [];
  const stored = at(SERVICES_PREFIX);
  const { services: current, problems } = readServices(stored);
  const projection = buildRoutesFromRegistrations(
    at(NODES_PREFIX),
    at(MEMBERS_PREFIX),
    at(DEFINITIONS_PREFIX),
    current,
  );
  silence.note(projection, now);
  const services = withTrafficSplits(projection.services, at(TRAFFIC_SPLITS_PREFIX));
  const settled = nextRoutingTable({ ...projection, services, current, silentSince: silence.since, now });
  // Grouped by key, not by parsed service, so that services with unreadable keys are included.
  const storedByService = Map.groupBy(
    stored,
    ({ key }) => key.slice(SERVICES_PREFIX.length).split('/')[0] ?? '',
  );
  for (const name of new Set([...storedByService.keys(), ...settled.services.keys()]))
    await writeService(client, name, storedByService.get(name) ?? [], settled.services.get(name));
  await writeFindings(client, at('/projector/'), settled, current, [...projection.problems, ...problems]);
  // DNS records come last, so that they never delay the routers.
  await syncDnsRecords(client, at(DNS_RECORDS_PREFIX), {
    ...projection,
    services: settled.services,
    borders: at(BORDERS_PREFIX),
    directors: directors.list(client),
  });
  return settled.lookAt;
}

function withTrafficSplits(services: ServiceRoutes, entries: readonly EtcdEntry[]): ServiceRoutes {
  const splits = parseEtcdEntries(entries, TRAFFIC_SPLITS_PREFIX, trafficSplitSchema, []);
  return new Map(
    [...services].map(([name, view]) => {
      const traffic = splits.get(name);
      return [name, traffic ? { ...view, traffic } : view];
    }),
  );
}

/**
 * Writes a service's changes atomically. With hundreds of instances it takes several transactions, and additions precede
 * removals. Every transaction rewrites the scheme key, so that key's revision is the service's revision.
 */
async function writeService(
  client: Etcd3,
  name: string,
  stored: readonly EtcdEntry[],
  view: ServiceRoute | undefined,
): Promise<void> {
  const prefix = servicePrefix(name);
  const existing = new Map(
    stored.filter(({ key }) => key.startsWith(prefix)).map(({ key, value }) => [key, value]),
  );
  const keys = view === undefined ? new Map<string, string>() : serviceRouteEtcdEntries(name, view);
  const gone = [...existing.keys()].filter((key) => !keys.has(key));
  const changed = [...keys].filter(([key, value]) => existing.get(key) !== value);
  if (gone.length === 0 && changed.length === 0) return;
  const scheme = `${prefix}scheme`;
  // etcd rejects a transaction that writes the same key twice.
  const puts = changed.filter(([key]) => key !== scheme).map(([key, value]) => putOp(key, value));
  const trailer = [
    ...(view === undefined ? [] : [putOp(scheme, view.scheme)]),
    putOp(ROUTING_CHANGED_KEY, JSON.stringify({ service: name })),
  ];
  const all = [...puts, ...gone.map(deleteOp)];
  await (all.length === 0 ? commitInBatches(client, trailer) : commitInBatches(client, all, trailer));
}

/** Writes to etcd which registrations were skipped, and which services keep old routes after losing all instances. */
async function writeFindings(
  client: Etcd3,
  stored: readonly EtcdEntry[],
  { frozen }: NextRoutingTable,
  current: ServiceRoutes,
  problems: readonly SkippedKey[],
): Promise<void> {
  const existing = new Map(stored.map(({ key, value }) => [key, value]));
  const found = JSON.stringify(problems.slice(0, 100));
  const thawed = [...existing.keys()].filter(
    (key) => key.startsWith(STALE_ROUTES_PREFIX) && !frozen.has(key.slice(STALE_ROUTES_PREFIX.length)),
  );
  const since = new Date().toISOString();
  const changes = [
    ...(existing.get(ROUTING_PROBLEMS_KEY) === found ? [] : [putOp(ROUTING_PROBLEMS_KEY, found)]),
    ...thawed.map(deleteOp),
    ...[...frozen]
      .filter((name) => !existing.has(staleRoutesKey(name)))
      .map((name) => {
        const hosts = Object.keys(current.get(name)?.hosts ?? {}).length;
        return putOp(staleRoutesKey(name), JSON.stringify({ since, hosts }));
      }),
  ];
  if (changes.length > 0) await client.kv.txn({ compare: [], failure: [], success: changes });
}
