/** Waits for all workloads of a release, and distinguishes a slow start from a failure. */
import type { V1Pod } from '@kubernetes/client-node';
import { rollingUpdateLimits, isTrial } from '../../domain/applications/deployment.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { startsNewPods } from '../../domain/applications/release.ts';
import { availabilityZonesThatAccept, hasRoomFor, roomOf } from '../../domain/zone/kubernetes/pod-fit.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { whyPodIsNotReady, lastExitText } from '../../domain/failures/pod.ts';
import { hasReadinessCheck, notReadyReason } from '../../domain/zone/kubernetes/readiness.ts';
import { podNeeds } from '../cloud/kubernetes/pod-needs.ts';
import { unreadyObjects } from '../cloud/kubernetes/installer.ts';
import { whyPodIsDown, statusWithLastOutput } from '../cloud/kubernetes/pods.ts';
import { activityAgeMs, temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { InstancePod } from '../service/instance-pods.ts';
import { IMAGE_PULL_GRACE_MS, MAX_RESTARTS } from '../service/instances.ts';
import { listStatefulSets, patchStatefulSet } from '../service/stateful-sets.ts';
import { whileReportingTraffic, type TrafficDetails } from '../service/traffic-readings.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { bundledRef, CONCURRENT_REQUESTS } from './cluster.ts';
import { assertImagesAreKept, imagesOf } from './deployment-watch.ts';
import { deploymentRef, replicaSetRef, type ReplicaSet } from './deployments.ts';
import { asInstalled } from './objects.ts';
import type { ReleasedDeployment, RunningRelease, TrialSizes } from './running-release.ts';
import { indicesInScope } from './scope.ts';
import { listNewPods } from './traffic.ts';
import { SERVING_READINESS_GATE } from '../../domain/discovery/values.ts';
import { quotaRefusalOf, retryRefusedPods } from './quota.ts';
import { replaceStuckPods } from './workloads.ts';
import { mapWrites } from '../runtime/map-writes.ts';
import { valueAt } from '../../domain/unknown-values.ts';

const DELAY_MS = 150;
/** How long a trial's pods must be unschedulable or over quota before `#makeRoom` acts. */
const NO_ROOM_MS = 5_000;
/** A canary waits longer, for the default grace period of pods that are stopping, because it then fails. */
const NO_ROOM_FOR_CANARY_MS = 30_000;
/** After this long, pods that are still not ready may be waiting for a Service whose change was deferred. */
const SERVICE_NEEDED_MS = 30_000;
/** Listing hundreds of pods at every check would slow down the API server that is starting them. */
const LIST_PAUSE_MS_PER_POD = 10;
const MIN_LIST_PAUSE_MS = 500;

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress extends TrafficDetails {
  /** When each workload was last seen starting, and not crashing: by service, and under "" for all others. */
  readonly startingAt: Record<string, number>;
  /** By service, since when its trial has had pods that are unschedulable or over quota. */
  readonly noRoomSince: Record<string, number | undefined>;
  /** The trials that are smaller than planned, for lack of room. */
  readonly shrunk: Record<string, number>;
  readonly lastExits: Record<string, string>;
  /** The services whose deferred Services have been applied. */
  switched?: readonly string[];
}

interface Waiting {
  readonly service: string;
  readonly reason: string;
  /** The new pods. */
  readonly pods: readonly InstancePod[];
  readonly hasMinReadySeconds: boolean;
}

export class ReleaseReadiness {
  readonly #running: RunningRelease;
  readonly #sizes: TrialSizes;
  readonly #canaries: readonly string[];
  readonly #progress: Progress;
  /** By service, the size of each trial that the last check has found. */
  #trials: Record<string, number> = {};
  /** By service. */
  readonly #diagnoses = new Map<string, { readonly waiting: Waiting; readonly validUntil: number }>();

  constructor(running: RunningRelease, sizes: TrialSizes, canaries: readonly string[]) {
    this.#running = running;
    this.#sizes = sizes;
    this.#canaries = canaries;
    this.#progress = (lastHeartbeatDetails() as Progress | undefined) ?? {
      startingAt: { '': temporalNow() },
      noRoomSince: {},
      shrunk: {},
      lastExits: {},
    };
  }

  /**
   * Returns the sizes of the trials. A trial that could schedule no pod has been handed to its Deployment, and is left out.
   *
   * @throws {NotYet} until everything is ready, or `GateFailed` if something cannot become ready
   */
  wait(): Promise<TrialSizes> {
    const { access } = this.#running.cluster;
    return whileReportingTraffic(access, Object.keys(this.#sizes), this.#progress, () =>
      pollCheck(access, () => this.#check()),
    );
  }

  async #check(): Promise<TrialSizes> {
    const { release, deployments, cluster, bundle } = this.#running;
    const { changes, isUnfinished } = release.live;
    const indices = isUnfinished ? indicesInScope(release, bundle) : changes.map(({ index }) => index);
    const objects = indices
      .map((index) => asInstalled(this.#running.objectOf({ index })))
      .filter(({ object }) => hasReadinessCheck(object));
    const others = await unreadyObjects(cluster.access.kubernetes, objects, this.#progress.lastExits);
    if (others.length > 0) await this.#unblock(indices);
    this.#trials = {};
    const awaited = deployments.filter(({ method }) => isUnfinished || method !== 'none');
    const waiting = (await mapWrites(awaited, (one) => this.#waitingOf(one), CONCURRENT_REQUESTS)).flat();
    const starting = waiting
      .filter(({ pods }) => !pods.some(({ restarts }) => restarts > 0))
      .map(({ service }) => service);
    for (const name of others.length > 0 ? ['', ...starting] : starting)
      this.#progress.startingAt[name] = temporalNow();
    sendHeartbeat(this.#progress);
    for (const one of waiting) await this.#failIfUnrecoverable(one);
    const reasons = [...waiting.map(({ reason }) => reason), ...others];
    if (reasons.length === 0) return this.#trials;
    if (activityAgeMs() > SERVICE_NEEDED_MS) await this.#applyServicesOfReadyTrials(waiting);
    throw new NotYet(`waiting for ${reasons.slice(0, 5).join('; ')}`, DELAY_MS);
  }

  /** Helps the workloads that are not services past the cases in which Kubernetes would wait for long, or for ever. */
  async #unblock(indices: readonly number[]): Promise<void> {
    const { cluster } = this.#running;
    for (const ref of indices.map((index) => bundledRef(this.#running.objectOf({ index })))) {
      if (ref.apiVersion !== 'apps/v1') continue;
      await replaceStuckPods(cluster, ref, this.#running.release.isRollback);
      if (ref.kind === 'Deployment') await retryRefusedPods(cluster, { ...ref, service: '' });
    }
  }

  /** Only for a trial that can serve all requests, and that needs no approval for them. */
  async #applyServicesOfReadyTrials(waiting: readonly Waiting[]): Promise<void> {
    for (const one of this.#running.deployments) {
      const { service, count, maxUnavailable } = one;
      const { switched = [] } = this.#progress;
      if ([...switched, ...this.#canaries, ...waiting.map((other) => other.service)].includes(service))
        continue;
      if ((this.#trials[service] ?? -1) < count - maxUnavailable) continue;
      await this.#running.applyServicesOf(one);
      this.#progress.switched = [...switched, service];
    }
  }

  async #waitingOf(deployment: ReleasedDeployment): Promise<Waiting[]> {
    const { cluster } = this.#running;
    const { service, target, hash } = deployment;
    const ref = deploymentRef(target);
    const set = await cluster.read<ReplicaSet>(replicaSetRef(target, hash));
    const trial = set && isTrial(set) ? set : undefined;
    const live = trial ? undefined : await cluster.read(ref);
    if (deployment.method === 'trial' && set === undefined) await this.#requireHandedOver(deployment);
    // The handover of a trial without room takes several checks. Until it ends, the Deployment is paused and would count as ready.
    if (startsNewPods(deployment) && valueAt(live, 'spec.paused')) {
      await this.#running.handOver(deployment);
      throw new NotYet(`waiting for Kubernetes to roll ${objectLabel(ref)}`, DELAY_MS);
    }
    const problem = trial ? await this.#trialProblem(deployment, trial) : notReadyReason(ref, live);
    if (problem === undefined) return [];
    const last = this.#diagnoses.get(service);
    if (last && temporalNow() < last.validUntil) return [last.waiting];
    const waiting = await this.#diagnose(deployment, set, problem);
    this.#diagnoses.set(service, {
      waiting,
      validUntil: temporalNow() + Math.max(MIN_LIST_PAUSE_MS, deployment.count * LIST_PAUSE_MS_PER_POD),
    });
    return [waiting];
  }

  /** After the handover, another writer's change can make the trial an old revision, which Kubernetes may delete. */
  async #requireHandedOver(deployment: ReleasedDeployment): Promise<void> {
    const ref = deploymentRef(deployment.target);
    const { content, live } = (await this.#running.versionOf(deployment)).wanted;
    if (deployment.service in this.#sizes || live === undefined)
      throw new ZonewrightError('GateFailed', `The trial of ${objectLabel(ref)} was deleted`);
    assertImagesAreKept(objectLabel(ref), imagesOf(content.spec.template), live);
  }

  /** Looks at the new pods of a Deployment that is not ready, and makes room for its trial if necessary. */
  async #diagnose(
    deployment: ReleasedDeployment,
    set: ReplicaSet | undefined,
    problem: string,
  ): Promise<Waiting> {
    const { service, target } = deployment;
    const ref = deploymentRef(target);
    const next = await listNewPods(this.#running.cluster, deployment);
    const down = next.filter(({ isUp }) => !isUp);
    if (set && isTrial(set)) await this.#makeRoom(deployment, set, next);
    await retryRefusedPods(this.#running.cluster, target);
    const refused = set?.status?.conditions?.find(({ type }) => type === 'ReplicaFailure')?.message;
    if (refused?.includes('violates PodSecurity'))
      throw new ZonewrightError('GateFailed', `${objectLabel(ref)} cannot start: ${refused}`);
    const why = down[0] ? `${down[0].name}: ${whyPodIsNotReady(down[0].status)}` : refused;
    return {
      service,
      pods: startsNewPods(deployment) ? next : [],
      hasMinReadySeconds: Boolean(valueAt(set, 'spec.minReadySeconds')),
      reason: `${objectLabel(ref)}: ${problem}${why ? ` (${why})` : ''}`,
    };
  }

  async #trialProblem(
    { service, target, hash }: ReleasedDeployment,
    { metadata, spec, status }: ReplicaSet,
  ): Promise<string | undefined> {
    const size = this.#progress.shrunk[service] ?? this.#sizes[service] ?? spec.replicas;
    if (size !== spec.replicas)
      await this.#running.cluster.api.patch(replicaSetRef(target, hash), { spec: { replicas: size } });
    this.#trials[service] = size;
    const isCurrent = size <= spec.replicas && status?.observedGeneration === metadata['generation'];
    const available = (isCurrent && status?.availableReplicas) || 0;
    return available >= size ? undefined : `${available} of ${size} new pods are available`;
  }

  /** Shrinks a trial to the pods that could be scheduled. If no pod could, old pods must be stopped first. A canary does neither. */
  async #makeRoom(
    deployment: ReleasedDeployment,
    trial: ReplicaSet,
    pods: readonly InstancePod[],
  ): Promise<void> {
    const { service, numbered } = deployment;
    const { noRoomSince, shrunk } = this.#progress;
    const placed = pods.filter((pod) => !isUnschedulable(pod)).length;
    const pending = pods.find(isUnschedulable);
    const overQuota = quotaRefusalOf(trial);
    if (!overQuota && (await this.#mayGetNewNode(pending))) return;
    const isCanary = this.#canaries.includes(service);
    const reason = pending ? whyPodIsNotReady(pending.status) : overQuota;
    noRoomSince[service] = reason ? (noRoomSince[service] ?? temporalNow()) : undefined;
    if (temporalNow() - (noRoomSince[service] ?? Infinity) < (isCanary ? NO_ROOM_FOR_CANARY_MS : NO_ROOM_MS))
      return;
    noRoomSince[service] = undefined;
    const { unavailable } = rollingUpdateLimits((await this.#running.versionOf(deployment)).wanted.content);
    // Like Kubernetes, wait for room if no old pod may stop.
    if (placed + unavailable === 0) return;
    if (isCanary)
      throw new ZonewrightError(
        'GateFailed',
        `The canary of ${service} has room for only ${placed} of its ${trial.spec.replicas} pods (${reason}). No old pod was stopped. Make room and retry, or release without a canary`,
      );
    if (numbered.length > 0) {
      if (pods.filter(({ isUp }) => isUp).length === placed)
        await this.#stopNumberedInstance(deployment, placed + unavailable);
    } else if (placed > 0) shrunk[service] = placed;
    else await this.#running.handOver(deployment);
  }

  /** True if a pool that can grow suits the pod, and the time for new nodes has not run out. */
  async #mayGetNewNode(pending: InstancePod | undefined): Promise<boolean> {
    const { pools = [], waitMs = 0 } = this.#running.release.newNodes ?? {};
    if (pending === undefined || pools.length === 0 || activityAgeMs() >= waitMs) return false;
    // Admission can add tolerations and selectors that the pod template lacks.
    const { name, namespace } = pending;
    const pod = await this.#running.cluster.read<V1Pod>({ apiVersion: 'v1', kind: 'Pod', name, namespace });
    // The next check judges the replacement of a pod that has just been deleted.
    if (pod === undefined) return true;
    const needs = podNeeds(pod, new Map());
    return pools.some(
      (pool) =>
        hasRoomFor(roomOf(pool.shape, []), needs) && availabilityZonesThatAccept(pool, needs).length > 0,
    );
  }

  /** Kubernetes cannot make room for a Deployment by stopping the pods of a StatefulSet. */
  async #stopNumberedInstance({ service, count }: ReleasedDeployment, dispensable: number): Promise<void> {
    const { cluster, snapshots } = this.#running;
    const sets = (await listStatefulSets(cluster.clients, service)).filter(({ replicas }) => replicas > 0);
    const [set] = sets;
    if (set === undefined || sets.reduce((sum, { replicas }) => sum + replicas, dispensable) <= count) return;
    const ref = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: set.name, namespace: set.namespace };
    await snapshots.save({ ref, before: await cluster.read(ref) });
    await patchStatefulSet(cluster.clients, set, { replicas: set.replicas - 1 });
  }

  /** A pod may crash until the rest of the application is up, so only a crash after that counts. */
  async #failIfUnrecoverable({ service, pods, hasMinReadySeconds }: Waiting): Promise<void> {
    const othersUpAt = Math.max(
      ...Object.entries(this.#progress.startingAt).map(([name, at]) => (name === service ? 0 : at)),
    );
    // Kubernetes gives times in whole seconds.
    const crashed = pods.filter((one) => lastCrashedStart(one) + 1_000 > othersUpAt);
    const pod =
      pods.find(({ lacksImage }) => lacksImage && activityAgeMs() > IMAGE_PULL_GRACE_MS) ??
      crashed.find(
        (one) => (one.restarts >= MAX_RESTARTS && !one.isUp) || (hasMinReadySeconds && hasServed(one)),
      );
    if (pod === undefined) return;
    const { core } = this.#running.cluster.clients;
    const because = pod.isUp
      ? lastExitText(await statusWithLastOutput(core, pod))
      : await whyPodIsDown(core, pod);
    throw new ZonewrightError('GateFailed', `Pod ${pod.name} of ${service} cannot run: ${because}`, {
      details: { instance: pod.number, node: pod.node },
    });
  }
}

const hasServed = ({ status }: InstancePod): boolean =>
  status.conditions?.some(({ type }) => type === SERVING_READINESS_GATE) === true;

const isUnschedulable = ({ status }: InstancePod): boolean =>
  status.conditions?.some((one) => one.type === 'PodScheduled' && one.status === 'False') === true;

/** The start time of the pod's most recent container that has terminated. */
const lastCrashedStart = ({ status }: InstancePod): number =>
  Math.max(
    ...(status.containerStatuses ?? []).map(({ state, lastState }) =>
      new Date((state?.terminated ?? lastState?.terminated)?.startedAt ?? 0).getTime(),
    ),
  );
