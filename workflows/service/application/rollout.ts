/** Takes all Deployments of a release to their new version together, and all back if one of them fails. */
import { TemporalFailure } from '@temporalio/workflow';
import type { TrialSizes } from '../../../activities/application/running-release.ts';
import { canaryStepsOf } from '../../../domain/plans/application/canary.ts';
import type { ReleasedService, ReleasePlan } from '../../../domain/plans/application/plan.ts';
import {
  startsNewPods,
  type DeploymentChange,
  type LivePlan,
  type Release,
} from '../../../domain/applications/release.ts';
import { isEqualJson } from '../../../domain/hash.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import { soakSecondsOf, type CanaryStep } from '../../../domain/plans/service/rollout-settings.ts';
import { hashPlanAndRunForQuestionId } from '../../runtime/approval.ts';
import type { Operation, OperationWaitOptions } from '../../runtime/operation.ts';
import { createDeclinedFailure } from '../../runtime/questions.ts';
import { applyPlan } from '../../runtime/steps.ts';
import { waitForMetricGate } from '../metric-gate.ts';
import { definitionStep } from '../steps.ts';
import { serviceWaitOptions, waitUntilPodsDrained } from '../waits.ts';
import { ReleaseGuard, type Rolled } from './guard.ts';
import { runHooks, warnOfMigrations } from './hooks.ts';
import { releaseWaitOptions } from './waits.ts';
import { ReleaseBatches } from './batches.ts';

export class Rollout {
  /** By service, the routers whose connections were still open at the drain timeout. */
  readonly cut: Record<string, readonly string[]> = {};
  readonly guard: ReleaseGuard;
  readonly #operation: Operation;
  readonly #plan: ReleasePlan;
  readonly #live: LivePlan;
  readonly #release: Release;
  readonly #rolled: readonly Rolled[];
  readonly #name: string;
  readonly #batches: ReleaseBatches;

  constructor(operation: Operation, plan: ReleasePlan, live: LivePlan, release: Release) {
    this.#operation = operation;
    this.#plan = plan;
    this.#live = live;
    this.#release = release;
    this.#name = release.application;
    this.#rolled = plan.services
      .map((one, at) => ({ ...one, change: live.deployments[at] as DeploymentChange }))
      .filter(({ change }) => startsNewPods(change) || change.numbered.length > 0)
      .map((one) => ({ ...one, canary: canaryStepsOf(plan, one, one.change) }));
    this.#batches = new ReleaseBatches(plan, release);
    this.guard = new ReleaseGuard(operation, plan, release, this.#rolled);
  }

  /** Does everything up to the commit. After a failure, the traffic is back with the old versions before the user is asked. */
  async run(): Promise<void> {
    const [operation, { before }] = [this.#operation, this.#live.hooks];
    await operation.askOnFailure(`${before.event} hooks of ${this.#name}`, () =>
      runHooks(operation, this.#plan, this.#release, before),
    );
    await applyPlan(operation, this.#definitionSteps());
    const attempt = async (retries: number): Promise<void> => {
      this.guard.attempt = retries;
      if (this.#live.changes.some(({ label }) => label.startsWith('Job ')))
        warnOfMigrations(operation, this.#release);
      try {
        await this.#tryAndHandOver();
      } catch (error) {
        // Move the traffic back even if the watch already has: a mutation that was being cancelled may have moved it forward
        // again.
        if (error instanceof TemporalFailure) await this.guard.goBack();
        throw error;
      }
    };
    await operation.askOnFailure(`release ${this.#name}`, attempt, 'Declined');
  }

  async #tryAndHandOver(): Promise<void> {
    const [operation, all] = [this.#operation, this.#rolled];
    const first = sizesOf(all, ({ canary, change }) => canary[0]?.count ?? change.trialSize);
    let trials = await operation.asStep(`start ${this.#name}`, () => this.#start(first));
    for (let step = 0; all.some(({ service, canary }) => service in trials && step < canary.length); step++)
      trials = await this.#tryCanary(step, trials);
    const planned = sizesOf(all, ({ change }) => change.trialSize);
    if (!isEqualJson(first, planned))
      trials = await this.guard.watching(trials, () => this.#growTrials(trials, planned));
    const complete = all.filter(
      ({ service, change }) => change.numbered.length > 0 || (trials[service] ?? -1) >= change.count,
    );
    const idle = await operation.asStep(`announce ${this.#name}`, () =>
      this.guard.watching(trials, () =>
        this.guard.shift(all, trials, (one) => (complete.includes(one) ? 100 : undefined)),
      ),
    );
    const shiftedAt = Date.now();
    await this.#untilDefinitionsAreLoaded();
    await operation.asStep(`watch ${this.#name}`, () =>
      this.guard.soak(all, trials, (one) => (soaksAfterHandOver(one, trials) ? 0 : this.#soakSeconds(one))),
    );
    await this.guard.watching(trials, async () => {
      await this.#checkMetricGates(all);
      await Promise.all(complete.map((one) => this.#drain(one, idle[one.service] ?? [], shiftedAt)));
      await operation.waitIfPaused();
    });
    if (Object.keys(trials).length > 0)
      await operation.asStep(`hand over ${this.#name}`, () => this.#handOver(trials, complete));
  }

  /** Applies the objects, and waits until all workloads are ready and the trials have the `wanted` sizes. */
  async #start(wanted: TrialSizes): Promise<TrialSizes> {
    const sizes = this.#batches.nextTrialSizes({}, wanted);
    const apply = (release: Release): Promise<void> =>
      this.#operation.waitOrThrow['application.start'](
        { release, sizes },
        this.#wait(`the objects of ${this.#name} to be applied`),
      );
    await apply(this.#batches.firstRelease());
    // Like Helm, run these hooks before the pods are ready, because some pods need the hooks in order to become ready.
    await runHooks(this.#operation, this.#plan, this.#release, this.#live.hooks.after);
    return this.guard.watchingRequests(async () => {
      let trials = await this.#growTrials({}, wanted);
      for (const release of this.#batches.laterReleases()) {
        await apply(release);
        trials = await this.#untilReady(trials);
      }
      return trials;
    });
  }

  /** Scales the trials up batch by batch. A trial that finds no room for a whole batch stops growing. */
  async #growTrials(current: TrialSizes, wanted: TrialSizes): Promise<TrialSizes> {
    const sizes = this.#batches.nextTrialSizes(current, wanted);
    const trials = await this.#untilReady(sizes);
    const growing = Object.entries(wanted).filter(
      ([service, size]) => trials[service] === sizes[service] && sizes[service] !== size,
    );
    return growing.length === 0
      ? trials
      : this.#growTrials(trials, { ...trials, ...Object.fromEntries(growing) });
  }

  async #handOver(trials: TrialSizes, complete: readonly Rolled[]): Promise<void> {
    await this.guard.watching(trials, async () => {
      await this.#operation.waitOrThrow['application.handOver'](
        { release: this.#release, complete: complete.map(({ service }) => service) },
        this.#wait(`the Deployments of ${this.#name} to adopt their new pods`),
      );
      await this.#untilReady({});
    });
    const rest = this.#rolled.filter(
      (one) => one.service in trials && (!complete.includes(one) || soaksAfterHandOver(one, trials)),
    );
    await this.guard.soak(rest, {}, (one) => (soaksAfterHandOver(one, trials) ? this.#soakSeconds(one) : 0));
  }

  #soakSeconds({ spec }: Rolled): number {
    return soakSecondsOf(spec.strategy, this.#plan.options);
  }

  /** Skips the rolled services, whose traffic shift has already waited for the routers to load their definitions. */
  async #untilDefinitionsAreLoaded(): Promise<void> {
    const { zone, options } = this.#plan;
    for (const { service } of this.#redefined().filter(
      (one) => !this.#rolled.some((other) => other.service === one.service),
    ))
      await this.#operation.waitOrThrow['service.reached'](
        { service },
        serviceWaitOptions(
          { zone, service, options },
          `every HAProxy router to load the definition of ${service}`,
        ),
      );
  }

  #redefined(): ReleasedService[] {
    return this.#plan.services.filter(({ definition, definedAs }) => !isEqualJson(definition, definedAs));
  }

  #definitionSteps(): PlannedStep[] {
    return this.#redefined().map((one) => ({
      ...definitionStep(`${this.#plan.zone}-${one.service}`, one),
      summary: `writing the service definition of ${one.service}`,
    }));
  }

  #untilReady(sizes: TrialSizes): Promise<TrialSizes> {
    return this.#operation.waitOrThrow['application.ready'](
      { release: this.#release, sizes },
      this.#wait(`the pods of ${this.#name} to be ready`),
    );
  }

  /** Runs this step of every canary that has it. A single answer continues or ends all the canaries. */
  async #tryCanary(step: number, before: TrialSizes): Promise<TrialSizes> {
    const some = this.#rolled.filter(({ service, canary }) => service in before && step < canary.length);
    const stepOf = ({ canary }: Rolled): CanaryStep => canary[step] as CanaryStep;
    const text = some
      .map(
        (one) =>
          `${one.service}${stepOf(one).percent === undefined ? '' : ` with ${stepOf(one).percent}% of the traffic`}`,
      )
      .join(', ');
    return this.#operation.asStep(`try ${text}`, async () => {
      const sizes = { ...before, ...sizesOf(some, (one) => stepOf(one).count) };
      const trials =
        step === 0 ? before : await this.guard.watching(before, () => this.#growTrials(before, sizes));
      await this.guard.watching(trials, () => this.guard.shift(some, trials, (one) => stepOf(one).percent));
      const pauses = some.map(({ spec }) => spec.strategy?.canary?.pause_seconds ?? Infinity);
      const seconds = Math.max(...pauses);
      const isTimed = Number.isFinite(seconds);
      const question = {
        id: `canary-${hashPlanAndRunForQuestionId(`${this.#live.digest} ${this.guard.attempt}`)}-${stepOf(some[0] as Rolled).percent ?? step}`,
        text: `The new version of ${text} is serving next to the old one. Continue the roll?`,
        choices: ['continue', 'roll-back'],
        default: isTimed ? 'continue' : 'roll-back',
      };
      const answer = await this.guard.watching(trials, () =>
        this.#operation.ask(question, isTimed ? seconds * 1_000 : undefined),
      );
      if (answer !== 'continue')
        throw createDeclinedFailure(`The roll was not continued after the canary of ${text}`);
      await this.guard.soak(some, trials, () => 0);
      await this.guard.watching(trials, () => this.#checkMetricGates(some));
      return trials;
    });
  }

  async #checkMetricGates(some: readonly Rolled[]): Promise<void> {
    const { zone, options } = this.#plan;
    if (options.skipGate || options.rollback) return;
    for (const { service, spec } of some)
      if (spec.strategy?.gate)
        await waitForMetricGate(this.#operation, { zone, service, options }, spec.strategy.gate);
  }

  async #drain({ service, spec }: Rolled, numbers: readonly number[], shiftedAt: number): Promise<void> {
    const [{ zone, options }, seconds] = [
      this.#plan,
      Math.max(0, spec.drain_seconds - Math.floor((Date.now() - shiftedAt) / 1_000)),
    ];
    this.cut[service] = await waitUntilPodsDrained(
      this.#operation,
      { zone, service, options },
      numbers,
      seconds,
      this.#operation.waitOrThrow,
    );
  }

  #wait(what: string, extraMs = 0): OperationWaitOptions {
    return releaseWaitOptions(this.#plan, what, extraMs);
  }
}

/** True for a trial whose old pods must not stand by during the soak. */
const soaksAfterHandOver = ({ service, spec }: Rolled, trials: TrialSizes): boolean =>
  service in trials && spec.strategy?.keep_old_instances === false;

const sizesOf = (some: readonly Rolled[], sizeOf: (one: Rolled) => number): TrialSizes =>
  Object.fromEntries(
    some.filter(({ change }) => change.method === 'trial').map((one) => [one.service, sizeOf(one)]),
  );
