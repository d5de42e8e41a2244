/** Keeps a dead machine from holding up a roll or its rollback, and so the lock that the machine's replacement needs. */
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { hasStoppedReporting } from '../cloud/kubernetes/nodes.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { portState } from '../../connections/tcp.ts';
import { listInstancePods, type PodSelection } from './instance-pods.ts';
import type { KubernetesClients } from './stateful-sets.ts';

/** Most waits end sooner, and so need not list the nodes. */
const LATE_MS = 10_000;

/** The nodes whose kubelets are silent. */
export async function silentNodes({ core }: KubernetesClients): Promise<string[]> {
  return (await core.listNode()).items
    .filter(hasStoppedReporting)
    .flatMap(({ metadata }) => metadata?.name ?? []);
}

/** The silent nodes, once a wait has become long. */
export const lostNodes = async (cluster: KubernetesClients): Promise<string[]> =>
  activityAgeMs() < LATE_MS ? [] : silentNodes(cluster);

/** Deletes the pods that wait for a silent kubelet to start or stop them. A StatefulSet would wait for ever. */
export async function deleteStrandedPods(
  cluster: KubernetesClients,
  { service, generation }: PodSelection,
): Promise<void> {
  const lost = await lostNodes(cluster);
  if (lost.length === 0) return;
  const pods = await listInstancePods(cluster, service, generation);
  for (const { name, namespace, uid } of pods.filter(
    ({ node, isLeaving, isUp }) => lost.includes(node) && (isLeaving || !isUp),
  ))
    await undefinedIf404(
      cluster.core.deleteNamespacedPod({
        name,
        namespace,
        body: { gracePeriodSeconds: 0, preconditions: { uid } },
      }),
    );
}

const PROBE_MS = 2_000;
const REMEMBER_MS = 15_000;
const probes = new Map<string, { readonly at: number; readonly isDead: Promise<boolean> }>();

/** Whether a border accepts no HTTP connections. A border whose router has only stopped reporting still serves old routes. */
export function isBorderDead(address: string): Promise<boolean> {
  const last = probes.get(address);
  if (last && performance.now() - last.at < REMEMBER_MS) return last.isDead;
  const isDead = Promise.all([80, 443].map((port) => portState({ host: address, port }, PROBE_MS))).then(
    (states) => states.every((state) => state === 'unreachable'),
  );
  probes.set(address, { at: performance.now(), isDead });
  return isDead;
}
