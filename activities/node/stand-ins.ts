/** Starts stand-ins before a drain evicts their originals, and stops them once the originals serve on other nodes. */
import type { V1Pod } from '@kubernetes/client-node';
import { isStandIn } from '../../domain/services/kubernetes/stand-ins.ts';
import { httpStatusOfKubernetesError, kubernetesErrorReason } from '../cloud/kubernetes/errors.ts';
import { listDisruptionBudgets, summarizePod, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from '../service/access.ts';
import {
  createStandIn,
  deleteStandIn,
  findStandInCandidates,
  giveUpStandIn,
  listStandIns,
  renewStandIn,
  serves,
  type StandIn,
  type StandInCandidate,
} from '../service/stand-in-sets.ts';
import type { EvictionOptions } from './evictions.ts';
import type { EvictionStatus } from '../service/pod-draining.ts';
import { isRouted, stopStandIn, whyDown } from '../service/stop-stand-ins.ts';

export interface StandInOptions extends EvictionOptions {
  readonly node: string;
  /** The services that must get no stand-ins. If this is absent, stand-ins are disabled for all services. */
  readonly withoutSurge?: readonly string[] | undefined;
}

interface Drain extends StandInOptions {
  readonly cluster: KubernetesApis;
  readonly access: ServicesAccess;
}

const RENEW_MS = 15_000;
/** How long a pod may be without a node before the zone counts as having no room for it. */
const NO_ROOM_MS = 10_000;
/** How long an optional stand-in may take to start. */
const START_MS = 300_000;

/** Advances every stand-in of a drain by one step. Returns the pods that can be evicted now, and what else to wait for. */
export async function advanceStandIns(
  drain: Drain,
  pods: readonly V1Pod[],
): Promise<{ readonly free: readonly V1Pod[]; readonly waits: readonly EvictionStatus[] }> {
  const { cluster, node, withoutSurge, skipBudgets } = drain;
  const standIns = withoutSurge === undefined ? [] : await listStandIns(cluster, node);
  const lacking = pods.filter(
    (pod) => !standIns.some(({ original }) => original?.metadata?.uid === pod.metadata?.uid),
  );
  // Stand-ins that run on this node belong to another node's drain, which will stop them.
  const foreign = skipBudgets
    ? []
    : pods.filter((pod) => isStandIn(summarizePod(pod)) && !summarizePod(pod).withdrawn);
  const started = (await candidatesAmong(drain, lacking)).map((one) => start(drain, one));
  const waits = [
    ...(await Promise.all([...started, ...standIns.map((one) => advance(drain, one, pods))])),
    ...foreign.map((pod) => held(pod, 'it stands in for an instance that is still moving')),
  ].filter((wait) => wait !== undefined);
  const free = pods.filter((pod) => !waits.some(({ blocked }) => blocked?.pod === summarizePod(pod).pod));
  return { free, waits };
}

const held = (pod: V1Pod, because: string): EvictionStatus => ({
  blocked: { pod: summarizePod(pod).pod, by: 'eviction', because },
});

async function candidatesAmong(
  { cluster, withoutSurge, skipBudgets, terminatesAt }: Drain,
  pods: readonly V1Pod[],
): Promise<readonly StandInCandidate[]> {
  if (withoutSurge === undefined || skipBudgets || pods.length === 0) return [];
  const budgets = await listDisruptionBudgets(cluster);
  const all = await findStandInCandidates(cluster, pods, budgets, terminatesAt !== undefined);
  return all.filter(({ service }) => !withoutSurge.includes(service));
}

async function start({ cluster }: Drain, candidate: StandInCandidate): Promise<EvictionStatus | undefined> {
  const { pod, need } = candidate;
  try {
    await createStandIn(cluster, candidate);
    return held(pod, 'waiting for its stand-in to be created');
  } catch (error) {
    // A quota or an admission policy can refuse the stand-in.
    if (![400, 403, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
    return need === 'optional'
      ? undefined
      : held(pod, `its stand-in was refused: ${kubernetesErrorReason(error)}`);
  }
}

/** @param pods the pods that the drain still waits for */
async function advance(
  drain: Drain,
  standIn: StandIn,
  pods: readonly V1Pod[],
): Promise<EvictionStatus | undefined> {
  const { cluster, node } = drain;
  const { pod, original, isOptional, isSurplus } = standIn;
  if (Date.now() > standIn.renewedAt + RENEW_MS) await renewStandIn(cluster, standIn);
  if (original?.spec?.nodeName === node && !isSurplus) {
    if (serves(original)) return holdOriginal(drain, standIn, original);
    // An evicted pod finishes shortly before it is deleted. The drain must not end in between.
    if (pods.some(({ metadata }) => metadata?.uid === original.metadata?.uid)) return undefined;
  }
  // The stand-in may have taken the only place that has enough CPU or memory.
  if (isOptional && lacksRoom(original) && pod?.spec?.nodeName) {
    await deleteStandIn(cluster, standIn);
    return undefined;
  }
  return stopStandIn(drain, standIn);
}

/** Returns why the original must keep serving, or `undefined` once it may go. */
async function holdOriginal(
  drain: Drain,
  standIn: StandIn,
  original: V1Pod,
): Promise<EvictionStatus | undefined> {
  const { cluster, access, skipBudgets, terminatesAt } = drain;
  const { pod, service, isOptional, isGivenUp, createdAt } = standIn;
  if (isGivenUp) return undefined;
  if (pod && summarizePod(pod).withdrawn) {
    await stopStandIn(drain, standIn);
    return held(original, 'waiting for an earlier stand-in to stop');
  }
  if (await isRouted(access, service, pod)) return undefined;
  const isLate = Date.now() > createdAt + (pod?.spec?.nodeName ? START_MS : NO_ROOM_MS);
  // If AWS is about to terminate the machine, keep trying: the replacement machine may still add capacity.
  if (terminatesAt === undefined && (skipBudgets || (isOptional && isLate)))
    await giveUpStandIn(cluster, standIn);
  return skipBudgets
    ? undefined
    : held(original, `waiting for its stand-in to serve: ${await whyDown(cluster, pod)}`);
}

export const lacksRoom = (pod: V1Pod | undefined): boolean =>
  pod !== undefined &&
  !pod.spec?.nodeName &&
  Date.now() > Number(pod.metadata?.creationTimestamp) + NO_ROOM_MS;
