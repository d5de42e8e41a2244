import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { truncate } from '../../domain/text/truncate.ts';
import { NotYet } from '../../domain/errors.ts';
import { formatTime } from '../../domain/text/time.ts';
import {
  blockedPodsFingerprint,
  blockedPodsText,
  type BlockedPod,
} from '../../domain/zone/kubernetes/drain.ts';
import { wasPodCreatedAfterCordon, isPodFinished, needsEviction } from '../../domain/zone/kubernetes/pods.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { instanceIdOfNode, readNode, nodeUid, nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { listPodsOnNode, summarizePod } from '../cloud/kubernetes/pods.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from '../service/access.ts';
import { retryWithinAttempt, type RetryOptions } from '../runtime/polling.ts';
import { addMissingTakeoverNodes } from './drain-handlers.ts';
import { advanceEvictions } from './evictions.ts';
import { holdLastPods, type LastPodOptions } from './last-pods.ts';
import { leaveLoadBalancers } from './load-balancers.ts';
import { advanceSurgePods, type SurgePodOptions } from './surge-pods.ts';
import type { EvictionStatus } from '../service/pod-draining.ts';
import { assertNewPodsFindNodes, assertNodeMayGo } from './scale-down-guard.ts';
import { waitForReplacements, type RestartOptions } from './restarted-pods.ts';

/** Only a zone has a discovery etcd, and the services whose instances need it. */
export type DrainAccess = ServicesAccess | { readonly kubernetes: KubernetesAccess };

export interface DrainInput extends SurgePodOptions, RestartOptions, LastPodOptions {
  /** The EC2 instance of a zone's node. */
  readonly instanceId?: string | undefined;
  /** UID of the Node object when the operation first read it. */
  readonly uid: string;
  /** When the node was cordoned, ISO 8601. */
  readonly cordonedAt: string;
  /** The drain state that the caller last saw. The activity returns when it changes, or at once if it is omitted. */
  readonly known?: { readonly ready: boolean; readonly blocked: string };
  /** Set until the caller has waited for the load balancers that the result's `loadBalancers` names. */
  readonly reportsLoadBalancers?: boolean;
}

export interface DrainResult {
  /** `empty`: no pods are left to evict. `gone`: the node no longer exists. `left`: some pods remain. */
  readonly state: 'empty' | 'gone' | 'left';
  readonly ready: boolean;
  readonly blocked: readonly BlockedPod[];
  /** When the last grace or drain period of the terminating pods ends, ISO 8601. */
  readonly until?: string;
  /** The DNS names of load balancers that must drain the node before the drain can go on. Only AWS knows when they have. */
  readonly loadBalancers?: readonly string[];
}

const DELAY_MS = 1_000;

/**
 * Minimum time before returning a changed list of blocked pods. The list changes with every eviction, and each
 * result grows the workflow history. In between, the wait reason shows the current list.
 */
const REPORT_INTERVAL_MS = 20_000;
const isDue = (): boolean => activityAgeMs() >= REPORT_INTERVAL_MS;

/**
 * Waits until the kubelet reports all volumes unmounted, a few seconds after the pods are gone. If the machine is
 * terminated earlier, Kubernetes waits six minutes before attaching the volumes to another node.
 *
 * @param staying pods that are not evicted. If one has a volume claim, the check is skipped, because the node status
 *   does not show which pod uses a volume.
 */
function requireUnmounted({ metadata, status }: V1Node, staying: readonly V1Pod[]): void {
  const volumes = staying
    .filter((pod) => !isPodFinished(summarizePod(pod)))
    .flatMap(({ spec }) => spec?.volumes ?? []);
  const used = status?.volumesInUse ?? [];
  if (used.length === 0 || volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)) return;
  throw new NotYet(
    `waiting for node "${metadata?.name}" to unmount ${truncate(used.join(', '), 500)}`,
    DELAY_MS,
  );
}

/** A drain has many short stages, and Temporal would wait a second before each. */
const FAST_POLLING: RetryOptions = {
  isWaitedFor: (error) => error instanceof NotYet && error.nextDelayMs <= DELAY_MS,
  pauseMs: 200,
  attemptMs: 3_000,
  youngMs: 30_000,
};

export const drainMutations = (access: DrainAccess) => ({
  /**
   * Takes a node out of load balancers and evicts its pods, respecting disruption budgets, router connection draining and
   * grace periods. Returns when the node is gone, when it is empty and its surge pods have stopped, when its readiness
   * changes, when the caller must wait for load balancers, or (rate-limited) when the blocked pods change.
   */
  'node.drain': asActivity('drain the node', async (drain: DrainInput): Promise<DrainResult> => {
    const signal = Context.current().cancellationSignal;
    const node = drain.terminatesAt && (await readDrainedNode(access, drain, signal));
    if (node && 'discovery' in access) await addMissingTakeoverNodes(access, node, signal);
    return retryWithinAttempt(() => advanceDrain(access, drain, signal), FAST_POLLING);
  }),
});

async function readDrainedNode(
  { kubernetes }: DrainAccess,
  { node: name, uid, instanceId }: DrainInput,
  signal: AbortSignal,
): Promise<V1Node | undefined> {
  const node = await readNode(kubernetes, name, signal);
  const isOtherInstance = node && instanceId !== undefined && instanceIdOfNode(node) !== instanceId;
  return node && nodeUid(node) === uid && !isOtherInstance ? node : undefined;
}

const withoutHeld = (pods: readonly V1Pod[], waits: readonly EvictionStatus[]): V1Pod[] =>
  pods.filter((pod) => !waits.some(({ blocked }) => blocked?.pod === summarizePod(pod).pod));

async function advanceDrain(
  access: DrainAccess,
  drain: DrainInput,
  signal: AbortSignal,
): Promise<DrainResult> {
  const cluster = connectKubernetes(access.kubernetes, signal);
  const [node, all] = await Promise.all([
    readDrainedNode(access, drain, signal),
    listPodsOnNode(cluster, drain.node),
  ]);
  if (!node) return { state: 'gone', ready: false, blocked: [] };
  const ready = nodeNotReadyReason(node) === undefined;
  const pods = all.filter((pod) => {
    const view = summarizePod(pod);
    return needsEviction(view) && !wasPodCreatedAfterCordon(view, drain.cordonedAt);
  });
  if (drain.scaleDownSince)
    await Promise.all([
      assertNodeMayGo(cluster, node, all),
      assertNewPodsFindNodes(cluster, drain.scaleDownSince),
    ]);
  const found = await leaveLoadBalancers(cluster, node);
  const waits = [
    ...('discovery' in access ? await advanceSurgePods({ ...drain, cluster, access }, pods) : []),
    ...(await waitForReplacements(cluster, drain, pods)),
  ];
  if (ready) waits.push(...(await holdLastPods(cluster, drain, withoutHeld(pods, waits))));
  const free = withoutHeld(pods, waits);
  const isEmpty = pods.length + waits.length === 0;
  // The repair of a node that is not ready does not wait for its connections.
  if (drain.reportsLoadBalancers && ready && found?.dnsNames.length && (found.needsPods || isEmpty))
    return { state: 'left', ready, blocked: [], loadBalancers: found.dnsNames };
  const balancers = found?.until === undefined ? undefined : found;
  if (isEmpty && balancers === undefined) {
    // The caller omits `known` once the drain has timed out.
    if (ready && drain.known !== undefined) requireUnmounted(node, all);
    return { state: 'empty', ready, blocked: [] };
  }
  const mustWait = free.length === 0 || (balancers?.needsPods && !drain.skipBudgets);
  const left = [...waits, ...(mustWait ? [] : await advanceEvictions(access, free, drain, signal))];
  if (balancers) return reportOrWait(drain, ready, [...left, balancers], 'load balancers to drop');
  const what =
    pods.length === 0
      ? 'services to recover from leaving'
      : `${pods.length} ${pods.length === 1 ? 'pod' : 'pods'} to leave`;
  return reportOrWait(drain, ready, left, what);
}

/** @throws {NotYet} unless the node's readiness or its blocked pods have changed since the workflow's last call */
function reportOrWait(
  { known, node }: DrainInput,
  ready: boolean,
  left: readonly EvictionStatus[],
  what: string,
): DrainResult {
  const blocked = left.flatMap((one) => one.blocked ?? []);
  const until = left
    .flatMap((one) => one.until ?? [])
    .toSorted()
    .at(-1);
  const hasChanged = known === undefined || (blockedPodsFingerprint(blocked) !== known.blocked && isDue());
  if (hasChanged || ready !== known.ready)
    return { state: 'left', ready, blocked, ...(until === undefined ? {} : { until }) };
  const why = [
    `waiting for ${what} node "${node}"`,
    ...(until === undefined ? [] : [`this may take until ${formatTime(until)}`]),
    ...(blocked.length > 0 ? [blockedPodsText(blocked)] : []),
  ];
  throw new NotYet(why.join('; '), Math.max(DELAY_MS, ...left.map(({ pauseMs = 0 }) => pauseMs)));
}
