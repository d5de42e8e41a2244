/** Stops surge pods without cutting their requests: for a drain, for a change of their service, or once they are abandoned. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import {
  podNameOf,
  setPodDeregistered,
  summarizePod,
  whyPodIsDown,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from './access.ts';
import { readServiceRouting } from './routing.ts';
import {
  deleteSurgePod,
  listSurgePods,
  renewSurgePod,
  serves,
  instanceNumberOf,
  listSurgePodsIn,
  type SurgePod,
} from './surge-pod-sets.ts';
import type { V1Pod } from '@kubernetes/client-node';
import { NotYet } from '../../domain/errors.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { namespaceOf } from './instance-pods.ts';
import { drainStatus, type EvictionStatus } from './pod-draining.ts';

/** Deregisters, drains and deletes a surge pod, once its original serves. Returns `undefined` when it is deleted. */
export async function stopSurgePod(
  { cluster, access, operation }: { cluster: KubernetesApis; access: ServicesAccess; operation: string },
  surgePod: SurgePod,
): Promise<EvictionStatus | undefined> {
  const { pod, original, service, isSurplus, namespace, originalName } = surgePod;
  if (pod?.spec?.nodeName) {
    if (!summarizePod(pod).withdrawn) {
      if (!isSurplus && !(await isRouted(access, service, original))) {
        const because = `its surge pod stays until the instance serves again: ${await whyDown(cluster, original)}`;
        return { blocked: { pod: `${namespace}/${originalName}`, by: 'routers', because } };
      }
      await setPodDeregistered(cluster, podNameOf(pod), operation);
      return {};
    }
    const wait = await drainStatus(cluster, pod, await readEffectiveRouting(access, service));
    if (wait) return wait;
  }
  await deleteSurgePod(cluster, surgePod);
  return undefined;
}

export async function isRouted(
  access: ServicesAccess,
  service: string,
  pod: V1Pod | undefined,
): Promise<boolean> {
  if (pod === undefined || !serves(pod)) return false;
  const { hosts, definition } = await readEffectiveRouting(access, service);
  return definition === undefined || hosts.has(instanceNumberOf(pod));
}

export const whyDown = async ({ core }: KubernetesApis, pod: V1Pod | undefined): Promise<string> =>
  pod === undefined
    ? 'Kubernetes has not created the pod'
    : truncate(await whyPodIsDown(core, { ...podNameOf(pod), status: pod.status ?? {} }), 160);

/** Shorter than the timeout of `service.settle`, so that a surge pod cannot fail a committed change. */
const SURPLUS_MS = 240_000;

/**
 * Stops the surge pods of instances that a change has stopped. Kubernetes would delete them undrained with their generation.
 *
 * @throws {NotYet} until they are deleted
 */
export async function stopSurplusSurgePods(
  access: ServicesAccess,
  service: string,
  signal: AbortSignal,
): Promise<void> {
  const cluster = connectKubernetes(access.kubernetes, signal);
  const namespace = await namespaceOf({ access: access.kubernetes, signal }, service);
  const all = await listSurgePodsIn(cluster, [namespace]);
  const surplus = all.filter((one) => one.service === service && one.isSurplus);
  const waits = await Promise.all(
    surplus.map((one) => stopSurgePod({ cluster, access, operation: 'border' }, one)),
  );
  if (waits.some((wait) => wait !== undefined) && activityAgeMs() < SURPLUS_MS)
    throw new NotYet(`draining the surge pods of "${service}"`, 500);
}

const EVERY_MS = 20_000;
const ABANDONED_MS = 60_000;

/**
 * Stops the surge pods that a terminated operation, a machine's death during its drain, or a restore has left behind. Every
 * border runs this. It needs no zone lock, because it touches only surge pods.
 */
export async function keepStoppingAbandonedSurgePods(
  access: ServicesAccess,
  signal: AbortSignal,
  onFailure: (error: unknown) => void,
): Promise<void> {
  while (await sleep(EVERY_MS, true, { signal }).catch(() => false))
    await stopAbandonedSurgePods(access, AbortSignal.any([signal, AbortSignal.timeout(EVERY_MS)])).catch(
      onFailure,
    );
}

/** Deregisters each abandoned surge pod whose original serves. A later call deletes it, after its `drain_seconds`. */
export async function stopAbandonedSurgePods(
  access: ServicesAccess,
  signal: AbortSignal,
  now = Date.now(),
): Promise<void> {
  const cluster = connectKubernetes(access.kubernetes, signal);
  for (const surgePod of await listSurgePods(cluster)) {
    const { pod, original, service, isSurplus, renewedAt } = surgePod;
    if (now < renewedAt + ABANDONED_MS) continue;
    if (!pod?.spec?.nodeName) await deleteSurgePod(cluster, surgePod);
    else if (summarizePod(pod).withdrawn) {
      const { definition } = await readServiceRouting(access.discovery, service);
      if (now >= renewedAt + (definition?.drainSeconds ?? 0) * 1_000) await deleteSurgePod(cluster, surgePod);
    } else if (isSurplus || serves(original)) {
      await renewSurgePod(cluster, surgePod);
      await setPodDeregistered(cluster, podNameOf(pod), 'border');
    }
  }
}
