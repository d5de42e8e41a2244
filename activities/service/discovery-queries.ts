import type { Etcd3 } from 'etcd3';
import { readPublicCertificates } from '../../domain/discovery/https.ts';
import {
  BORDERS_PREFIX,
  ROUTING_CHANGED_KEY,
  STALE_ROUTES_PREFIX,
  HTTPS_PREFIX,
  NODE_ROUTER_REPORTS_PREFIX,
  OVER_QUOTA_PREFIX,
  ROUTING_PROBLEMS_KEY,
  ROUTER_REPORTS_PREFIX,
  SERVICES_PREFIX,
} from '../../domain/discovery/keys.ts';
import { readOverQuotaMarkers } from '../../domain/discovery/quota.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import { laggingRouters, type LaggingRouters } from '../../domain/discovery/routers.ts';
import { skippedKeySchema, routerReportSchema, type DiscoveryState } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { asActivity } from '../runtime/failures.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import type { ClusterStateOptions } from '../../domain/cluster.ts';
import { summarizeIngresses, readIngressState } from '../ingress/state.ts';

const DELAY_MS = 500;

export interface RouterRevisionCheck {
  readonly revision: number;
  /**
   * Also waits until no router process uses an older revision, i.e. all connections from before the reload have closed.
   * That takes seconds for HTTP; TCP connections last until their clients close them.
   */
  readonly drained?: boolean;
}

export const discoveryQueries = (access: EtcdAccess, servesIngresses = false) => ({
  /**
   * Waits until every router has loaded a revision. A router that does not report is skipped, and listed in the result,
   * once the check has run for as long as its lease plus a reload.
   */
  'discovery.loaded': asActivity('check routers', async (check: RouterRevisionCheck) => {
    const routers = await withDiscoveryEtcd(access, routersOf);
    const found = laggingRouters(routers, { ...check, waitedMs: activityAgeMs() });
    if (found.waiting.length > 0) throw notLoaded(check, found);
    return { routers: Object.keys(routers), silent: found.silent };
  }),

  /** Returns the routed services and the status of each router. Omits the services if `onlyIll` is set. */
  'discovery.look': asActivity(
    'read the service discovery state',
    async ({ onlyIll }: ClusterStateOptions): Promise<DiscoveryState> => {
      const all = await withDiscoveryEtcd(access, readState);
      if (onlyIll) return { ...all, services: {} };
      return servesIngresses
        ? { ...all, ingresses: summarizeIngresses(await withDiscoveryEtcd(access, readIngressState)) }
        : all;
    },
  ),
});

async function readState(client: Etcd3): Promise<DiscoveryState> {
  const [services, routers, nodeRouters, frozen, overfull, problems, https] = await Promise.all([
    readEtcdKeysWithPrefix(client, SERVICES_PREFIX),
    routersOf(client),
    nodeRoutersOf(client),
    readEtcdKeysWithPrefix(client, STALE_ROUTES_PREFIX),
    readEtcdKeysWithPrefix(client, OVER_QUOTA_PREFIX),
    client.get(ROUTING_PROBLEMS_KEY).string(),
    readEtcdKeysWithPrefix(client, HTTPS_PREFIX),
  ]);
  return {
    services: Object.fromEntries(readServices(services.entries).services),
    routers,
    ...nodeRouters,
    frozen: frozen.entries.map(({ key }) => key.slice(STALE_ROUTES_PREFIX.length)),
    ...(overfull.entries.length === 0 ? {} : { overfull: readOverQuotaMarkers(overfull.entries) }),
    problems: skippedKeySchema.array().parse(JSON.parse(problems ?? '[]')),
    ...(https.entries.length === 0 ? {} : { certificates: readPublicCertificates(https.entries) }),
  };
}

async function routersOf(client: Etcd3): Promise<DiscoveryState['routers']> {
  const [borders, reports] = await Promise.all([
    readEtcdKeysWithPrefix(client, BORDERS_PREFIX),
    readEtcdKeysWithPrefix(client, ROUTER_REPORTS_PREFIX),
  ]);
  return {
    ...Object.fromEntries(borders.entries.map(({ key }) => [key.slice(BORDERS_PREFIX.length), null])),
    ...Object.fromEntries(
      reports.entries.map(({ key, value }) => [
        key.slice(ROUTER_REPORTS_PREFIX.length),
        routerReportSchema.safeParse(JSON.parse(value)).data ?? null,
      ]),
    ),
  };
}

const MAX_LISTED_ROUTERS = 10;

async function nodeRoutersOf(client: Etcd3): Promise<Pick<DiscoveryState, 'nodeRouters'>> {
  const [{ entries }, { kvs }] = await Promise.all([
    readEtcdKeysWithPrefix(client, NODE_ROUTER_REPORTS_PREFIX),
    client.get(ROUTING_CHANGED_KEY).exec(),
  ]);
  const changed = Number(kvs[0]?.mod_revision ?? 0);
  const reports = entries.flatMap(({ key, value }) => {
    const { data } = routerReportSchema.safeParse(JSON.parse(value));
    return data === undefined ? [] : [[key.slice(NODE_ROUTER_REPORTS_PREFIX.length), data] as const];
  });
  const late = reports.filter(([, { revision, error }]) => revision < changed || error !== undefined);
  const count = reports.length;
  const upToDate = reports.length - late.length;
  if (count === 0) return {};
  return { nodeRouters: { count, upToDate, late: Object.fromEntries(late.slice(0, MAX_LISTED_ROUTERS)) } };
}

function notLoaded({ revision, drained }: RouterRevisionCheck, { waiting }: LaggingRouters): NotYet {
  const what = drained
    ? `to close connections opened before revision ${revision}`
    : `to load revision ${revision}`;
  return new NotYet(`waiting for routers ${what}: ${waiting.map(({ why }) => why).join('; ')}`, DELAY_MS, {
    waiting: waiting.map(({ router }) => router),
  });
}
