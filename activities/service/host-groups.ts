/**
 * Publishes the host names of the nodes that each service is placed on, as `/groups/<service>` in the discovery etcd.
 * The list is derived from node labels, so it stays correct after a roll, a node replacement, an undo or a restore.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PLACEMENT_GROUPS_PREFIX } from '../../domain/discovery/keys.ts';
import { readEtcdKeysWithPrefix, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { connectKubernetes, watchKubernetesCollection } from '../cloud/kubernetes/client.ts';
import { hostNamesByService } from '../cloud/kubernetes/placements.ts';
import type { ServicesAccess } from './access.ts';
import { ChangeCounter, restartWatchUntilAborted } from './watch-changes.ts';

/** Resync interval when no node changes. */
const EVERY_MS = 60_000;
/** Minimum pause after a successful and after a failed sync. */
const PAUSE_MS = { done: 500, failed: 5_000 };

/** Keeps each service's host list in etcd up to date until aborted. Every border runs this and writes the same. */
export async function syncServiceHostListsToEtcd(
  access: ServicesAccess,
  signal: AbortSignal,
  onFailure: (error: unknown) => void,
): Promise<void> {
  const changes = new ChangeCounter();
  void restartWatchUntilAborted(signal, () =>
    watchKubernetesCollection(access.kubernetes, '/api/v1/nodes', signal, changes.note),
  );
  while (!signal.aborted) {
    const { count } = changes;
    try {
      await writeGroups(access, AbortSignal.any([signal, AbortSignal.timeout(EVERY_MS)]));
      await sleep(PAUSE_MS.done, undefined, { signal });
      await changes.after(count, EVERY_MS, signal);
    } catch (error) {
      if (signal.aborted) return;
      onFailure(error);
      await sleep(PAUSE_MS.failed, undefined, { ref: false });
    }
  }
}

async function writeGroups({ kubernetes, discovery }: ServicesAccess, signal: AbortSignal): Promise<void> {
  const groups = await hostNamesByService(connectKubernetes(kubernetes, signal));
  const wanted = new Map(
    [...groups].map(([service, hosts]) => [PLACEMENT_GROUPS_PREFIX + service, JSON.stringify(hosts)]),
  );
  await withDiscoveryEtcd(discovery, async (client) => {
    const { entries } = await readEtcdKeysWithPrefix(client, PLACEMENT_GROUPS_PREFIX);
    const existing = new Map(entries.map(({ key, value }) => [key, value]));
    for (const [key, value] of wanted)
      if (existing.get(key) !== value) await client.put(key).value(value).exec();
    for (const key of existing.keys()) if (!wanted.has(key)) await client.delete().key(key).exec();
  });
}
