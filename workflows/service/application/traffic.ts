/** Moves the traffic of a release's Deployments to their new pods, and back. */
import { CancellationScope, isCancellation } from '@temporalio/workflow';
import type { TrialSizes } from '../../../activities/application/running-release.ts';
import type { Shift, Versioned } from '../../../activities/application/traffic.ts';
import { startsNewPods, type DeploymentName, type Release } from '../../../domain/applications/release.ts';
import { blockOfTemplate } from '../../../domain/discovery/deployment-pods.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import type { RolledDeployment } from '../../../domain/plans/application/checks.ts';
import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';
import type { Operation } from '../../runtime/operation.ts';
import { trafficSplitStep } from '../steps.ts';
import { waitUntilPodsDrained } from '../waits.ts';
import { errorGuardOf, remainingDrainSeconds, returnTraffic } from '../workload.ts';
import { releaseWaitOptions } from './waits.ts';

const hasOldPods = ({ change }: RolledDeployment): boolean => change.method !== 'install';

export function deploymentNameOf({ service, spec }: RolledDeployment): DeploymentName {
  const { name = '', namespace = '' } = spec.from ?? {};
  return { service, name, namespace };
}

export class ReleaseTraffic {
  /** By service, the routers whose connections were still open at the drain timeout. */
  readonly cut: Record<string, readonly string[]> = {};
  /** For each service whose trial has all the traffic, the numbers of its old pods. */
  readonly standby = new Map<string, readonly number[]>();
  attempt = 0;
  readonly #operation: Operation;
  readonly #plan: ReleasePlan;
  readonly #release: Release;
  readonly #rolled: readonly RolledDeployment[];
  readonly #drains = new Map<string, CancellationScope>();
  #sequence = 0;
  #shiftedAt = 0;

  constructor(
    operation: Operation,
    plan: ReleasePlan,
    release: Release,
    rolled: readonly RolledDeployment[],
  ) {
    this.#operation = operation;
    this.#plan = plan;
    this.#release = release;
    this.#rolled = rolled;
  }

  /** Makes the routers count the requests of each version, and keep a trial on standby until it is shifted. */
  splitSteps(): PlannedStep[] {
    return this.#rolled
      .filter(hasOldPods)
      .map((one) =>
        trafficSplitStep(
          { zone: this.#plan.zone, service: one.service },
          this.#splitOf(one, one.change.method === 'trial' ? 0 : undefined),
        ),
      );
  }

  /** What makes the routers count the requests of a retry from its start. */
  recounts(): Shift[] | undefined {
    if (this.attempt === 0) return undefined;
    return this.#rolled
      .filter(hasOldPods)
      .map((one) => ({ service: one.service, split: this.#splitOf(one, undefined) }));
  }

  /** Returns the services whose trial is too small for its share by now. All their pods get an equal share instead. */
  async shift(
    some: readonly RolledDeployment[],
    trials: TrialSizes,
    percentOf: (one: RolledDeployment) => number | undefined,
  ): Promise<string[]> {
    this.#sequence += 1;
    const shifts = some.map((one): Shift => ({
      service: one.service,
      count: trials[one.service],
      ...(hasOldPods(one) && { split: this.#splitOf(one, percentOf(one)) }),
    }));
    const what = `every HAProxy router to send traffic to the new pods of ${this.#release.application}`;
    const idle = await this.#operation.waitOrThrow['application.shift'](
      { release: this.#release, shifts },
      releaseWaitOptions(this.#plan, what),
    );
    this.#shiftedAt = Date.now();
    for (const one of some) {
      const numbers = idle[one.service];
      if (numbers && percentOf(one) === 100) this.standby.set(one.service, numbers);
      else this.standby.delete(one.service);
    }
    return some.flatMap(({ service }) => (service in idle ? [] : service));
  }

  /** Runs despite a pause, because the service lacks capacity. */
  async shareEqually(service: string): Promise<void> {
    this.standby.delete(service);
    this.#drains.get(service)?.cancel();
    const { zone, options } = this.#plan;
    await this.#operation.mutateNonCancellable['application.shareTraffic'](
      { release: this.#release, service },
      `giving all pods of ${service} an equal share of the traffic`,
      { zone, giveUpMs: options.giveUpSeconds * 1_000 },
    );
  }

  async drain(): Promise<void> {
    await Promise.all(
      this.#rolled.filter(({ service }) => this.standby.has(service)).map((one) => this.#drain(one)),
    );
  }

  async #drain({ service, spec }: RolledDeployment): Promise<void> {
    const operation = this.#operation;
    const scope = new CancellationScope();
    const seconds = remainingDrainSeconds(spec.drain_seconds, this.#shiftedAt);
    const target = { ...this.#plan, service };
    const numbers = this.standby.get(service) ?? [];
    this.#drains.set(service, scope);
    try {
      this.cut[service] = await scope.run(() =>
        waitUntilPodsDrained(operation, target, numbers, seconds, operation.waitOrThrow),
      );
    } catch (error) {
      // `shareEqually` ends the drain, because the old pods get requests again.
      if (!isCancellation(error) || CancellationScope.current().consideredCancelled) throw error;
    }
  }

  /** Runs despite a pause or an abort. @param stopsTrials also saves the logs of the trials, and stops their pods */
  /** @param withdrawn further Deployments whose pods get requests again */
  goBack(stopsTrials: boolean, withdrawn: readonly Versioned[] = []): Promise<void> {
    const operation = this.#operation;
    const { application } = this.#release;
    this.#sequence += 1;
    const versions = this.#rolled
      .filter(({ change }) => startsNewPods(change))
      .map((one) => ({ ...deploymentNameOf(one), hash: one.change.hash }));
    const step = `return traffic to the old pods of ${application}`;
    const input = {
      application,
      operation: operation.id,
      sequence: this.#sequence,
      versions: [...versions, ...withdrawn],
      stopsTrials,
      onFailure: operation.onFailure,
    };
    return returnTraffic(operation, this.#plan, step, (limits) =>
      operation.mutateNonCancellable['application.goBack'](input, step, limits),
    );
  }

  #splitOf({ change, checks }: RolledDeployment, percent: number | undefined): NonNullable<Shift['split']> {
    return {
      operation: this.#operation.id,
      sequence: this.#sequence,
      first: blockOfTemplate(change.hash),
      percent,
      countAs: errorGuardOf(this.#operation, checks, this.attempt).errors?.countAs,
    };
  }
}
