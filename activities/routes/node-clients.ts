/**
 * The routers of worker nodes count no routes, but only the requests of a rolled service. While an outage keeps the error
 * guard from judging those, the route guard takes them for the requests of one more route and more routers.
 */
import { NODE_ROUTER_REPORTS_PREFIX } from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import { routerReportSchema, type RouterReport } from '../../domain/discovery/values.ts';
import { sumRequestCounts } from '../../domain/services/health/error-rates.ts';
import { NO_REQUESTS, type Baseline, type JudgedRoute } from '../../domain/services/health/route-guard.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { countBefore, type RouterCounts } from './client-counts.ts';

/** A service whose error guard makes allowance for another workload's outage. */
export interface ExcusedService {
  readonly service: string;
  readonly countAs: string;
  readonly threshold: number;
}

const NODE_PREFIX = 'node ';

const groupOfNodes = (service: string): string => `nodes_${service}`;

export const routeThroughNodes = ({ service, threshold }: ExcusedService): JudgedRoute => ({
  name: `${service}.zone.local/ through the routers of worker nodes`,
  to: { service },
  backends: [groupOfNodes(service)],
  threshold,
});

export async function readNodeCounts(
  access: EtcdAccess,
  services: readonly ExcusedService[],
): Promise<RouterCounts> {
  if (services.length === 0) return {};
  const { entries } = await withDiscoveryEtcd(access, (client) =>
    readEtcdKeysWithPrefix(client, NODE_ROUTER_REPORTS_PREFIX),
  );
  const reports = parseEtcdEntries(entries, NODE_ROUTER_REPORTS_PREFIX, routerReportSchema, []);
  return nodeCountsOf(reports, services);
}

/** One entry for each node with requests. A sum would lose the counts of a node that dies, and so hide those of the others. */
export function nodeCountsOf(
  reports: ReadonlyMap<string, Pick<RouterReport, 'counts' | 'startedAt'>>,
  services: readonly ExcusedService[],
): RouterCounts {
  const nodes = [...reports].flatMap(([node, { counts, startedAt = 0 }]) => {
    const groups = services.flatMap(({ service, countAs }) => {
      const { earlier = NO_REQUESTS, old = NO_REQUESTS, next = NO_REQUESTS } = counts?.[countAs] ?? {};
      const since = { ...sumRequestCounts([old, next]), rejected: 0 };
      const group = { earlier: { ...earlier, rejected: 0 }, lately: NO_REQUESTS, since };
      return earlier.requests + since.requests === 0 ? [] : [[groupOfNodes(service), group] as const];
    });
    return groups.length === 0
      ? []
      : [[NODE_PREFIX + node, { began: startedAt, groups: Object.fromEntries(groups) }] as const];
  });
  return Object.fromEntries(nodes);
}

export const withoutNodes = (counts: RouterCounts): RouterCounts =>
  Object.fromEntries(Object.entries(counts).filter(([router]) => !router.startsWith(NODE_PREFIX)));

export const baselineOfNodes = (
  counts: RouterCounts,
  services: readonly ExcusedService[],
): Baseline['clients'] =>
  Object.fromEntries(
    services
      .map(({ service }) => groupOfNodes(service))
      .map((group) => [group, { earlier: countBefore(counts, group, 'earlier'), lately: NO_REQUESTS }]),
  );
