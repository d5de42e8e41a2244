/** Reads, cordons and uncordons the nodes of a cluster that is being rolled. */
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { sha256Hex } from '../../domain/hash.ts';
import type { NodeFacts } from '../../domain/node-roll/evidence.ts';
import { hasControlPlaneRole, type EtcdPods } from '../../domain/node-roll/quorum.ts';
import { CORDONED_BY_ROLL } from '../../domain/node-roll/record.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { retryOnConflict } from '../cloud/kubernetes/errors.ts';
import { nodeNotReadyReason, patchNode, readNode } from '../cloud/kubernetes/nodes.ts';
import { summarizePod } from '../cloud/kubernetes/pods.ts';
import { listRawAs } from '../cloud/kubernetes/raw-lists.ts';
import { releaseCordon } from '../node/cordons.ts';

export function factsOf(node: V1Node): NodeFacts {
  const { name = '', uid = '', labels = {} } = node.metadata ?? {};
  const { machineID, systemUUID, bootID = '', kubeletVersion = '' } = node.status?.nodeInfo ?? {};
  return {
    name,
    uid,
    machine: sha256Hex(`${machineID} ${systemUUID}`).slice(0, 10),
    bootId: bootID,
    kubeletVersion,
    notReady: nodeNotReadyReason(node),
    isCordoned: node.spec?.unschedulable === true,
    isControlPlane: hasControlPlaneRole(labels),
    labels,
  };
}

export const listNodeFacts = (
  access: KubernetesAccess,
  signal: AbortSignal,
  selector = '',
): Promise<NodeFacts[]> =>
  listRawAs(access, `/api/v1/nodes?labelSelector=${encodeURIComponent(selector)}`, signal, (node: V1Node) => [
    factsOf(node),
  ]);

export async function readEtcdPods(access: KubernetesAccess, signal: AbortSignal): Promise<EtcdPods> {
  const path = '/api/v1/namespaces/kube-system/pods?labelSelector=component=etcd';
  const pods = await listRawAs(access, path, signal, (pod: V1Pod) => {
    const { mirror, ready } = summarizePod(pod);
    return mirror ? [[pod.spec?.nodeName ?? '', ready] as const] : [];
  });
  return new Map(pods);
}

export const isCordonedByRoll = ({ metadata }: V1Node): boolean =>
  metadata?.annotations?.[CORDONED_BY_ROLL] !== undefined;

/** @param handedOver the nodes whose cordons the roll has left to the user */
export const listCordonedByRoll = (
  access: KubernetesAccess,
  signal: AbortSignal,
  handedOver: readonly string[] = [],
): Promise<string[]> =>
  listRawAs(access, '/api/v1/nodes?fieldSelector=spec.unschedulable=true', signal, (node: V1Node) =>
    isCordonedByRoll(node) || handedOver.includes(factsOf(node).name) ? [factsOf(node).name] : [],
  );

/** A node that is cordoned already gets no mark, and so stays cordoned afterwards. */
export const cordon = (access: KubernetesAccess, name: string, signal: AbortSignal): Promise<void> =>
  retryOnConflict(async () => {
    const node = await readNode(access, name, signal);
    if (node === undefined || node.spec?.unschedulable) return;
    await patchNode(
      access,
      node,
      { unschedulable: true, annotations: { [CORDONED_BY_ROLL]: 'true' } },
      signal,
    );
  });

/** Leaves a cordon to the user. Otherwise a later roll could lift a cordon that the user has set again since. */
export const handOverCordon = (access: KubernetesAccess, name: string, signal: AbortSignal): Promise<void> =>
  retryOnConflict(async () => {
    const node = await readNode(access, name, signal);
    if (node === undefined) return;
    await releaseCordon(access, node, { annotations: [CORDONED_BY_ROLL], uncordons: false }, signal);
  });

/** Also returns the node to its load balancers. */
export const uncordon = (access: KubernetesAccess, name: string, signal: AbortSignal): Promise<void> =>
  retryOnConflict(async () => {
    const node = await readNode(access, name, signal);
    if (node === undefined) return;
    const uncordons = isCordonedByRoll(node);
    await releaseCordon(
      access,
      node,
      { annotations: uncordons ? [CORDONED_BY_ROLL] : [], uncordons },
      signal,
    );
  });
