/** Defragments the members of an etcd cluster one at a time. The calling operation must hold the zone lock. */
import { MINUTE } from '../../domain/durations.ts';
import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { DEFRAGMENT_MS, membersToDefragment, type DefragmentedMember } from '../../domain/etcd/upkeep.ts';
import type { Operation } from '../runtime/operation.ts';
import { ZonewrightError } from '../../domain/errors.ts';

export interface DefragmentOptions {
  /** Defragment every member, however little that frees. */
  readonly force?: boolean;
  /** First discard all old revisions. Clients that watch or list at an old revision have to list again. */
  readonly compact?: boolean;
  /** Leave out members that do not respond, instead of waiting for them. */
  readonly skipDown?: boolean;
  /** The time, in epoch milliseconds, after which no further member is started. */
  readonly deadline?: number;
}

const HEALTHY_MS = 5 * MINUTE;

/**
 * Defragments each member for which that is worthwhile, the leader last. With `force` and `compact`, no overwritten or
 * deleted value remains in any member's database file. The border must serve `etcd.usage` and `etcd.defragment`.
 */
export async function defragmentEtcd(
  operation: Operation,
  zone: string,
  cluster: EtcdCluster,
  { force = false, compact = false, skipDown = false, deadline = Infinity }: DefragmentOptions = {},
): Promise<DefragmentedMember[]> {
  const done: DefragmentedMember[] = [];
  let compactTo: string | undefined;
  for (;;) {
    // The leader can change, so the next member is chosen each time.
    const usage = await operation.waitFor['etcd.usage'](
      { cluster, skipDown, whenHealthy: true },
      { what: `all members of the ${cluster} etcd to be healthy`, giveUpMs: HEALTHY_MS, zone },
    );
    const next = membersToDefragment(usage, force).find(({ name }) =>
      done.every(({ member }) => member !== name),
    );
    if (next === undefined) return done;
    if (Date.now() > deadline)
      throw new ZonewrightError(
        'GaveUp',
        `Cannot defragment ${next.name} of the ${cluster} etcd: the time limit has passed`,
      );
    if (compact) compactTo ??= usage.revision;
    const { id, name, database } = next;
    const attemptMs = 2 * DEFRAGMENT_MS + MINUTE;
    const what = `${name} of the ${cluster} etcd to be defragmented`;
    const { sizeBytes } = await operation.asStep(
      `defragment/${cluster}/${name}`,
      () =>
        operation.waitFor['etcd.defragment'](
          { cluster, id, skipDown, ...(compactTo === undefined ? {} : { compactTo }) },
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
