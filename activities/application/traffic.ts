/** Moves requests between a trial and the pods that it replaces: in the routers, and in Kubernetes Services. */
import pMap from 'p-map';
import type { DeploymentChange, DeploymentName } from '../../domain/applications/release.ts';
import { blockOfTemplate, TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';
import type { TrafficSplit } from '../../domain/discovery/traffic.ts';
import { DEREGISTERED_ANNOTATION, SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { readEffectiveRouting } from '../service/current-routing.ts';
import {
  listInstancePods,
  setPodsDeregistered,
  type InstancePod,
  listSelectedPods,
} from '../service/instance-pods.ts';
import { isEndpoint, serves } from '../service/kubernetes-services.ts';
import { requireReached } from '../service/reachability.ts';
import { outdatedRouters, registeredAddressMatchesPodIp } from '../service/routing.ts';
import { advanceSplit, changeTrafficSplit, requireApplied } from '../service/traffic.ts';
import { CONCURRENT_REQUESTS, type ApplicationCluster } from './cluster.ts';
import { deploymentRef, replicaSetRef, type ReplicaSet } from './deployments.ts';
import { isRestoredFirst, type Snapshot } from './snapshot.ts';
import type { Snapshots } from './snapshots.ts';
import { isTrial, podsNeededFor, type Deployment } from '../../domain/applications/deployment.ts';
import { steersTraffic } from '../../domain/applications/service-changes.ts';
import { mapWrites } from '../runtime/map-writes.ts';
import { valueAt } from '../../domain/unknown-values.ts';

const DELAY_MS = 250;

export interface Versioned extends DeploymentName {
  /** The `pod-template-hash` of the new version. */
  readonly hash: string;
}

export type CountedVersion = Versioned & Pick<DeploymentChange, 'count' | 'formerCount'>;

/**
 * True if a trial has too few pods for its share of the traffic, because the Deployment has been scaled up or pods were lost.
 *
 * @param healthyPods default: the trial's available pods
 */
export async function lacksCapacity(
  cluster: ApplicationCluster,
  version: CountedVersion,
  percent: number | undefined,
  healthyPods?: number,
): Promise<boolean> {
  if (!percent) return false;
  const [live, set] = await Promise.all([
    cluster.read<Deployment>(deploymentRef(version)),
    cluster.read<ReplicaSet>(replicaSetRef(version, version.hash)),
  ]);
  if (!live || !set || !isTrial(set)) return false;
  const replicas = live.spec.replicas === version.formerCount ? version.count : live.spec.replicas;
  // An equal share could be more than a canary's own, once its lost pods are back.
  const pods = percent === 100 ? (healthyPods ?? set.status?.availableReplicas ?? 0) : set.spec.replicas;
  return pods < podsNeededFor(percent, { ...live, spec: { ...live.spec, replicas } });
}

/** Gives every old and new pod an equal share of the traffic, in the routers and in Kubernetes Services. */
export async function shareTraffic(
  cluster: ApplicationCluster,
  version: Versioned,
  operation: string,
): Promise<void> {
  await changeTrafficSplit(cluster.access, version.service, (stored) =>
    stored?.operation === operation && stored.percent ? { ...stored, percent: undefined } : stored,
  );
  await readmitOldPods(cluster, version, operation);
}

/** Lets new pods that Kubernetes starts in place of old ones get requests as soon as they are ready. */
export async function endStandby(
  { access }: ApplicationCluster,
  service: string,
  operation: string,
): Promise<void> {
  await changeTrafficSplit(access, service, (stored) =>
    stored?.operation === operation && stored.percent === 0 ? { ...stored, percent: undefined } : stored,
  );
}

async function readmitOldPods(
  cluster: ApplicationCluster,
  version: Versioned,
  operation: string,
): Promise<void> {
  const { old } = await podsByVersion(cluster, version);
  const withheld = old.filter(({ withdrawnBy }) => withdrawnBy === operation);
  await setPodsDeregistered(cluster.clients, withheld, null);
}

export async function listNewPods(
  { clients }: ApplicationCluster,
  { service, hash }: Pick<Versioned, 'service' | 'hash'>,
): Promise<InstancePod[]> {
  const pods = await listSelectedPods(clients, { service, templateHash: hash });
  return pods.filter(({ isLeaving }) => !isLeaving);
}

/** Splits a service's pods into the new version's pods and all other pods. */
export async function podsByVersion(
  cluster: ApplicationCluster,
  { service, hash }: Pick<Versioned, 'service' | 'hash'>,
): Promise<Record<'next' | 'old', InstancePod[]>> {
  const pods = (await listInstancePods(cluster.clients, service)).filter(({ isLeaving }) => !isLeaving);
  const { next = [], old = [] } = Object.groupBy(pods, ({ labels }) =>
    labels[TEMPLATE_HASH_LABEL] === hash ? 'next' : 'old',
  );
  return { next, old };
}

/** Makes a trial's future pods start deregistered, and so outside their Services. An `operation` of `null` reverts that. */
async function withholdFuturePods(
  cluster: ApplicationCluster,
  version: Versioned,
  operation: string | null,
): Promise<void> {
  const ref = replicaSetRef(version, version.hash);
  const set = await cluster.read<ReplicaSet>(ref);
  if (
    !set ||
    !isTrial(set) ||
    (set.spec.template.metadata.annotations?.[DEREGISTERED_ANNOTATION] ?? null) === operation
  )
    return;
  await cluster.api.patch(ref, {
    spec: { template: { metadata: { annotations: { [DEREGISTERED_ANNOTATION]: operation } } } },
  });
}

/** Lets the pods of one version get requests again. */
export async function readmitPods(
  cluster: ApplicationCluster,
  name: DeploymentName,
  hash: string,
): Promise<void> {
  await withholdFuturePods(cluster, { ...name, hash }, null);
  const next = await listNewPods(cluster, { ...name, hash });
  await setPodsDeregistered(
    cluster.clients,
    next.filter(({ isWithdrawn }) => isWithdrawn),
    null,
  );
}

export interface Shift {
  readonly service: string;
  /** Absent if there are no old pods to share the traffic with. */
  readonly split?: TrafficSplit | undefined;
  /** How many new pods every router must have reached first. Default: all that are ready. */
  readonly count?: number | undefined;
}

/** The way back has ended the routers' counts. A retry needs them before its first new pod is ready. */
export async function countAgain({ access }: ApplicationCluster, { service, split }: Shift): Promise<void> {
  await changeTrafficSplit(access, service, (stored) =>
    split && stored?.operation === split.operation && stored.sequence <= split.sequence
      ? { ...stored, countAs: split.countAs }
      : stored,
  );
}

/**
 * Returns false if the trial is too small for its share, and all pods get an equal share instead.
 *
 * @throws {NotYet} until every router has reached the new pods and applies the split
 */
export async function shiftRouters(
  cluster: ApplicationCluster,
  version: CountedVersion,
  { service, split, count }: Shift,
): Promise<boolean> {
  const [next, routing] = await Promise.all([
    listNewPods(cluster, version),
    readEffectiveRouting(cluster.access, service),
  ]);
  const registered = next.filter(({ ip, number }) =>
    registeredAddressMatchesPodIp(ip, routing.hosts.get(number)),
  );
  const wanted = count ?? next.filter(isEndpoint).length;
  if (registered.length < wanted)
    throw new NotYet(
      `waiting until ${wanted} new pods of ${service} are registered (currently ${registered.length})`,
      DELAY_MS,
    );
  if (routing.unreached !== undefined) throw new NotYet(routing.unreached, DELAY_MS);
  const late = outdatedRouters(routing);
  if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
  requireReached(
    routing,
    registered.map(({ number }) => number),
    wanted,
  );
  if (split === undefined) return true;
  const percent = (await lacksCapacity(cluster, version, split.percent)) ? undefined : split.percent;
  const stored = await advanceSplit(cluster.access, service, { ...split, percent });
  await requireApplied(cluster.access, service, split);
  return stored?.percent === split.percent;
}

export async function selectedByServices(
  cluster: ApplicationCluster,
  { namespace }: DeploymentName,
  pods: readonly InstancePod[],
): Promise<InstancePod[]> {
  const selectors = (await cluster.list({ apiVersion: 'v1', kind: 'Service', namespace }))
    .map((one) => Object.entries(valueAt(one, 'spec.selector') ?? {}))
    .filter(({ length }) => length > 0);
  return pods.filter(({ labels }) =>
    selectors.some((selector) => selector.every(([key, value]) => labels[key] === value)),
  );
}

/** Takes the old pods out of the Services that select them. Returns their numbers. */
export async function withholdOldPods(
  cluster: ApplicationCluster,
  version: Versioned,
  operation: string,
): Promise<number[]> {
  const { old } = await podsByVersion(cluster, version);
  const selected = new Set(await selectedByServices(cluster, version, old));
  // Pods that no Service selects stay registered, so that a rollback takes a single write. StatefulSet pods are always
  // deregistered, because `service.retire` requires that.
  const going = old.filter(
    (pod) => !pod.isWithdrawn && (selected.has(pod) || !(TEMPLATE_HASH_LABEL in pod.labels)),
  );
  await setPodsDeregistered(cluster.clients, going, operation);
  return old.map(({ number }) => number);
}

/**
 * Returns all requests to the old versions. A Deployment that already has the new pod template gets its previous template
 * back.
 *
 * @param wanted the snapshots that may be restored
 * @param sequence higher than that of every split that the release has written
 */
export async function goBack(
  cluster: ApplicationCluster,
  snapshots: Snapshots,
  wanted: readonly Snapshot[],
  {
    operation,
    sequence,
    versions,
  }: { readonly operation: string; readonly sequence: number; readonly versions: readonly Versioned[] },
): Promise<void> {
  const saved = wanted.filter((one) => isRestoredFirst(one) && one.before);
  const isRolledBack = async (version: Versioned): Promise<boolean> => {
    const set = await cluster.read(replicaSetRef(version, version.hash));
    const existed = saved.some(
      ({ ref }) =>
        ref.kind === 'Deployment' && ref.name === version.name && ref.namespace === version.namespace,
    );
    return existed && !(set && isTrial(set));
  };
  const instant = (
    await mapWrites(
      versions,
      async (version) => {
        // The few old pods of a Deployment that Kubernetes is rolling back could not handle all requests.
        const percent = (await isRolledBack(version)) ? undefined : 0;
        await changeTrafficSplit(cluster.access, version.service, (stored) =>
          stored?.operation === operation && stored.sequence < sequence
            ? { ...stored, sequence, percent, first: blockOfTemplate(version.hash), countAs: undefined }
            : stored,
        );
        await readmitOldPods(cluster, version, operation);
        return percent === 0 ? [version] : [];
      },
      CONCURRENT_REQUESTS,
    )
  ).flat();
  const { steering = [], running = [] } = Object.groupBy(saved, ({ ref }) =>
    steersTraffic(ref) ? 'steering' : 'running',
  );
  // A failure is thrown last, so that it does not keep the requests from the old pods.
  const [restored] = await Promise.allSettled([snapshots.restore(running)]);
  const withheld = await pMap(instant, (version) => podsToWithhold(cluster, version), CONCURRENT_REQUESTS);
  await snapshots.restore(steering);
  for (const [at, version] of instant.entries()) {
    const pods = withheld[at];
    if (pods === undefined) continue;
    await withholdFuturePods(cluster, version, operation);
    await setPodsDeregistered(cluster.clients, pods, operation);
  }
  if (restored.status === 'rejected') throw restored.reason;
}

/** Returns `undefined` if the version has no ReplicaSet, or no old pod can serve. @throws {NotYet} until an old pod is back in its Services */
async function podsToWithhold(
  cluster: ApplicationCluster,
  version: Versioned,
): Promise<InstancePod[] | undefined> {
  if ((await cluster.read(replicaSetRef(version, version.hash))) === undefined) return undefined;
  const { next, old } = await podsByVersion(cluster, version);
  if (!old.some(serves) && !(await hasUnlabelledPods(cluster, version))) return undefined;
  if (old.some(serves) && !old.some(isEndpoint))
    throw new NotYet(`waiting until an old pod of "${version.service}" is ready`, DELAY_MS);
  return next.filter(({ isWithdrawn }) => !isWithdrawn);
}

/** True if pods that kubectl or Helm has started are serving. They lack the service's label. */
async function hasUnlabelledPods(cluster: ApplicationCluster, version: Versioned): Promise<boolean> {
  const live = await cluster.read<Deployment>(deploymentRef(version));
  return (
    Boolean(valueAt(live, 'status.availableReplicas')) && !live?.spec.template.metadata.labels[SERVICE_LABEL]
  );
}
