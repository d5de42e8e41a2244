/** Checks the pods that stay on a node during its drain: those of DaemonSets, and static pods. */
import type { V1Pod } from '@kubernetes/client-node';
import { NotYet } from '../../domain/errors.ts';
import type { ActiveNode } from '../../domain/node-roll/record.ts';
import { isPodFinished } from '../../domain/zone/kubernetes/pods.ts';
import { listPodsOnNode, summarizePod, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { workloadNameOfPod } from '../cloud/kubernetes/workloads.ts';
import { whyNotReady } from '../node/unready-pods.ts';

async function listDaemons(cluster: KubernetesApis, node: string): Promise<V1Pod[]> {
  return (await listPodsOnNode(cluster, node)).filter((pod) => {
    const view = summarizePod(pod);
    return (view.mirror || view.controller === 'DaemonSet') && !isPodFinished(view) && !view.endsBy;
  });
}

const nameOf = (pod: V1Pod): string => workloadNameOfPod(pod) ?? `Pod ${summarizePod(pod).pod}`;

const containersOf = ({ status }: V1Pod): string[] =>
  (status?.containerStatuses ?? []).flatMap(({ containerID }) => containerID?.slice(-12) ?? []);

export async function noteDaemons(
  cluster: KubernetesApis,
  node: string,
): Promise<Pick<ActiveNode, 'containers' | 'unready'>> {
  const pods = await listDaemons(cluster, node);
  return {
    containers: pods.flatMap(containersOf),
    unready: pods.filter((pod) => !summarizePod(pod).ready).map(nameOf),
  };
}

/**
 * @param mustBeNew set after a reboot. Until the kubelet has caught up, the old containers are still reported as ready.
 * @throws {NotYet}
 */
export async function requireDaemons(
  cluster: KubernetesApis,
  node: string,
  { containers = [], unready = [] }: ActiveNode,
  mustBeNew: boolean,
): Promise<void> {
  for (const pod of await listDaemons(cluster, node)) {
    if (unready.includes(nameOf(pod))) continue;
    if (!summarizePod(pod).ready)
      throw new NotYet(`${nameOf(pod)} is not ready on ${node}: ${await whyNotReady(cluster, pod)}`, 1_000);
    if (mustBeNew && containersOf(pod).some((id) => containers.includes(id)))
      throw new NotYet(`${nameOf(pod)} has not started again on ${node}`, 1_000);
  }
}
