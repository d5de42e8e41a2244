/** The steps of a release on the border. `release-handler.ts` has its beginning and its undo. */
import pMap from 'p-map';
import type { Release } from '../../domain/applications/release.ts';
import { NotYet } from '../../domain/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import { requireOutOfServices } from '../service/kubernetes-services.ts';
import { retryCheckOnRoutingChanges } from '../service/watch-changes.ts';
import { ApplicationCluster, CONCURRENT_REQUESTS, type ApplicationAccess } from './cluster.ts';
import { replicaSetRef, type ReplicaSet } from './deployments.ts';
import { runHookStep, type HookStep } from './hooks.ts';
import { ReleaseReadiness } from './readiness.ts';
import { RunningRelease, type ReleasedDeployment, type TrialSizes } from './running-release.ts';
import { settleRelease } from './settle.ts';
import { Snapshots } from './snapshots.ts';
import {
  goBack,
  podsByVersion,
  shiftRouters,
  withholdOldPods,
  type Shift,
  type Versioned,
} from './traffic.ts';
import { isTrial } from '../../domain/applications/deployment.ts';

interface SizedRelease {
  readonly release: Release;
  readonly sizes: TrialSizes;
}

interface TrafficRollback {
  readonly application: string;
  readonly operation: string;
  readonly sequence: number;
  readonly versions: readonly Versioned[];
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
    'application.start': asActivity('apply the manifests', ({ release, sizes }: SizedRelease) =>
      inRelease(release, (running) => running.start(sizes)),
    ),

    /** Scales the trials to `sizes`, and waits for them and for all other workloads. Returns the trials' actual sizes. */
    'application.ready': asActivity('wait for the application', async ({ release, sizes }: SizedRelease) =>
      new ReleaseReadiness(await RunningRelease.open(access, release), sizes).wait(),
    ),

    /** Changes traffic splits. Returns, by service, the old instances that a split of 100% has left without requests. */
    'application.shift': asActivity(
      'move traffic',
      ({ release, shifts }: { readonly release: Release; readonly shifts: readonly Shift[] }) =>
        inRelease(release, async (running): Promise<Record<string, number[]>> => {
          const byService = new Map(running.deployments.map((one) => [one.service, one]));
          const idle = await pMap(
            shifts,
            async (one) =>
              [
                one.service,
                await shift(running, byService.get(one.service) as ReleasedDeployment, one),
              ] as const,
            CONCURRENT_REQUESTS,
          );
          return Object.fromEntries(idle);
        }),
    ),

    'application.goBack': asActivity(
      'return traffic to the old pods',
      ({ application, ...way }: TrafficRollback) => {
        const cluster = new ApplicationCluster(access, application);
        return retryCheckOnRoutingChanges(access, () =>
          goBack(cluster, new Snapshots(cluster, way.operation), way),
        );
      },
    ),

    /** Gives every trial to its Deployment. `complete` names the services whose trial has all the traffic. */
    'application.handOver': asActivity(
      'hand the new pods to their Deployments',
      ({ release, complete }: { readonly release: Release; readonly complete: readonly string[] }) =>
        inRelease(release, async (running): Promise<void> => {
          const trials = running.deployments.filter(({ method }) => method === 'trial');
          for (const one of trials)
            if (complete.includes(one.service)) await requireCompleteTrial(running, one);
          await pMap(trials, (one) => running.handOver(one), CONCURRENT_REQUESTS);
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
): Promise<number[]> {
  const [{ cluster, release }, version] = [running, { ...deployment.target, hash: deployment.hash }];
  await shiftRouters(cluster, version, wanted);
  if (wanted.split?.percent !== 100) return [];
  await running.applyServicesOf(deployment);
  return withholdOldPods(cluster, version, release.operation);
}

/** All old pods stop at the handover. By then they must get no requests, and the trial must match an autoscaler's count. */
async function requireCompleteTrial(running: RunningRelease, deployment: ReleasedDeployment): Promise<void> {
  const [{ cluster }, ref] = [running, replicaSetRef(deployment.target, deployment.hash)];
  const set = await cluster.read<ReplicaSet>(ref);
  if (set === undefined || !isTrial(set)) return;
  const { replicas = 1 } = (await running.versionOf(deployment)).wanted.content.spec;
  if (set.spec.replicas !== replicas) await cluster.api.patch(ref, { spec: { replicas } });
  if ((set.status?.availableReplicas ?? 0) !== replicas)
    throw new NotYet(`waiting for ${replicas} new pods of ${deployment.service}`, 250);
  requireOutOfServices(
    (await podsByVersion(cluster, deployment)).old.filter(({ isWithdrawn }) => isWithdrawn),
  );
}
