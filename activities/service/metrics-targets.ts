import pMap from 'p-map';
import { DEFINITIONS_PREFIX, SERVICES_PREFIX } from '../../domain/discovery/keys.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import { scrapeTargets, type PrometheusTargetGroup } from '../../domain/services/state/metrics-targets.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import type { ServicesAccess } from './access.ts';
import { parseServiceDefinitions } from './definitions.ts';
import { connectKubernetesClients, listStatefulSets } from './stateful-sets.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';

/** Lists the current scrape targets for the zone's Prometheus, based on each service's `monitoring_endpoints`. */
export async function listScrapeTargets(
  { discovery, kubernetes }: ServicesAccess,
  zone: string,
  signal: AbortSignal,
): Promise<PrometheusTargetGroup[]> {
  const [definitions, routed] = await withDiscoveryEtcd(discovery, (client) =>
    Promise.all([
      readEtcdKeysWithPrefix(client, DEFINITIONS_PREFIX),
      readEtcdKeysWithPrefix(client, SERVICES_PREFIX),
    ]),
  );
  const monitored = Object.entries(parseServiceDefinitions(definitions.entries)).flatMap(
    ([service, { metrics }]) => (metrics === undefined ? [] : [{ service, metrics }]),
  );
  if (monitored.length === 0) return [];
  const cluster = connectKubernetesClients(kubernetes, signal);
  const recorded = await pMap(
    monitored,
    async ({ service, metrics }) => {
      const generations = (await listStatefulSets(cluster, service)).map(({ first, replicas: count }) => ({
        first,
        count,
      }));
      return [service, { spec: { monitoring_endpoints: metrics }, generations }] as const;
    },
    BOUNDED_CONCURRENCY,
  );
  const { services } = readServices(routed.entries);
  return scrapeTargets({ zone, recorded: Object.fromEntries(recorded) }, Object.fromEntries(services));
}
