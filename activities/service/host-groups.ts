/**
 * Static discovery: `/groups/<service>` follows the labels by which Kubernetes places services. So it is right whatever has changed
 * them: a roll, a node that steps in for another, an undo, a restore.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { GROUPS } from '../../domain/discovery/keys.ts';
import { readPrefix, withDiscovery } from '../cloud/etcd/discovery.ts';
import { connectKubernetes, watchList } from '../cloud/kubernetes/client.ts';
import { hostGroups } from '../cloud/kubernetes/placements.ts';
import type { ServicesAccess } from './access.ts';
import { Changes, repeated } from './watch-changes.ts';

/** A round is made after this time though nothing was heard. */
const EVERY_MS = 60_000;
/** Between two rounds, however many nodes change; and after one that failed. */
const PAUSE_MS = { done: 500, failed: 5_000 };

/** Keeps the groups until the signal is aborted. Every border does, and all come to the same. */
export async function keepHostGroups(
  access: ServicesAccess,
  signal: AbortSignal,
  onFailure: (error: unknown) => void,
): Promise<void> {
  const changes = new Changes();
  void repeated(signal, () => watchList(access.kubernetes, '/api/v1/nodes', signal, changes.note));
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
  const groups = await hostGroups(connectKubernetes(kubernetes, signal));
  const wanted = new Map([...groups].map(([service, hosts]) => [GROUPS + service, JSON.stringify(hosts)]));
  await withDiscovery(discovery, async (client) => {
    const { entries } = await readPrefix(client, GROUPS);
    const there = new Map(entries.map(({ key, value }) => [key, value]));
    for (const [key, value] of wanted)
      if (there.get(key) !== value) await client.put(key).value(value).exec();
    for (const key of there.keys()) if (!wanted.has(key)) await client.delete().key(key).exec();
  });
}
