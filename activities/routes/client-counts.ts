/** Has the borders' routers count the requests of routes, and reads their counts. */
import { COUNTED_ROUTES_PREFIX, ROUTER_REPORTS_PREFIX } from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import {
  routerReportSchema,
  type CountedRoutes,
  type RouteCount,
  type RouterReport,
} from '../../domain/discovery/values.ts';
import { sha256Hex } from '../../domain/hash.ts';
import {
  groupOf,
  NO_REQUESTS,
  sumRouteCounts,
  type GuardedRoute,
} from '../../domain/services/health/route-guard.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';

/** The key expires, so an operation that ends in any way leaves nothing behind. */
const TTL_SECONDS = 30;

/** How long a router may take to begin counting. */
export const ROUTER_REPLY_MS = 3_000;

type Reported = NonNullable<RouterReport['routeCounts']>[string];

/** By border. A router that counts nothing has `undefined`. */
export type RouterCounts = Readonly<Record<string, Reported | undefined>>;

export class ClientCounts {
  readonly #access: EtcdAccess;
  readonly #wanted: CountedRoutes;
  readonly #id: string;

  /** @param countAs a new value makes the routers count from zero, and report the minute before that */
  constructor(access: EtcdAccess, countAs: string, routes: readonly GuardedRoute[]) {
    this.#access = access;
    this.#id = sha256Hex(countAs).slice(0, 16);
    this.#wanted = Object.fromEntries(
      [...Map.groupBy(routes, groupOf)].map(([group, some]) => [
        group,
        [...new Set(some.flatMap(({ backends }) => backends))],
      ]),
    );
  }

  /** Each attempt of an activity must call this. */
  ask(): Promise<void> {
    return withDiscoveryEtcd(this.#access, async (client) => {
      const { ID: lease } = await client.leaseClient.leaseGrant({ TTL: TTL_SECONDS, ID: 0 });
      const key = COUNTED_ROUTES_PREFIX + this.#id;
      await client.put(key).value(JSON.stringify(this.#wanted)).lease(lease).exec();
    });
  }

  async read(): Promise<RouterCounts> {
    const { entries } = await withDiscoveryEtcd(this.#access, (client) =>
      readEtcdKeysWithPrefix(client, ROUTER_REPORTS_PREFIX),
    );
    const reports = parseEtcdEntries(entries, ROUTER_REPORTS_PREFIX, routerReportSchema, []);
    return Object.fromEntries(
      [...reports].map(([border, { routeCounts }]) => [border, routeCounts?.[this.#id]]),
    );
  }
}

export const silentRouters = (counts: RouterCounts): string[] =>
  Object.keys(counts).filter((border) => counts[border] === undefined);

/** True if a router that counted at the first reading has lost its counts. */
export const hasLostCounts = (first: RouterCounts, last: RouterCounts): boolean =>
  Object.entries(first).some(([border, one]) => one !== undefined && one.began !== last[border]?.began);

export const onlyGroup = (counts: RouterCounts, group: string): RouterCounts =>
  Object.fromEntries(
    Object.entries(counts).map(([border, one]) => [
      border,
      one && { ...one, groups: one.groups[group] ? { [group]: one.groups[group] } : {} },
    ]),
  );

export const countBefore = (counts: RouterCounts, group: string, period: 'earlier' | 'lately'): RouteCount =>
  sumRouteCounts(Object.values(counts).flatMap((one) => one?.groups[group]?.[period] ?? []));

/** The requests between two readings. A router that has begun again in between has counted only later ones. */
export function countBetween(first: RouterCounts, last: RouterCounts, group: string): RouteCount {
  const ofRouters = Object.entries(last).map(([border, now]) => {
    const before = first[border]?.began === now?.began ? first[border] : undefined;
    const [from, to] = [before, now].map((one) => one?.groups[group]?.since ?? NO_REQUESTS);
    // A hanging request counts as failed only until it is answered.
    const since = (field: keyof RouteCount): number => Math.max(0, (to?.[field] ?? 0) - (from?.[field] ?? 0));
    return { requests: since('requests'), failed: since('failed'), rejected: since('rejected') };
  });
  return sumRouteCounts(ofRouters);
}
