import { NotYet } from '../../domain/errors.ts';
import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { whyNotDefragmentNow, type EtcdUsage } from '../../domain/etcd/upkeep.ts';
import type { EtcdAccess, EtcdAccessLookup } from '../cloud/etcd/client.ts';
import { readEtcdUsage } from '../cloud/etcd/usage.ts';
import { asActivity } from '../runtime/failures.ts';

export interface EtcdUsageInput {
  readonly cluster: EtcdCluster;
  /** Wait until every member is healthy, so that one of them may be paused. */
  readonly whenHealthy?: boolean;
}

export const etcdUpkeepQueries = (etcdFor: EtcdAccessLookup) => ({
  /** Returns the database size and quota of each member, and the cluster's alarms. */
  'etcd.usage': asActivity("read etcd's size and alarms", ({ cluster, whenHealthy }: EtcdUsageInput) =>
    (whenHealthy ? readHealthyEtcdUsage : readEtcdUsage)(etcdFor(cluster), cluster),
  ),
});

/** @throws {NotYet} unless every member is healthy */
export async function readHealthyEtcdUsage(access: EtcdAccess, cluster: EtcdCluster): Promise<EtcdUsage> {
  const usage = await readEtcdUsage(access, cluster);
  const problem = whyNotDefragmentNow(usage);
  if (problem === undefined) return usage;
  throw new NotYet(`waiting for the members of the ${cluster} etcd: ${problem}`, 1_000);
}
