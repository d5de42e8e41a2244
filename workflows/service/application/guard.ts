/** Controls the traffic of a release's Deployments: shifts it to the new pods, watches them, and shifts it back on failure. */
import { ActivityCancellationType, CancellationScope, sleep, TemporalFailure } from '@temporalio/workflow';
import type { TrialSizes } from '../../../activities/application/running-release.ts';
import type { Shift } from '../../../activities/application/traffic.ts';
import type { ReleaseWatch } from '../../../activities/service/soak.ts';
import type { ReleasedService, ReleasePlan } from '../../../domain/plans/application/plan.ts';
import { startsNewPods, type DeploymentChange, type Release } from '../../../domain/applications/release.ts';
import { blockOfTemplate, WHOLE_DEPLOYMENT } from '../../../domain/discovery/deployment-pods.ts';
import { MAX_DURATION_MS } from '../../../domain/durations.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import { DEFAULT_ERROR_THRESHOLD } from '../../../domain/services/health/error-rates.ts';
import { servicePodSettingsOf } from '../../../domain/services/kubernetes/shape.ts';
import type { CanaryStep } from '../../../domain/plans/service/rollout-settings.ts';
import { scheduleReadOnlyActivity } from '../../runtime/activities.ts';
import type { Operation } from '../../runtime/operation.ts';
import { pollingOptions } from '../../runtime/retries.ts';
import { releaseWaitOptions } from './waits.ts';

/** If a router does not confirm the traffic's return to the old pods in this time, the user is asked all the same. */
const GO_BACK_MS = 60_000;

/** Most steps end sooner than this, and then need no watch of their own. */
const QUICK_MS = 1_000;

/** A Deployment whose pods are replaced or started. */
export interface Rolled extends ReleasedService {
  readonly change: DeploymentChange;
  readonly canary: readonly CanaryStep[];
}

const hasOldPods = ({ change }: Rolled): boolean => change.method !== 'install';

export class ReleaseGuard {
  readonly #operation: Operation;
  readonly #plan: ReleasePlan;
  readonly #release: Release;
  readonly #rolled: readonly Rolled[];
  readonly #name: string;
  #sequence = 0;
  /** Each attempt counts its requests from zero. */
  attempt = 0;

  constructor(operation: Operation, plan: ReleasePlan, release: Release, rolled: readonly Rolled[]) {
    this.#operation = operation;
    this.#plan = plan;
    this.#release = release;
    this.#rolled = rolled;
    this.#name = release.application;
  }

  /** Makes the routers count the requests of each version, and keep a trial on standby until it is shifted. */
  splitSteps(): PlannedStep[] {
    return this.#rolled.filter(hasOldPods).map((one) => {
      const { service, change } = one;
      const countAs = this.#errorGuard(one)?.countAs;
      return {
        step: `services/${service}/traffic`,
        kind: 'service-traffic',
        name: `${this.#plan.zone}-${service}`,
        summary: `preparing the routers for the roll of ${service}`,
        plan: {
          service,
          first: blockOfTemplate(change.hash),
          ...(change.method === 'trial' && { percent: 0 }),
          ...(countAs && { countAs }),
        },
      };
    });
  }

  shift(
    some: readonly Rolled[],
    trials: TrialSizes,
    percentOf: (one: Rolled) => number | undefined,
  ): Promise<Record<string, number[]>> {
    this.#sequence += 1;
    const shifts = some.map((one): Shift => {
      const { service, change } = one;
      const split = {
        operation: this.#operation.id,
        sequence: this.#sequence,
        first: blockOfTemplate(change.hash),
        percent: percentOf(one),
        countAs: this.#errorGuard(one)?.countAs,
      };
      return { service, count: trials[service], ...(hasOldPods(one) && { split }) };
    });
    return this.#operation.waitOrThrow['application.shift'](
      { release: this.#release, shifts },
      releaseWaitOptions(this.#plan, `every HAProxy router to send traffic to the new pods of ${this.#name}`),
    );
  }

  soak(some: readonly Rolled[], trials: TrialSizes, secondsOf: (one: Rolled) => number): Promise<void> {
    const soak = (one: Rolled): Promise<void> => {
      const seconds = secondsOf(one);
      // Twice the soak time, because a disturbance just before the end restarts the soak.
      const options = releaseWaitOptions(
        this.#plan,
        `the new pods of ${one.service} to stay healthy for ${seconds} s`,
        2 * seconds * 1_000,
      );
      return this.#operation.waitOrThrow['application.watch'](
        { ...this.#watchOf(one, trials), seconds },
        { ...options, cancelsAtOnce: true },
      );
    };
    const longest = Math.max(0, ...some.map(secondsOf));
    // A Deployment with a shorter soak is watched until the others have finished theirs.
    const shorter = some.filter((one) => secondsOf(one) < longest);
    return this.watching(
      trials,
      () => this.#operation.runConcurrently(...some.map((one) => () => soak(one))),
      shorter,
    );
  }

  /** Runs `body`, unless the new pods or their requests show the release to be bad first. */
  async watching<T>(trials: TrialSizes, body: () => Promise<T>, watched = this.#rolled): Promise<T> {
    const scope = new CancellationScope();
    const watches = scope.run(() => Promise.all(watched.map((one) => this.#watchWithoutEnd(one, trials))));
    const result = scope.run(body);
    try {
      return await Promise.race([result, watches.then(() => result)]);
    } catch (error) {
      scope.cancel();
      // A mutation can take seconds to notice its cancellation, so move the traffic back without waiting.
      if (error instanceof TemporalFailure) await this.goBack();
      throw error;
    } finally {
      scope.cancel();
      await Promise.allSettled([result, watches]);
    }
  }

  /** For the first wait for pods: without a trial, each new pod gets requests as soon as it is ready. */
  watchingRequests<T>(body: () => Promise<T>): Promise<T> {
    const exposed = this.#rolled.filter((one) => one.change.method === 'kubernetes' && this.#errorGuard(one));
    const noPods = Object.fromEntries(exposed.map(({ service }) => [service, 0]));
    return exposed.length === 0 ? body() : this.watching(noPods, body, exposed);
  }

  async #watchWithoutEnd(one: Rolled, trials: TrialSizes): Promise<void> {
    const summary = `watching the new version of ${one.service}`;
    await sleep(QUICK_MS, { summary });
    const options = {
      ...pollingOptions(MAX_DURATION_MS),
      summary,
      cancellationType: ActivityCancellationType.TRY_CANCEL,
    };
    await scheduleReadOnlyActivity['application.watch'](this.#watchOf(one, trials), options, this.#plan.zone);
  }

  #watchOf(one: Rolled, trials: TrialSizes): ReleaseWatch {
    const [{ service, spec, change }, errors] = [one, this.#errorGuard(one)];
    return {
      zone: this.#plan.zone,
      service,
      templateHash: change.hash,
      generation: WHOLE_DEPLOYMENT,
      first: blockOfTemplate(change.hash),
      count: trials[service] ?? change.count,
      health: servicePodSettingsOf(spec).health,
      ...(errors && { errors }),
    };
  }

  #errorGuard(one: Rolled): ReleaseWatch['errors'] {
    const threshold = one.spec.strategy?.error_threshold ?? DEFAULT_ERROR_THRESHOLD;
    if (
      this.#plan.options.rollback ||
      threshold === 'off' ||
      one.definition.scheme === 'tcp' ||
      !hasOldPods(one)
    )
      return undefined;
    return { threshold, countAs: `${this.#operation.id} ${one.service} ${this.attempt}` };
  }

  /** Runs despite a pause or an abort. Its failure only shows in the progress, because the undo repeats it. */
  async goBack(): Promise<void> {
    const [operation, { zone, options }] = [this.#operation, this.#plan];
    this.#sequence += 1;
    const byService = new Map(this.#release.deployments.map((one) => [one.service, one]));
    const versions = this.#rolled
      .filter(({ change }) => startsNewPods(change))
      .map(({ service, change }) => ({
        service,
        name: byService.get(service)?.name ?? '',
        namespace: byService.get(service)?.namespace ?? '',
        hash: change.hash,
      }));
    const step = `return traffic to the old pods of ${this.#name}`;
    const input = { application: this.#name, operation: operation.id, sequence: this.#sequence, versions };
    const giveUpMs = Math.min(GO_BACK_MS, options.giveUpSeconds * 1_000);
    try {
      await operation.asStep(step, () =>
        operation.mutateNonCancellable['application.goBack'](input, step, { zone, giveUpMs }),
      );
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
    }
  }
}
