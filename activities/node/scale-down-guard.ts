/** Ends the automatic removal of a node as soon as the node turns out to be needed. The operation then rolls back. */
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { ZonewrightError } from '../../domain/errors.ts';
import { relationsOf } from '../autoscaling/pod-relations.ts';
import { whyNodeItselfStays, whyPodKeepsNode } from '../autoscaling/removal-checks.ts';
import { listUnschedulablePods, schedulerMessage } from '../autoscaling/snapshot.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { summarizePod, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { lacksRoom, NO_ROOM_MS } from './surge-pods.ts';

export interface ScaleDownOptions {
  /** When the automatic removal began, ISO 8601. Absent for any other drain. */
  readonly scaleDownSince?: string | undefined;
}

/** Allowed clock skew between the API server and the workflow. */
const CLOCK_SKEW_MS = 5_000;

export const keepNode = (why: string): ZonewrightError =>
  new ZonewrightError('Conflict', `The node stays, because ${why}`);

/** Affinities count a pod until it has terminated, so the pod that replaces it can be pending for that long. */
function mayWaitForPredecessor(pod: V1Pod): boolean {
  const { affinities = [], antiAffinities = [] } = relationsOf(pod) ?? {};
  const waitMs = (pod.spec?.terminationGracePeriodSeconds ?? 30) * 1_000 + NO_ROOM_MS;
  return (
    affinities.length + antiAffinities.length > 0 &&
    Date.now() < Number(pod.metadata?.creationTimestamp) + waitMs
  );
}

/**
 * Lets the scheduler judge a removal: every pod that was created since its start must find a node. Jobs are exempt, because a
 * CronJob whose pods never run would fail each removal.
 *
 * @throws {ZonewrightError} `Conflict`
 */
export async function assertNewPodsFindNodes(cluster: KubernetesApis, since: string): Promise<void> {
  const reasons = await listUnschedulablePods(cluster, (pod) => {
    const { createdAt, controller, pod: name } = summarizePod(pod);
    const isNew = Date.parse(createdAt) >= Date.parse(since) - CLOCK_SKEW_MS && controller !== 'Job';
    return isNew && lacksRoom(pod) && !mayWaitForPredecessor(pod)
      ? `${name} finds no other place: ${schedulerMessage(pod)}`
      : undefined;
  });
  const why = reasons.find(Boolean);
  if (why !== undefined) throw keepNode(why);
}

/** @throws {ZonewrightError} `Conflict`, for example if a pod with data has arrived just before the cordon */
export async function assertNodeMayGo(
  cluster: KubernetesApis,
  node: V1Node,
  pods: readonly V1Pod[],
): Promise<void> {
  if (nodeNotReadyReason(node) !== undefined) throw keepNode('it is not ready');
  const { items: volumes } = await cluster.core.listPersistentVolume();
  const why = whyNodeItselfStays(node, volumes) ?? pods.map(whyPodKeepsNode).find(Boolean);
  if (why !== undefined) throw keepNode(why);
}
