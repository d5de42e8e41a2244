/** Defragments the members of an etcd cluster one at a time. The calling operation must hold the zone lock. */
import { MINUTE } from '../../domain/durations.ts';
import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { DEFRAGMENT_MS, membersToDefragment, type EtcdUsage } from '../../domain/etcd/upkeep.ts';
import type { Operation } from '../runtime/operation.ts';

export interface DefragmentOptions {
  /** Defragment every member, however little that frees. */
  readonly force?: boolean;
  /** First discard all old revisions. Clients that watch or list at an old revision have to list again. */
  readonly compact?: boolean;
}

export interface DefragmentedMember {
  readonly cluster: EtcdCluster;
  readonly member: string;
  readonly beforeBytes: number;
  readonly afterBytes: number;
}

const HEALTHY_MS = 5 * MINUTE;

/** Waits until every member of the cluster is healthy, and returns their sizes. */
export const waitForHealthyEtcd = (
  operation: Operation,
  zone: string,
  cluster: EtcdCluster,
): Promise<EtcdUsage> =>
  operation.waitFor['etcd.usage'](
    { cluster, whenHealthy: true },
    { what: `all members of the ${cluster} etcd to be healthy`, giveUpMs: HEALTHY_MS, zone },
  );

/**
 * Defragments each member for which that is worthwhile, the leader last. With `force` and `compact`, no overwritten or
 * deleted value remains in any member's database file. The border must serve `etcd.usage` and `etcd.defragment`.
 */
export async function defragmentEtcd(
  operation: Operation,
  zone: string,
  cluster: EtcdCluster,
  { force = false, compact = false }: DefragmentOptions = {},
): Promise<DefragmentedMember[]> {
  const done: DefragmentedMember[] = [];
  let compactTo: string | undefined;
  for (;;) {
    // The leader can change, so the next member is chosen each time.
    const usage = await waitForHealthyEtcd(operation, zone, cluster);
    const next = membersToDefragment(usage, force).find(({ name }) =>
      done.every(({ member }) => member !== name),
    );
    if (next === undefined) return done;
    if (compact) compactTo ??= usage.revision;
    const { id, name, database } = next;
    const attemptMs = 2 * DEFRAGMENT_MS + MINUTE;
    const what = `${name} of the ${cluster} etcd to be defragmented`;
    const { sizeBytes } = await operation.asStep(
      `defragment/${cluster}/${name}`,
      () =>
        operation.waitFor['etcd.defragment'](
          { cluster, id, ...(compactTo === undefined ? {} : { compactTo }) },
          { what, attemptMs, giveUpMs: attemptMs + HEALTHY_MS, zone },
        ),
      `defragmenting ${name} of the ${cluster} etcd`,
    );
    done.push({
      cluster,
      member: name,
      beforeBytes: database?.sizeBytes ?? sizeBytes,
      afterBytes: sizeBytes,
    });
  }
}
