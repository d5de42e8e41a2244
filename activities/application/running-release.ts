/** Carries out the approved changes of a release. Every method can be repeated. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  applyRank,
  isAppliedBeforePods,
  isConfiguration,
  isJob,
  type BundledObject,
} from '../../domain/applications/bundle.ts';
import { holdsChart, staysWithVolume } from '../../domain/applications/charts.ts';
import { mapAt, selects } from '../../domain/applications/references.ts';
import {
  startsNewPods,
  type DeploymentChange,
  type DeploymentTarget,
  type ObjectChange,
  type Release,
} from '../../domain/applications/release.ts';
import { installObjects } from '../cloud/kubernetes/installer.ts';
import {
  ApplicationCluster,
  bundledRef,
  CONCURRENT_REQUESTS,
  type ApplicationAccess,
  type LiveObject,
} from './cluster.ts';
import {
  listReplicaSets,
  templateHashOf,
  WantedDeployments,
  replicaSetRef,
  type ReplicaSet,
} from './deployments.ts';
import { markedDeployment, markerOf, markService } from './markers.ts';
import { applyObject, asInstalled, outlastsUndo } from './objects.ts';
import { distinctObjects, listedObject } from './pruning.ts';
import { savePreviousSecret } from './previous-secrets.ts';
import { indicesInScope } from './scope.ts';
import { Snapshots } from './snapshots.ts';
import { endStandby, readmitPods, type CountedVersion } from './traffic.ts';
import {
  applyDeployment,
  createReplicaSet,
  handOver,
  resume,
  saveDeployment,
  type NewVersion,
} from './trial.ts';
import { isCrd } from '../../domain/zone/kubernetes/apis.ts';
import { isTrial } from '../../domain/applications/deployment.ts';
import {
  portsWithAdditions,
  routesTo,
  steersTraffic,
  takesEndpoints,
  withPorts,
} from '../../domain/applications/service-changes.ts';
import { deleteSavedLogs } from './failed-trial.ts';
import { recordTargetPorts } from './target-ports.ts';
import { withLiveFields } from '../../domain/applications/way-back.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** The API server starts using a changed CustomResourceDefinition shortly after the write, and does not say when. */
const NEW_SCHEMA_MS = 1_000;

export interface ReleasedDeployment extends DeploymentChange {
  readonly target: DeploymentTarget;
}

export const countedVersionOf = ({
  target,
  hash,
  count,
  formerCount,
}: ReleasedDeployment): CountedVersion => ({ ...target, hash, count, formerCount });

/** By service, how many pods its trial is to have. */
export type TrialSizes = Readonly<Record<string, number>>;

export class RunningRelease {
  readonly cluster: ApplicationCluster;
  readonly release: Release;
  readonly bundle: readonly BundledObject[];
  readonly snapshots: Snapshots;
  readonly deployments: readonly ReleasedDeployment[];
  #wanted: WantedDeployments | undefined;

  private constructor(cluster: ApplicationCluster, release: Release, bundle: readonly BundledObject[]) {
    this.cluster = cluster;
    this.release = release;
    this.bundle = bundle;
    this.snapshots = new Snapshots(cluster, release.operation);
    this.deployments = release.live.deployments.map((change, at) => ({
      ...change,
      target: {
        ...(release.deployments[at] as DeploymentTarget),
        ...(change.hasPreStop && { isPublished: true }),
      },
    }));
  }

  static async open(access: ApplicationAccess, release: Release): Promise<RunningRelease> {
    const cluster = new ApplicationCluster(access, release.application);
    return new RunningRelease(cluster, release, await cluster.bundle(release));
  }

  async versionOf({ target, hash, count, formerCount, keeps }: ReleasedDeployment): Promise<NewVersion> {
    const { restart, startedAt } = this.release;
    this.#wanted ??= new WantedDeployments(this.cluster, this.bundle, restart ? startedAt : undefined);
    // If the approved plan does not change the count, it stays with the writer that has scaled the Deployment since.
    const counted = { ...target, ...(count === formerCount && { keepsCount: true as const }) };
    // `count` already includes the pods that the Deployment takes over from other workloads.
    const wanted = await this.#wanted.of(counted, count);
    return {
      target,
      hash,
      wanted: { ...wanted, content: withLiveFields(wanted.content, wanted.live, keeps) },
    };
  }

  /** Applies the objects and starts all Deployments. A Deployment with a trial stays as it is. */
  async start(sizes: TrialSizes): Promise<void> {
    const deferred = this.#withRoutes(await this.#applyAddedPorts());
    const changes = this.release.live.changes.filter((change) => !deferred.includes(change));
    const comesFirst = (change: ObjectChange): boolean => isAppliedBeforePods(this.objectOf(change).content);
    await this.#recordObjects(false);
    await this.#apply(changes.filter(comesFirst));
    if (changes.some((change) => change.action === 'update' && isCrd(this.objectOf(change).content)))
      await sleep(NEW_SCHEMA_MS);
    await mapWrites(
      this.deployments,
      (one) => this.#startDeployment(one, sizes[one.service] ?? 0),
      CONCURRENT_REQUESTS,
    );
    await this.#apply(changes.filter((change) => !comesFirst(change)));
    await this.#recordObjects(true);
  }

  /** Ends a trial. Kubernetes replaces the Deployment's remaining old pods. */
  async handOver(deployment: ReleasedDeployment): Promise<void> {
    await this.applyServicesOf(deployment);
    await endStandby(this.cluster, deployment.service, this.release.operation);
    await handOver(this.cluster, this.snapshots, await this.versionOf(deployment));
  }

  /** Applies the Services that select a trial's pods, and their routes. Until this call, they keep the old pods. */
  applyServicesOf(deployment: ReleasedDeployment): Promise<void> {
    const services = this.release.live.changes.filter((change) => this.#isServiceOf(deployment, change));
    return this.#apply(this.#withRoutes(services));
  }

  objectOf({ index, ports }: Pick<ObjectChange, 'index' | 'ports'>): BundledObject {
    return withPorts(this.bundle[index] as BundledObject, ports);
  }

  /** Returns the Services whose change must wait for a trial. They get their new ports now, which other pods may need. */
  async #applyAddedPorts(): Promise<ObjectChange[]> {
    const deferred: ObjectChange[] = [];
    for (const change of this.release.live.changes) {
      if (!this.deployments.some((one) => this.#isServiceOf(one, change))) continue;
      const { content } = this.objectOf(change);
      const ref = bundledRef(this.objectOf(change));
      const live = await this.cluster.read(ref);
      if (live === undefined || !takesEndpoints(live, content)) continue;
      deferred.push(change);
      for (const one of this.deployments.filter(
        (other) => other.ingress && this.#isServiceOf(other, change),
      )) {
        const { wanted } = await this.versionOf(one);
        await recordTargetPorts(
          this.cluster.access,
          one.service,
          this.release.operation,
          { service: live, deployment: wanted.live },
          { service: content, deployment: wanted.content },
        );
      }
      const ports = portsWithAdditions(live, content);
      const { resourceVersion } = live.metadata;
      if (ports === undefined) continue;
      await this.snapshots.save({ ref, before: live, movesTraffic: true });
      await this.cluster.api.patch(ref, { metadata: { resourceVersion }, spec: { ports } });
    }
    return deferred;
  }

  #withRoutes(services: readonly ObjectChange[]): ObjectChange[] {
    const backends = services.map((change) => bundledRef(this.objectOf(change)));
    const isRoute = (change: ObjectChange): boolean => {
      const { content, namespace } = this.objectOf(change);
      return backends.some((one) => one.namespace === namespace && routesTo(content, one.name));
    };
    return [...services, ...this.release.live.changes.filter(isRoute)];
  }

  #isServiceOf({ method, target }: ReleasedDeployment, change: ObjectChange): boolean {
    const { content, namespace } = this.objectOf(change);
    if (
      method !== 'trial' ||
      change.action !== 'update' ||
      content.kind !== 'Service' ||
      namespace !== target.namespace
    )
      return false;
    const written = this.bundle.find(
      (one) =>
        one.role === 'deployment' && one.namespace === namespace && one.content.metadata.name === target.name,
    );
    return selects(content, written?.content ?? { ...content, spec: { template: target.template } });
  }

  /** A Job gets its digest only once it exists, because a recorded Job that is missing counts as finished. */
  async #recordObjects(areApplied: boolean): Promise<void> {
    const record = await this.cluster.record();
    const changed = new Set(this.release.live.changes.map(({ index }) => index));
    const objects = indicesInScope(this.release, this.bundle).map((index) => {
      const listed = listedObject(this.objectOf({ index }));
      return isJob(listed) && changed.has(index) && !areApplied ? { ...listed, digest: '' } : listed;
    });
    await this.cluster.writeRecord({ ...record, objects: distinctObjects([...record.objects, ...objects]) });
  }

  async #apply(changes: readonly ObjectChange[]): Promise<void> {
    for (const sameRank of Map.groupBy(changes, (change) =>
      applyRank(this.objectOf(change).content),
    ).values())
      await mapWrites(sameRank, (change) => this.#applyOne(change), CONCURRENT_REQUESTS);
  }

  async #applyOne(change: ObjectChange): Promise<void> {
    const one = this.objectOf(change);
    const ref = bundledRef(one);
    const live = await this.cluster.read(ref);
    if (live && live.metadata.uid === change.uid) {
      await installObjects(this.cluster.api, 'delete', [asInstalled(one)]);
      return applyObject(this.cluster, one, undefined);
    }
    await savePreviousSecret(this.cluster, one, live, { ...this.release, bundle: this.bundle });
    // An undo never reruns a Job or deletes data. `deleteUnusedCopies` removes the copies.
    const isUndone = live
      ? change.action === 'update'
      : one.role !== 'copy' && !outlastsUndo(one, this.bundle);
    if (isUndone && !isJob(ref))
      await this.snapshots.save({
        ref,
        before: live && this.#withKeysThatStay(one, live),
        movesTraffic: steersTraffic(one.content) || ref.kind === 'Deployment',
        affectsPods: ref.apiVersion === 'apps/v1' || isConfiguration(one.content),
      });
    await applyObject(
      this.cluster,
      { ...one, content: withLiveFields(one.content, live, change.keeps) },
      live,
    );
  }

  /** An undo leaves the keys that a chart adds to a Secret, if the release creates a volume that may be written with them. */
  #withKeysThatStay(one: BundledObject, live: LiveObject): LiveObject {
    if (!holdsChart(this.bundle) || one.content.kind !== 'Secret') return live;
    const created = this.release.live.changes.filter(({ action }) => action === 'create');
    if (
      !staysWithVolume(
        bundledRef(one),
        created.map((change) => bundledRef(this.objectOf(change))),
      )
    )
      return live;
    return { ...live, data: { ...mapAt(one.content, 'data'), ...mapAt(live, 'data') } };
  }

  async #startDeployment(deployment: ReleasedDeployment, trialSize: number): Promise<void> {
    const { cluster, snapshots, release } = this;
    const { target, method, hash } = deployment;
    if (release.live.isUnfinished) await this.#freeFromEarlierRelease(deployment);
    if (method === 'none') return;
    const marker = await cluster.read(markerOf(target.service));
    if (markedDeployment(marker) === undefined) {
      await snapshots.save({ ref: markerOf(target.service), before: marker });
      await markService(cluster, target);
    }
    if (release.scope === 'routing') return;
    const version = await this.versionOf(deployment);
    if (!startsNewPods(deployment)) {
      await saveDeployment(snapshots, version);
      await applyDeployment(cluster, version.wanted);
      return;
    }
    await createReplicaSet(cluster, snapshots, version, trialSize);
    await readmitPods(cluster, target, hash);
    const set = await cluster.read<ReplicaSet>(replicaSetRef(target, hash));
    if (method === 'trial' && set?.spec.replicas === 0) await deleteSavedLogs(cluster, set);
    if (method !== 'trial' || (set && !isTrial(set))) await this.handOver(deployment);
  }

  /** A release that was terminated can have left the Deployment paused, or its pods out of their Services. */
  async #freeFromEarlierRelease(deployment: ReleasedDeployment): Promise<void> {
    const { cluster } = this;
    const { target } = deployment;
    const { live, content } = (await this.versionOf(deployment)).wanted;
    if (live?.spec.paused && !content.spec.paused && !startsNewPods(deployment))
      await resume(cluster, target);
    for (const set of await listReplicaSets(cluster, target))
      if (!isTrial(set) && set.spec.replicas > 0) await readmitPods(cluster, target, templateHashOf(set));
  }
}
