/** What differs between the roll of a service's StatefulSets and the release of an application's Deployments. */
import { TemporalFailure } from '@temporalio/workflow';
import type { DeploymentWatch } from '../../activities/application/deployment-watch.ts';
import type { WorkloadWatch } from '../../activities/application/workload-watch.ts';
import type { RouteWatch } from '../../activities/routes/route-watch.ts';
import type { ReleaseWatch } from '../../activities/service/soak.ts';
import type { ServiceChecks } from '../../domain/plans/service/checks.ts';
import type { Operation } from '../runtime/operation.ts';
import type { ServiceWaitParams } from './waits.ts';

/** The activity that watches the new pods of one service or workload. */
export type Watch = {
  readonly checks: ServiceChecks;
  /** Names the pods for the user. */
  readonly pods: string;
  /** Set if the soak comes only after the old pods have stopped. */
  readonly soaksLater?: boolean;
} & (
  | { readonly activity: 'service.watch'; readonly input: ReleaseWatch }
  | { readonly activity: 'application.watch'; readonly input: DeploymentWatch }
  | { readonly activity: 'application.watchWorkload'; readonly input: WorkloadWatch }
  | { readonly activity: 'routes.watch'; readonly input: RouteWatch }
);

/** One step of the canaries of one or more services. A single answer continues or ends them all. */
export interface Canary {
  readonly services: readonly ServiceChecks[];
  /** Makes the id of the question unique. */
  readonly id: string;
  /** The pods and their share, such as `web@3 with 5% of the traffic`. */
  readonly name: string;
  /** The first sentence of the question. */
  readonly situation: string;
  /** Starts the canary's pods, if they are not running yet, and gives them their share. */
  prepare(): Promise<void>;
}

export interface Workload {
  /** Names the new pods in the operation's steps. */
  readonly name: string;
  readonly planned: readonly ServiceChecks[];
  /** False if the soak has nothing to wait for, and is not shown as a step. */
  readonly hasSoak: boolean;
  /** The watches of the new pods. */
  watches(): Watch[];
  /** The watch of the routes, unless they may fail at present for a reason that the plan has announced. */
  routeWatches?(): Watch[];
  /** Runs beside the soak, and decides whether the routes still work. Absent if no route is judged then. */
  readonly judgeRoutes?: (() => Promise<void>) | undefined;

  /** Runs the steps of the rollout. After a failure, the traffic is back with the old pods before the user is asked. */
  run<T>(steps: () => Promise<T>): Promise<T>;
  /** Runs one check. The answer `retry` repeats either this check, or all of `run`. */
  attempt<T>(step: string, body: () => Promise<T>): Promise<T>;
  /** Runs several steps. If they are retried together, they share one watch. */
  together(steps: () => Promise<void>): Promise<void>;
  startPods(tryCanary: (canary: Canary) => Promise<void>): Promise<void>;
  shiftTraffic(): Promise<void>;
  drainOldPods(): Promise<void>;
  /** Has Kubernetes replace the remaining old pods. */
  handOver?(): Promise<void>;
  /** Adds what the route guard has found to the results of the checks. */
  recordResults(): void;

  /** Returns the traffic to the old pods. */
  goBack(): Promise<void>;
  /** Gives every pod of a service an equal share, because its new pods are too few for theirs. */
  shareTraffic?(service: string): Promise<void>;
}

/** If a router does not confirm the traffic's return to the old pods in this time, the user is asked all the same. */
const GO_BACK_MS = 60_000;

/** Runs the step that returns the traffic. Its failure only shows in the progress, because the undo repeats it. */
export async function returnTraffic(
  operation: Operation,
  { zone, options }: Omit<ServiceWaitParams, 'service'>,
  step: string,
  body: (limits: { readonly zone: string; readonly giveUpMs: number }) => Promise<void>,
): Promise<void> {
  const giveUpMs = Math.min(GO_BACK_MS, options.giveUpSeconds * 1_000);
  try {
    await operation.asStep(step, () => body({ zone, giveUpMs }));
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
  }
}

/** The request counts that the error guard judges. Each attempt counts from zero. */
export const errorGuardOf = (
  operation: Operation,
  { service, errorThreshold: threshold }: ServiceChecks,
  attempt: number,
): Pick<ReleaseWatch, 'errors'> =>
  threshold === undefined ? {} : { errors: { threshold, countAs: `${operation.id} ${service} ${attempt}` } };

/** Connections have been closing since the traffic moved. */
export const remainingDrainSeconds = (drainSeconds: number, shiftedAt: number): number =>
  Math.max(0, drainSeconds - Math.floor((Date.now() - shiftedAt) / 1_000));
