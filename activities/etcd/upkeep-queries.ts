import { NotYet } from '../../domain/errors.ts';
import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { whyNotDefragmentNow, withoutDownMembers, type EtcdUsage } from '../../domain/etcd/upkeep.ts';
import type { EtcdAccess, EtcdAccessLookup } from '../cloud/etcd/client.ts';
import { readEtcdUsage } from '../cloud/etcd/usage.ts';
import { asActivity } from '../runtime/failures.ts';

export interface EtcdUsageInput {
  readonly cluster: EtcdCluster;
  /** Wait until every member is healthy, so that one of them may be paused. */
  readonly whenHealthy?: boolean;
  /** With `whenHealthy`: leave out members that do not respond, instead of waiting for them. */
  readonly skipDown?: boolean;
}

export const etcdUpkeepQueries = (etcdFor: EtcdAccessLookup) => ({
  /** Returns the database size and quota of each member, and the cluster's alarms. */
  'etcd.usage': asActivity("read etcd's size and alarms", (input: EtcdUsageInput) =>
    input.whenHealthy
      ? readHealthyEtcdUsage(etcdFor(input.cluster), input)
      : readEtcdUsage(etcdFor(input.cluster), input.cluster),
  ),
});

/** @throws {NotYet} unless every member is healthy */
export async function readHealthyEtcdUsage(
  access: EtcdAccess,
  { cluster, skipDown }: EtcdUsageInput,
): Promise<EtcdUsage> {
  const all = await readEtcdUsage(access, cluster);
  const usage = skipDown ? withoutDownMembers(all) : all;
  const problem = whyNotDefragmentNow(usage);
  if (problem === undefined) return usage;
  throw new NotYet(`waiting for the members of the ${cluster} etcd: ${problem}`, 1_000);
}
