/** Starts surge pods before a drain evicts their originals, and stops them once the originals serve on other nodes. */
import type { V1Pod } from '@kubernetes/client-node';
import { isSurgePod } from '../../domain/services/kubernetes/surge-pods.ts';
import { httpStatusOfKubernetesError, kubernetesErrorReason } from '../cloud/kubernetes/errors.ts';
import { listDisruptionBudgets, summarizePod, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from '../service/access.ts';
import {
  createSurgePod,
  deleteSurgePod,
  findSurgePodCandidates,
  giveUpSurgePod,
  listSurgePods,
  renewSurgePod,
  serves,
  type SurgePod,
  type SurgePodCandidate,
} from '../service/surge-pod-sets.ts';
import type { EvictionOptions } from './evictions.ts';
import type { EvictionStatus } from '../service/pod-draining.ts';
import { isRouted, stopSurgePod, whyDown } from '../service/stop-surge-pods.ts';

export interface SurgePodOptions extends EvictionOptions {
  readonly node: string;
  /** The services that must get no surge pods. If this is absent, surge pods are disabled for all services. */
  readonly withoutSurge?: readonly string[] | undefined;
}

interface Drain extends SurgePodOptions {
  readonly cluster: KubernetesApis;
  readonly access: ServicesAccess;
}

const RENEW_MS = 15_000;
/** How long a pod may be without a node before the zone counts as having no room for it. */
export const NO_ROOM_MS = 10_000;
/** How long an optional surge pod may take to start. */
const START_MS = 300_000;

/** Advances every surge pod of a drain by one step. Returns what the drain must wait for, such as pods that it may not evict yet. */
export async function advanceSurgePods(drain: Drain, pods: readonly V1Pod[]): Promise<EvictionStatus[]> {
  const { cluster, node, withoutSurge, skipBudgets } = drain;
  const surgePods = withoutSurge === undefined ? [] : await listSurgePods(cluster, node);
  const lacking = pods.filter(
    (pod) => !surgePods.some(({ original }) => original?.metadata?.uid === pod.metadata?.uid),
  );
  // Surge pods that run on this node belong to another node's drain, which will stop them.
  const foreign = skipBudgets
    ? []
    : pods.filter((pod) => isSurgePod(summarizePod(pod)) && !summarizePod(pod).withdrawn);
  const started = (await candidatesAmong(drain, lacking)).map((one) => start(drain, one));
  return [
    ...(await Promise.all([...started, ...surgePods.map((one) => advance(drain, one, pods))])),
    ...foreign.map((pod) => held(pod, 'it is the surge pod of an instance that is still moving')),
  ].filter((wait) => wait !== undefined);
}

export const held = (pod: V1Pod, because: string): EvictionStatus => ({
  blocked: { pod: summarizePod(pod).pod, by: 'eviction', because },
});

async function candidatesAmong(
  { cluster, withoutSurge, skipBudgets, terminatesAt }: Drain,
  pods: readonly V1Pod[],
): Promise<readonly SurgePodCandidate[]> {
  if (withoutSurge === undefined || skipBudgets || pods.length === 0) return [];
  const budgets = await listDisruptionBudgets(cluster);
  const all = await findSurgePodCandidates(cluster, pods, budgets, terminatesAt !== undefined);
  return all.filter(({ service }) => !withoutSurge.includes(service));
}

async function start({ cluster }: Drain, candidate: SurgePodCandidate): Promise<EvictionStatus | undefined> {
  const { pod, need } = candidate;
  try {
    await createSurgePod(cluster, candidate);
    return held(pod, 'waiting for its surge pod to be created');
  } catch (error) {
    // A quota or an admission policy can refuse the surge pod.
    if (![400, 403, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
    return need === 'optional'
      ? undefined
      : held(pod, `its surge pod was refused: ${kubernetesErrorReason(error)}`);
  }
}

/** @param pods the pods that the drain still waits for */
async function advance(
  drain: Drain,
  surgePod: SurgePod,
  pods: readonly V1Pod[],
): Promise<EvictionStatus | undefined> {
  const { cluster, node } = drain;
  const { pod, original, isOptional, isSurplus } = surgePod;
  if (Date.now() > surgePod.renewedAt + RENEW_MS) await renewSurgePod(cluster, surgePod);
  if (original?.spec?.nodeName === node && !isSurplus) {
    if (serves(original)) return holdOriginal(drain, surgePod, original);
    // An evicted pod finishes shortly before it is deleted. The drain must not end in between.
    if (pods.some(({ metadata }) => metadata?.uid === original.metadata?.uid)) return undefined;
  }
  // The surge pod may have taken the only place that has enough CPU or memory.
  if (isOptional && lacksRoom(original) && pod?.spec?.nodeName) {
    await deleteSurgePod(cluster, surgePod);
    return undefined;
  }
  return stopSurgePod(drain, surgePod);
}

/** Returns why the original must keep serving, or `undefined` once it may go. */
async function holdOriginal(
  drain: Drain,
  surgePod: SurgePod,
  original: V1Pod,
): Promise<EvictionStatus | undefined> {
  const { cluster, access, skipBudgets, terminatesAt } = drain;
  const { pod, service, isOptional, isGivenUp, createdAt } = surgePod;
  if (isGivenUp) return undefined;
  if (pod && summarizePod(pod).withdrawn) {
    await stopSurgePod(drain, surgePod);
    return held(original, 'waiting for an earlier surge pod to stop');
  }
  if (await isRouted(access, service, pod)) return undefined;
  const isLate = Date.now() > createdAt + (pod?.spec?.nodeName ? START_MS : NO_ROOM_MS);
  // If AWS is about to terminate the machine, keep trying: the replacement machine may still add capacity.
  if (terminatesAt === undefined && (skipBudgets || (isOptional && isLate)))
    await giveUpSurgePod(cluster, surgePod);
  return skipBudgets
    ? undefined
    : held(original, `waiting for its surge pod to serve: ${await whyDown(cluster, pod)}`);
}

export const lacksRoom = (pod: V1Pod | undefined): boolean =>
  pod !== undefined &&
  !pod.spec?.nodeName &&
  Date.now() > Number(pod.metadata?.creationTimestamp) + NO_ROOM_MS;
