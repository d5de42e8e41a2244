/**
 * The routers of worker nodes count no routes, but only the requests of a rolled service. While an outage keeps the error
 * guard from judging those, the route guard takes them for the requests of one more route and one more router.
 */
import { NODE_ROUTER_REPORTS_PREFIX } from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import { routerReportSchema } from '../../domain/discovery/values.ts';
import { sumRequestCounts, sumRollCounts } from '../../domain/services/health/error-rates.ts';
import { NO_REQUESTS, type JudgedRoute } from '../../domain/services/health/route-guard.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { RouterCounts } from './client-counts.ts';

/** A service whose error guard makes allowance for another workload's outage. */
export interface ExcusedService {
  readonly service: string;
  readonly countAs: string;
  readonly threshold: number;
}

export const NODE_ROUTERS = 'worker nodes';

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
  const reports = [...parseEtcdEntries(entries, NODE_ROUTER_REPORTS_PREFIX, routerReportSchema, []).values()];
  const groups = services.map(({ service, countAs }) => {
    const { earlier, old, next } = sumRollCounts(reports.flatMap(({ counts }) => counts?.[countAs] ?? []));
    const since = { ...sumRequestCounts([old, next]), rejected: 0 };
    return [
      groupOfNodes(service),
      { earlier: { ...earlier, rejected: 0 }, lately: NO_REQUESTS, since },
    ] as const;
  });
  return { [NODE_ROUTERS]: { began: 0, groups: Object.fromEntries(groups) } };
}
