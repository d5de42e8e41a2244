/** The steps that `rolling-service-update.ts` runs. The new version is watched during each, and a failure returns the traffic. */
import { ActivityCancellationType, CancellationScope, sleep, TemporalFailure } from '@temporalio/workflow';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { ReleaseWatch } from '../../activities/service/soak.ts';
import { MAX_DURATION_MS } from '../../domain/durations.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import type { CanaryStep, SurgeStep } from '../../domain/plans/service/rollout-settings.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { pollingOptions } from '../runtime/retries.ts';
import { applyPlan } from '../runtime/steps.ts';
import { askAboutCanary, canaryDeclined } from './canary.ts';
import {
  drainAndStopServiceInstances,
  registeredCount,
  statusOf,
  withoutInstances,
  type Found,
} from './instances.ts';
import { metricGateText, waitForMetricGate } from './metric-gate.ts';
import { soakOnBorder } from './soak.ts';
import { addInstancesStep, deregistrationSteps, stepsForNewServiceGeneration } from './steps.ts';
import { RollTraffic } from './traffic.ts';
import { serviceWaitOptions, waitUntilInstancesDrained, waitUntilInstancesRegistered } from './waits.ts';
import { involvesManifests, kubernetesServiceSteps } from '../compat/stateful-set-manifests.ts';
import type { PlannedStep } from '../../domain/plan.ts';

/** Most steps end sooner than this, and then need no watch of their own. */
const QUICK_MS = 1_000;

export class GuardedRoll {
  /** The old instances that keep running until the commit. */
  readonly standby: readonly Generation[];
  /** The starts and stops that come before the traffic moves. */
  readonly stages: readonly SurgeStep[];
  /** The routers whose connections were still open at the drain timeout. */
  readonly cut: string[] = [];
  readonly #operation: Operation;
  readonly #plan: RollPlan;
  readonly #traffic: RollTraffic;
  readonly #hasKubernetesService: boolean;
  #generations: Found;
  /** How many new instances have become healthy. */
  #started = 0;
  /** Changes the user's Services before the first old instance is deregistered. Empty afterwards. */
  readonly #serviceSteps: PlannedStep[];

  constructor(operation: Operation, plan: RollPlan, found: ServiceDescription) {
    const { old, next, spec, definition } = plan;
    const moves = plan.moves ?? [{ start: next.count }, ...(old.length === 0 ? [] : [{ stop: old }])];
    const last = moves.at(-1);
    this.standby = last && 'stop' in last && spec.strategy?.keep_old_instances !== false ? last.stop : [];
    this.stages = this.standby.length === 0 ? moves : moves.slice(0, -1);
    this.#operation = operation;
    this.#plan = plan;
    this.#traffic = new RollTraffic(operation, plan);
    this.#generations = found.generations;
    this.#serviceSteps = kubernetesServiceSteps(plan);
    this.#hasKubernetesService =
      found.hasKubernetesService === true || involvesManifests(plan) || definition.workerPort !== undefined;
  }

  /** Runs `steps`, and returns the traffic to the old instances if they fail or are aborted. */
  async returningTrafficOnFailure<T>(steps: () => Promise<T>): Promise<T> {
    try {
      return await steps();
    } catch (error) {
      if (error instanceof TemporalFailure) await this.#traffic.goBack();
      throw error;
    }
  }

  /** Starts instances in batches until `to` of them are healthy, and pauses at each step of the canary. */
  async startNewInstances(to: number, move: number | undefined): Promise<void> {
    const [operation, plan, from] = [this.#operation, this.#plan, this.#started];
    const { service, next, canary } = plan;
    const more = { ...next, first: next.first + from, count: to - from };
    const text = formatServiceInstanceRange(service, more);
    const trials: readonly CanaryStep[] = canary?.steps ?? (canary ? [canary] : []);
    const counts = new Set([...plan.batches, ...trials.map(({ count }) => count), to]);
    await operation.asStep(`start ${text}`, async () => {
      // Count only old instances: new ones may become unhealthy, and a rollback removes them.
      const kept = registeredCount(
        this.#generations.filter(({ generation }) => generation !== next.generation),
      );
      if (from === 0) await this.#traffic.prepare(stepsForNewServiceGeneration(plan, kept));
      else await applyPlan(operation, [addInstancesStep(plan, more, kept, move)]);
      for (const count of [...counts].filter((one) => one > from && one <= to).toSorted((a, b) => a - b)) {
        await this.#grow(count);
        for (const trial of trials) if (trial.count === count) await this.#tryCanary(trial);
      }
    });
    if (to === next.count && this.standby.length > 0) return;
    const { generations } = await operation.asStep(`announce ${text}`, () =>
      waitUntilInstancesRegistered(
        operation,
        plan,
        { service, ...next, count: to },
        to - this.#traffic.absent,
      ),
    );
    this.#generations = generations;
  }

  async #grow(count: number): Promise<void> {
    const { service, next, shape } = this.#plan;
    const what = `${this.#newInstances(count)} to run and be healthy`;
    const batch = { service, generation: next.generation, first: next.first, count, health: shape.health };
    const options = {
      ...serviceWaitOptions(this.#plan, what),
      summary: `starting ${this.#newInstances(count)}`,
    };
    const input = { ...batch, ...(this.#plan.options.rollback && { despiteDeadNodes: true }) };
    const grown = await this.#whileWatching(
      what,
      () => this.#operation.waitOrThrow['service.grow'](input, options),
      0,
    );
    this.#traffic.absent = grown?.absent ?? 0;
    this.#started = count;
  }

  /** Stops old instances before the commit, to make room or because they must not linger. */
  async stopOldInstances(going: readonly Generation[], move: number | undefined): Promise<void> {
    const [plan, found] = [this.#plan, this.#generations];
    if (this.#started > 0 && !plan.options.rollback) await this.#watchFor(0);
    // From here on, the old instances could not serve the share that the canary has left them.
    if (plan.canary?.steps && this.#traffic.areOldComplete) await this.#shift(undefined);
    if (this.#started > 0 && this.#serviceSteps.length > 0)
      await applyPlan(this.#operation, this.#serviceSteps.splice(0));
    this.#traffic.areOldComplete = false;
    this.#generations = withoutInstances(found, going);
    // A rollback does not count on the instances of the version that it replaces.
    const reliable = plan.options.rollback ? this.#started - this.#traffic.absent : Infinity;
    const keep = Math.min(plan.least, registeredCount(this.#generations), reliable);
    const retirement = { going, keep, drainSeconds: plan.drainSeconds, found, move };
    this.cut.push(...(await drainAndStopServiceInstances(this.#operation, plan, retirement)));
  }

  #tryCanary(trial: CanaryStep): Promise<void> {
    const [operation, plan] = [this.#operation, this.#plan];
    const step = `try ${this.#newInstances()}${trial.percent === undefined ? '' : ` with ${trial.percent}% of the traffic`}`;
    const pause = async (): Promise<boolean> => {
      const seconds = plan.canary?.pauseSeconds;
      if (seconds === undefined)
        return this.#untilWatchFails(
          () => askAboutCanary(operation, plan, trial),
          () => this.#watchWithoutEnd(trial.count),
        );
      const { length } = operation.status.decisions;
      const ask = async (soak: Promise<void>): Promise<boolean> => {
        const continues = await askAboutCanary(operation, plan, trial);
        // Unless the user has cut the pause short, it lasts until the canary has been healthy for all of it.
        if (operation.status.decisions.length === length) await soak;
        return continues;
      };
      return this.#untilWatchFails(ask, () =>
        soakOnBorder(operation, plan, this.#watchOf(trial.count), seconds),
      );
    };
    return operation.asStep(step, async () => {
      await this.#shift(trial.percent);
      if (!(await this.#askOnFailure(step, pause))) throw canaryDeclined(plan, trial.count);
      await this.checkMetricGate();
    });
  }

  async moveAllTraffic(): Promise<void> {
    if (this.standby.length === 0) return;
    await this.#operation.asStep(`announce ${this.#newInstances()}`, async () => {
      await this.#shift(100);
      if (!this.#hasKubernetesService) return;
      const after = this.#serviceSteps.map(({ step }) => step);
      const steps = deregistrationSteps(this.#plan, statusOf(this.standby, this.#generations), 1);
      await this.#traffic.deregister([...this.#serviceSteps, ...steps.map((one) => ({ ...one, after }))]);
    });
  }

  #shift(percent: number | undefined): Promise<void> {
    return this.#whileWatching(`move traffic to ${this.#newInstances()}`, () =>
      this.#traffic.shift(percent, this.#started),
    );
  }

  async soak(): Promise<void> {
    const { soakSeconds } = this.#plan;
    if (soakSeconds > 0)
      await this.#operation.asStep(`watch ${this.#newInstances()}`, () => this.#watchFor(soakSeconds));
  }

  async waitIfPaused(): Promise<void> {
    if (this.#operation.status.paused)
      await this.#whileWatching('pause', () => this.#operation.waitIfPaused());
  }

  #watchFor(seconds: number): Promise<void> {
    return this.#askOnFailure(`watch ${this.#newInstances()}`, () =>
      soakOnBorder(this.#operation, this.#plan, this.#watchOf(this.#started), seconds),
    );
  }

  async checkMetricGate(): Promise<void> {
    const { gate } = this.#plan;
    if (gate)
      await this.#whileWatching(metricGateText(gate), () =>
        waitForMetricGate(this.#operation, this.#plan, gate),
      );
  }

  async drainOldInstances(): Promise<void> {
    if (this.standby.length === 0) return;
    const [operation, plan] = [this.#operation, this.#plan];
    const step = `withdraw and drain ${this.standby.map((one) => formatServiceInstanceRange(plan.service, one)).join(', ')}`;
    const drain = (): Promise<readonly string[]> => {
      const seconds = Math.max(
        0,
        plan.drainSeconds - Math.floor((Date.now() - this.#traffic.shiftedAt) / 1_000),
      );
      return waitUntilInstancesDrained(operation, plan, this.standby, seconds, operation.waitOrThrow);
    };
    this.cut.push(...(await operation.asStep(step, () => this.#whileWatching(step, drain))));
  }

  /** Runs `body`. If it fails, the traffic returns to the old instances before the user is asked. */
  #askOnFailure<T>(step: string, body: () => Promise<T>): Promise<T> {
    return this.#operation.askOnFailure(step, () =>
      this.returningTrafficOnFailure(async () => {
        await this.#traffic.resume(this.#started);
        return body();
      }),
    );
  }

  /** Like `#askOnFailure`, and also fails if the requests or the first `count` new instances show the release to be bad. */
  #whileWatching<T>(step: string, body: () => Promise<T>, count = this.#started): Promise<T> {
    return this.#askOnFailure(step, () => this.#untilWatchFails(body, () => this.#watchWithoutEnd(count)));
  }

  /** Runs `body`, unless `watch` fails first. Neither runs afterwards. */
  async #untilWatchFails<T>(
    body: (watched: Promise<void>) => Promise<T>,
    watch: () => Promise<void>,
  ): Promise<T> {
    const scope = new CancellationScope();
    const watched = scope.run(watch);
    const result = scope.run(() => body(watched));
    try {
      return await Promise.race([result, watched.then(() => result)]);
    } catch (error) {
      scope.cancel();
      // A mutation can take seconds to notice its cancellation, so move the traffic back without waiting.
      if (error instanceof TemporalFailure) await this.#traffic.goBack();
      throw error;
    } finally {
      scope.cancel();
      await Promise.allSettled([result, watched]);
    }
  }

  async #watchWithoutEnd(count: number): Promise<void> {
    const watch = this.#watchOf(count);
    if (count === 0 && watch.errors === undefined) return;
    const summary = `watching the new version of ${watch.service}`;
    await sleep(QUICK_MS, { summary });
    const options = {
      ...pollingOptions(MAX_DURATION_MS),
      summary,
      cancellationType: ActivityCancellationType.TRY_CANCEL,
    };
    await scheduleReadOnlyActivity['service.watch'](watch, options, watch.zone);
  }

  #watchOf(count: number): ReleaseWatch {
    const {
      zone,
      service,
      next: { generation, first },
      shape: { health },
    } = this.#plan;
    return { zone, service, generation, first, count, health, ...this.#traffic.guard };
  }

  #newInstances(count = this.#started): string {
    return formatServiceInstanceRange(this.#plan.service, { ...this.#plan.next, count });
  }
}
