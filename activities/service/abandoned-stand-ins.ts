/**
 * Stops the stand-ins that no drain looks after: those of a terminated operation, of a machine that died during its
 * drain, or from a restored backup. Every border runs this. It needs no zone lock, because it touches only stand-ins.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import { podNameOf, setPodDeregistered, summarizePod } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from './access.ts';
import { readServiceRouting } from './routing.ts';
import { deleteStandIn, listStandIns, renewStandIn, serves } from './stand-in-sets.ts';

const EVERY_MS = 20_000;
const ABANDONED_MS = 60_000;

export async function keepStoppingAbandonedStandIns(
  access: ServicesAccess,
  signal: AbortSignal,
  onFailure: (error: unknown) => void,
): Promise<void> {
  while (await sleep(EVERY_MS, true, { signal }).catch(() => false))
    await stopAbandonedStandIns(access, AbortSignal.any([signal, AbortSignal.timeout(EVERY_MS)])).catch(
      onFailure,
    );
}

/** Deregisters each abandoned stand-in whose original serves. A later call deletes it, after its `drain_seconds`. */
export async function stopAbandonedStandIns(
  access: ServicesAccess,
  signal: AbortSignal,
  now = Date.now(),
): Promise<void> {
  const cluster = connectKubernetes(access.kubernetes, signal);
  for (const standIn of await listStandIns(cluster)) {
    const { pod, original, service, isSurplus, renewedAt } = standIn;
    if (now < renewedAt + ABANDONED_MS) continue;
    if (!pod?.spec?.nodeName) await deleteStandIn(cluster, standIn);
    else if (summarizePod(pod).withdrawn) {
      const { definition } = await readServiceRouting(access.discovery, service);
      if (now >= renewedAt + (definition?.drainSeconds ?? 0) * 1_000) await deleteStandIn(cluster, standIn);
    } else if (isSurplus || serves(original)) {
      await renewStandIn(cluster, standIn);
      await setPodDeregistered(cluster, podNameOf(pod), 'border');
    }
  }
}
