/** A pod without a readiness probe is ready before its program listens. */
import { Context } from '@temporalio/activity';
import type { AnnouncedOutage } from '../../domain/services/health/route-guard.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import type { ServicesAccess } from '../service/access.ts';
import { connectKubernetesClients } from '../service/stateful-sets.ts';
import { portState } from '../../connections/tcp.ts';

/** After this long, a pod that does not listen is taken for broken. */
const MAX_START_MS = 180_000;
const TIMEOUT_MS = 1_000;
const MAX_PODS = 20;

/** True if a pod of these workloads refuses connections on all its ports, and may still begin to listen. */
export async function arePodsStarting(
  access: ServicesAccess,
  outages: readonly AnnouncedOutage[],
): Promise<boolean> {
  if (activityAgeMs() > MAX_START_MS) return false;
  const { core } = connectKubernetesClients(access.kubernetes, Context.current().cancellationSignal);
  for (const { namespace, selector: labelSelector, ports } of outages.flatMap((one) => one.unprobed ?? [])) {
    const { items } = await core.listNamespacedPod({ namespace, labelSelector, limit: MAX_PODS });
    const hosts = items.flatMap(({ metadata, status }) =>
      status?.phase === 'Running' && !metadata?.deletionTimestamp ? (status.podIP ?? []) : [],
    );
    const states = await Promise.all(
      hosts.map((host) => Promise.all(ports.map((port) => portState({ host, port }, TIMEOUT_MS)))),
    );
    if (ports.length > 0 && states.some((ofPod) => ofPod.every((state) => state === 'refused'))) return true;
  }
  return false;
}
