/** Moves a service's traffic to the new instances of a roll, and back. */
import type { ReleaseWatch } from '../../activities/service/soak.ts';
import type { TrafficSplit } from '../../domain/discovery/traffic.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { rollChecksOf, type RollPlan } from '../../domain/plans/service/roll.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { serviceWaitOptions, waitUntilInstancesRegistered } from './waits.ts';
import { trafficSplitStep } from './steps.ts';
import { errorGuardOf, returnTraffic } from './workload.ts';

export class RollTraffic {
  readonly #operation: Operation;
  readonly #plan: RollPlan;
  #sequence = 0;
  #attempt = 1;
  /** The share that the new instances have reached. */
  #percent: number | undefined;
  #state: 'no split' | 'forward' | 'back' = 'no split';
  #deregistrations: readonly PlannedStep[] = [];
  /**
   * False once old instances have been stopped. The rest might not handle all traffic, so they then share it with the new
   * instances.
   */
  areOldComplete = true;
  /** How many of the new instances a rollback does without, because a node is dead. */
  absent = 0;
  /** When every router had applied the last shift. */
  shiftedAt = 0;

  constructor(operation: Operation, plan: RollPlan) {
    this.#operation = operation;
    this.#plan = plan;
    this.#percent = plan.canary?.steps && 0;
  }

  /** The request counts that guard the roll, if any. */
  get guard(): Pick<ReleaseWatch, 'errors'> {
    return errorGuardOf(this.#operation, rollChecksOf(this.#plan), this.#attempt);
  }

  /** Creates the split together with `steps`. A new service needs none. */
  async prepare(steps: readonly PlannedStep[]): Promise<void> {
    const { old, next } = this.#plan;
    const share = { first: next.first, percent: this.#percent, countAs: this.guard.errors?.countAs };
    const split: PlannedStep = { ...trafficSplitStep(this.#plan, share), undoneLast: true };
    await applyPlan(this.#operation, old.length === 0 ? steps : [...steps, split]);
    if (old.length > 0) this.#state = 'forward';
  }

  /**
   * Gives a share of the traffic to the first `count` new instances, once they are registered.
   *
   * @param percent `undefined` gives every instance the same
   */
  async shift(percent: number | undefined, count: number): Promise<void> {
    const { service, next } = this.#plan;
    const onto = { ...next, count };
    const what = `every HAProxy router to send ${percent === undefined ? '' : `${percent}% of the `}traffic to ${formatServiceInstanceRange(service, onto)}`;
    const split = { ...this.#nextSplit(percent), countAs: this.guard.errors?.countAs };
    [this.#percent, this.#state] = [percent, 'forward'];
    const { waitOrThrow } = this.#operation;
    if (this.absent > 0) {
      const atLeast = count - this.absent;
      await waitUntilInstancesRegistered(
        this.#operation,
        this.#plan,
        { service, ...onto },
        atLeast,
        waitOrThrow,
      );
    }
    await waitOrThrow['service.shift'](
      { service, split, ...(this.absent === 0 && { onto }) },
      serviceWaitOptions(this.#plan, what),
    );
    this.shiftedAt = Date.now();
  }

  /** Takes old instances out of Kubernetes Services, which cannot split traffic. */
  async deregister(steps: readonly PlannedStep[]): Promise<void> {
    this.#deregistrations = steps;
    await applyPlan(this.#operation, steps);
  }

  /** Returns the traffic to the old instances, despite a pause or an abort. A failure only shows in the progress. */
  async goBack(): Promise<void> {
    if (this.#state !== 'forward') return;
    this.#state = 'back';
    const operation = this.#operation;
    const { service } = this.#plan;
    const split = this.#nextSplit(this.areOldComplete ? 0 : undefined);
    const step = `return traffic to the old instances of ${service}${this.areOldComplete ? '' : ' that still run'}`;
    await returnTraffic(operation, this.#plan, step, async (limits) => {
      await operation.undoStepsNow(this.#deregistrations, limits.giveUpMs);
      await operation.mutateNonCancellable['service.shift']({ service, split }, step, limits);
    });
  }

  /** Before a retry, gives the first `count` new instances their share again, and counts their requests afresh. */
  async resume(count: number): Promise<void> {
    if (this.#state !== 'back') return;
    this.#attempt += 1;
    await this.shift(this.#percent, count);
    await this.deregister(this.#deregistrations);
  }

  #nextSplit(percent: number | undefined): TrafficSplit {
    this.#sequence += 1;
    return { operation: this.#operation.id, sequence: this.#sequence, first: this.#plan.next.first, percent };
  }
}
