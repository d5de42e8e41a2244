/** The steps of a release on the border. `release-handler.ts` has its beginning and its undo. */
import type { Release } from '../../domain/applications/release.ts';
import { NotYet } from '../../domain/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import { isEndpoint, requireOutOfServices, serves } from '../service/kubernetes-services.ts';
import { retryCheckOnRoutingChanges } from '../service/watch-changes.ts';
import { ApplicationCluster, CONCURRENT_REQUESTS, type ApplicationAccess } from './cluster.ts';
import { hasTemplate, replicaSetRef, type ReplicaSet } from './deployments.ts';
import { runHookStep, type HookStep } from './hooks.ts';
import { ReleaseReadiness } from './readiness.ts';
import {
  countedVersionOf,
  RunningRelease,
  type ReleasedDeployment,
  type TrialSizes,
} from './running-release.ts';
import { settleRelease } from './settle.ts';
import { Snapshots } from './snapshots.ts';
import {
  countAgain,
  goBack,
  podsByVersion,
  lacksCapacity,
  shareTraffic,
  shiftRouters,
  withholdOldPods,
  type Shift,
  type Versioned,
} from './traffic.ts';
import { isTrial } from '../../domain/applications/deployment.ts';
import { withoutWhatWaits } from './before-the-answer.ts';
import { stopFailedTrial } from './failed-trial.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { withdrawObjects, withdrawPods } from './withdrawn-objects.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { predictHandOver } from './trial.ts';
import { replacePodsOfRelease } from './workloads.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** An old pod that is not back in its Services after this long has lost its node. */
const READMISSION_MS = 30_000;

interface SizedRelease {
  readonly release: Release;
  readonly sizes: TrialSizes;
  /** The services whose trial must reach its size beside all old pods. */
  readonly canaries?: readonly string[];
}

interface Start extends SizedRelease {
  /** In a retry, the splits whose requests the routers must count again. */
  readonly recounts?: readonly Shift[] | undefined;
}

interface Withdrawal {
  readonly release: Release;
  readonly objects?: readonly ObjectRef[];
  readonly services?: readonly string[];
}

interface TrafficRollback {
  readonly application: string;
  readonly operation: string;
  readonly sequence: number;
  readonly versions: readonly Versioned[];
  readonly stopsTrials?: boolean;
  /** The operation's setting. */
  readonly onFailure?: string | undefined;
}

export function applicationMutations(access: ApplicationAccess) {
  /** Repeats `step` within one attempt, as long as it throws `NotYet`. */
  const inRelease = async <T>(
    release: Release,
    step: (running: RunningRelease) => Promise<T>,
  ): Promise<T> => {
    const running = await RunningRelease.open(access, release);
    return retryCheckOnRoutingChanges(access, () => step(running));
  };
  return {
    'application.hooks': asActivity('run a hook', (step: HookStep) =>
      runHookStep(new ApplicationCluster(access, step.release.application), step),
    ),

    /** Applies the objects, and starts the new pods of all Deployments. */
    'application.start': asActivity('apply the manifests', ({ release, sizes, recounts = [] }: Start) =>
      inRelease(release, async (running): Promise<void> => {
        await mapWrites(recounts, (one) => countAgain(running.cluster, one), CONCURRENT_REQUESTS);
        await running.start(sizes);
      }),
    ),

    /** Scales the trials to `sizes`, and waits for them and for all other workloads. Returns the trials' actual sizes. */
    'application.ready': asActivity(
      'wait for the application',
      async ({ release, sizes, canaries = [] }: SizedRelease) =>
        new ReleaseReadiness(await RunningRelease.open(access, release), sizes, canaries).wait(),
    ),

    /**
     * Changes traffic splits. Returns, by service, the old instances that a split of 100% has left without requests. It leaves
     * out a service whose trial is too small for its share.
     */
    'application.shift': asActivity(
      'move traffic',
      ({ release, shifts }: { readonly release: Release; readonly shifts: readonly Shift[] }) =>
        inRelease(release, async (running): Promise<Record<string, number[]>> => {
          const byService = new Map(running.deployments.map((one) => [one.service, one]));
          const idle = await mapWrites(
            shifts,
            async (one) =>
              [
                one.service,
                await shift(running, byService.get(one.service) as ReleasedDeployment, one),
              ] as const,
            CONCURRENT_REQUESTS,
          );
          return Object.fromEntries(
            idle.flatMap(([service, numbers]) => (numbers ? [[service, numbers]] : [])),
          );
        }),
    ),

    'application.shareTraffic': asActivity(
      'give all pods an equal share of the traffic',
      ({ release, service }: { readonly release: Release; readonly service: string }) =>
        inRelease(release, async ({ cluster, deployments }): Promise<void> => {
          for (const one of deployments)
            if (one.service === service)
              await shareTraffic(cluster, countedVersionOf(one), release.operation);
        }),
    ),

    'application.goBack': asActivity(
      'return traffic to the old pods',
      ({ application, stopsTrials, onFailure = 'keep', ...way }: TrafficRollback) => {
        const cluster = new ApplicationCluster(access, application);
        return retryCheckOnRoutingChanges(access, async () => {
          const snapshots = new Snapshots(cluster, way.operation);
          const wanted = withoutWhatWaits(await snapshots.all(), onFailure);
          await goBack(cluster, snapshots, wanted, way);
          if (stopsTrials)
            await mapWrites(way.versions, (one) => stopFailedTrial(cluster, one), CONCURRENT_REQUESTS);
          for (const one of wanted) await replacePodsOfRelease(cluster, one);
        });
      },
    ),

    /** Gives every trial to its Deployment. `complete` names the services whose trial has all the traffic. */
    'application.handOver': asActivity(
      'hand the new pods to their Deployments',
      ({ release, complete }: { readonly release: Release; readonly complete: readonly string[] }) =>
        inRelease(release, async (running): Promise<void> => {
          const trials = running.deployments.filter(({ method }) => method === 'trial');
          for (const one of trials) if (complete.includes(one.service)) await prepareOldPods(running, one);
          await mapWrites(trials, (one) => running.handOver(one), CONCURRENT_REQUESTS);
        }),
    ),

    'application.withdraw': asActivity(
      'stop the use of what the release deletes',
      ({ release, objects = [], services = [] }: Withdrawal) =>
        inRelease(release, async ({ cluster, snapshots }): Promise<void> => {
          await withdrawObjects(cluster, snapshots, objects);
          await mapWrites(
            services,
            (one) => withdrawPods(cluster, one, release.operation),
            CONCURRENT_REQUESTS,
          );
        }),
    ),

    /** After the commit: deletes what the application no longer needs, and the undo snapshots. */
    'application.settle': asActivity('finish the release', ({ release }: { readonly release: Release }) =>
      inRelease(release, settleRelease),
    ),
  };
}

async function shift(
  running: RunningRelease,
  deployment: ReleasedDeployment,
  wanted: Shift,
): Promise<number[] | undefined> {
  const { cluster, release } = running;
  const version = countedVersionOf(deployment);
  if (!(await shiftRouters(cluster, version, wanted))) return undefined;
  if (wanted.split?.percent !== 100) return [];
  await running.applyServicesOf(deployment);
  return withholdOldPods(cluster, version, release.operation);
}

/**
 * All old pods stop at the handover of a complete trial, so they must get no requests by then. If another writer has scaled
 * the Deployment or edited its template, Kubernetes rolls it instead, and the old pods must serve meanwhile.
 */
async function prepareOldPods(running: RunningRelease, deployment: ReleasedDeployment): Promise<void> {
  const { cluster, release } = running;
  const version = countedVersionOf(deployment);
  const set = await cluster.read<ReplicaSet>(replicaSetRef(version, version.hash));
  if (set === undefined || !isTrial(set)) return;
  const { wanted } = await running.versionOf(deployment);
  const { spec } = await predictHandOver(cluster, wanted);
  const isOutdated = spec.replicas !== set.spec.replicas || !hasTemplate(set, spec.template);
  const mustRoll =
    wanted.live &&
    deployment.numbered.length === 0 &&
    (isOutdated || (await lacksCapacity(cluster, version, 100)));
  if (mustRoll) await shareTraffic(cluster, version, release.operation);
  else if ((set.status?.availableReplicas ?? 0) < set.spec.replicas)
    throw new NotYet(`waiting for ${set.spec.replicas} new pods of ${version.service}`, 250);
  const { old } = await podsByVersion(cluster, version);
  if (!mustRoll) return requireOutOfServices(old.filter(({ isWithdrawn }) => isWithdrawn));
  if (old.some((pod) => serves(pod) && !isEndpoint(pod)) && activityAgeMs() < READMISSION_MS)
    throw new NotYet(`waiting until the old pods of ${version.service} are back in their Services`, 250);
}
