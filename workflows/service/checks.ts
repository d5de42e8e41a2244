/** The canary, the error guard, the soak and the metric gate, for every kind of workload. */
import {
  ActivityCancellationType,
  ApplicationFailure,
  CancellationScope,
  isCancellation,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import type { WatchResult } from '../../activities/service/soak.ts';
import { MAX_DURATION_MS } from '../../domain/durations.ts';
import type { ServiceChecks } from '../../domain/plans/service/checks.ts';
import type { CheckName, CheckResult, PlannedCheck } from '../../domain/services/health/check-results.ts';
import { scheduleMutation, scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { pollingOptions } from '../runtime/retries.ts';
import { askAboutCanary, canaryDeclined } from './canary.ts';
import { metricGateText, waitForMetricGate } from './metric-gate.ts';
import { soakWaitOptions } from './soak.ts';
import type { ServiceWaitParams } from './waits.ts';
import type { Canary, Watch, Workload } from './workload.ts';

/** Most steps end sooner than this, and then need no watch of their own. */
const QUICK_MS = 1_000;

const SHARED_NOTE =
  'the new pods were too few for their share of the traffic, so all pods got an equal share';

const NO_POD_NOTE =
  'it had no new pod to judge; with OnDelete or a partition, its pods run the earlier version until you delete them';

export type Findings = Omit<CheckResult, keyof PlannedCheck>;

const ERROR_GUARD_LEAD_MS = 1_500;

export class RolloutChecks {
  readonly #operation: Operation;
  readonly #target: ServiceWaitParams;
  readonly #workload: Workload;
  /** By `keyOf`. */
  readonly #passed = new Map<string, Findings>();
  /** The services whose share of the traffic has been lowered since their last canary or soak. */
  readonly #shared = new Set<string>();
  #isWatchingTogether = false;

  constructor(
    operation: Operation,
    { zone, options }: Omit<ServiceWaitParams, 'service'>,
    workload: Workload,
  ) {
    this.#operation = operation;
    this.#target = { zone, options, service: '' };
    this.#workload = workload;
  }

  tryCanary(canary: Canary): Promise<void> {
    const step = `try ${canary.name}`;
    return this.#operation.asStep(step, async () => {
      await canary.prepare();
      const pause = (): Promise<boolean> => {
        const routes = this.#routeWatches();
        const wait = (): Promise<boolean> => this.#pause(canary);
        return routes.length === 0 ? wait() : this.#unlessWatchFails(wait, routes);
      };
      if (!(await this.#workload.attempt(step, pause))) throw canaryDeclined(canary);
      await this.#workload.together(() => this.#waitForGates(canary.services));
      for (const { service } of canary.services) this.#passWithShare(service, 'canary');
    });
  }

  /** Returns whether the roll continues. */
  #pause(canary: Canary): Promise<boolean> {
    const operation = this.#operation;
    const watches = this.#workload.watches();
    const longest = Math.max(...canary.services.map(({ pauseSeconds = Infinity }) => pauseSeconds));
    const seconds = Number.isFinite(longest) ? longest : undefined;
    const ask = (): Promise<boolean> => askAboutCanary(operation, canary, seconds);
    if (seconds === undefined) return this.#unlessWatchFails(ask, watches);
    const { length } = operation.status.decisions;
    const askAndSoak = async (soak: Promise<unknown>): Promise<boolean> => {
      const continues = await ask();
      // Unless the user has cut the pause short, it lasts until the canary has been healthy for all of it.
      if (operation.status.decisions.length === length) await soak;
      return continues;
    };
    return this.#unlessWatchFails(askAndSoak, watches, seconds);
  }

  async soak(): Promise<void> {
    const { name, planned, hasSoak, judgeRoutes } = this.#workload;
    if (!hasSoak) return;
    await this.#operation.asStep(`watch ${name}`, () =>
      this.watchFor(({ checks, soaksLater }) => (soaksLater ? 0 : checks.soakSeconds), planned, judgeRoutes),
    );
  }

  /**
   * Waits until the new pods have been healthy for the given time without a break.
   *
   * @param beside another check that runs at the same time
   */
  watchFor(
    secondsOf: (watch: Watch) => number,
    some = this.#workload.planned,
    beside?: () => Promise<void>,
  ): Promise<void> {
    return this.#workload.attempt(`watch ${this.#workload.name}`, () => {
      const watches = this.#workload.watches().filter(({ checks }) => some.includes(checks));
      const longest = Math.max(0, ...watches.map(secondsOf));
      const soaks = watches.map((one) => async () => {
        const result = await this.#watch(one, secondsOf(one));
        if (result?.hadNoPod) this.pass(one.checks.service, 'soak', { note: NO_POD_NOTE });
        else if (secondsOf(one) >= one.checks.soakSeconds) this.#passWithShare(one.checks.service, 'soak');
      });
      // A workload with a shorter soak is watched until the others have finished theirs.
      const shorter = watches.filter((one) => secondsOf(one) < longest);
      const hasErrorGuard = watches.some(({ input }) => 'errors' in input);
      const others = beside ? [hasErrorGuard ? () => failingLate(beside) : beside] : [];
      return this.#unlessWatchFails(() => this.#operation.runConcurrently(...soaks, ...others), shorter);
    });
  }

  async metricGates(): Promise<void> {
    const gated = this.#workload.planned.filter(({ gate }) => gate);
    await this.#waitForGates(gated);
    for (const { service } of gated) this.#passed.set(keyOf(service, 'metric gate'), {});
  }

  async #waitForGates(some: readonly ServiceChecks[]): Promise<void> {
    for (const { gate } of some)
      if (gate)
        await this.watching(metricGateText(gate), () =>
          waitForMetricGate(this.#operation, this.#target, gate),
        );
  }

  async waitIfPaused(): Promise<void> {
    if (this.#operation.status.paused) await this.watching('pause', () => this.#operation.waitIfPaused());
  }

  /** @throws {ApplicationFailure} if a check that the plan lists has not passed */
  requireResults(): CheckResult[] {
    return this.#workload.planned
      .flatMap(({ listed }) => listed)
      .map((one) => {
        const result = one.skipped ? {} : this.#passed.get(keyOf(one.service, one.check));
        if (result) return { ...one, ...result };
        throw ApplicationFailure.nonRetryable(
          `Cannot commit: the ${one.check} of ${one.service} is in the plan, but has no result`,
          'GateFailed',
        );
      });
  }

  /** Records the result of a check that only one kind of workload has. */
  pass(service: string, check: CheckName, findings: Findings): void {
    this.#passed.set(keyOf(service, check), findings);
  }

  /** Reports in the result of its next canary or soak that a service did not have the planned share of the traffic. */
  noteSharedTraffic(service: string): void {
    this.#shared.add(service);
  }

  #passWithShare(service: string, check: CheckName): void {
    const key = keyOf(service, check);
    this.#passed.set(
      key,
      this.#shared.delete(service) ? { note: SHARED_NOTE } : { ...this.#passed.get(key) },
    );
  }

  /** Runs `body`, unless the new pods or their requests show the release to be bad first. */
  watching<T>(
    step: string,
    body: () => Promise<T>,
    watches: () => readonly Watch[] = () => this.#allWatches(),
  ): Promise<T> {
    return this.#isWatchingTogether
      ? body()
      : this.#workload.attempt(step, () => this.#unlessWatchFails(body, watches()));
  }

  /** The calls of `watching` in these steps start no watches of their own. */
  async underOneWatch(steps: () => Promise<void>): Promise<void> {
    this.#isWatchingTogether = true;
    try {
      await this.#unlessWatchFails(steps, this.#allWatches());
    } finally {
      this.#isWatchingTogether = false;
    }
  }

  /** Runs `body`, and returns the traffic to the old pods if it fails or is aborted. */
  async returningTrafficOnFailure<T>(body: () => Promise<T>): Promise<T> {
    try {
      return await body();
    } catch (error) {
      if (error instanceof TemporalFailure) await this.#workload.goBack();
      throw error;
    }
  }

  #routeWatches(): Watch[] {
    return this.#workload.routeWatches?.() ?? [];
  }

  #allWatches(): Watch[] {
    return [...this.#workload.watches(), ...this.#routeWatches()];
  }

  /** Runs `body`, unless a watch fails first. Neither runs afterwards. */
  async #unlessWatchFails<T>(
    body: (watched: Promise<unknown>) => Promise<T>,
    watches: readonly Watch[],
    seconds?: number,
  ): Promise<T> {
    const scope = new CancellationScope();
    const watched = scope.run(() => Promise.all(watches.map((one) => this.#watch(one, seconds))));
    const result = scope.run(() => body(watched));
    try {
      return await Promise.race([result, watched.then(() => result)]);
    } catch (error) {
      scope.cancel();
      // A mutation can take seconds to notice its cancellation, so move the traffic back without waiting.
      if (error instanceof TemporalFailure) await this.#workload.goBack();
      throw error;
    } finally {
      scope.cancel();
      await Promise.allSettled([result, watched]);
    }
  }

  /** Without `seconds`, the watch lasts until it is cancelled. */
  async #watch(watch: Watch, seconds: number | undefined): Promise<WatchResult | void> {
    const { service } = watch.checks;
    const result = await (seconds === undefined ? this.#watchWithoutEnd(watch) : this.#soak(watch, seconds));
    if (result?.lacksCapacity) {
      await this.#workload.shareTraffic?.(service);
      return this.#watch(watch, seconds);
    }
    if (seconds !== undefined && 'errors' in watch.input)
      this.#passed.set(keyOf(service, 'error guard'), { ...result });
    return result;
  }

  #soak({ activity, input, pods }: Watch, seconds: number): Promise<WatchResult | void> {
    return this.#operation.waitOrThrow[activity](
      { ...input, seconds } as never,
      soakWaitOptions(this.#target, pods, seconds),
    );
  }

  async #watchWithoutEnd({ activity, input, checks }: Watch): Promise<WatchResult | void> {
    const summary = `watching the new version of ${checks.service}`;
    await sleep(QUICK_MS, { summary });
    const options = {
      ...pollingOptions(MAX_DURATION_MS),
      summary,
      cancellationType: ActivityCancellationType.TRY_CANCEL,
    };
    return activity === 'routes.watch'
      ? scheduleMutation[activity](input, this.#operation, options, this.#target.zone)
      : scheduleReadOnlyActivity[activity](input as never, options, this.#target.zone);
  }
}

/** Both guards see the failures of bad new pods at once. The error guard goes first, because its message names those pods. */
async function failingLate(check: () => Promise<void>): Promise<void> {
  try {
    await check();
  } catch (error) {
    if (error instanceof TemporalFailure && !isCancellation(error))
      await sleep(ERROR_GUARD_LEAD_MS, { summary: 'waiting for the error guard' });
    throw error;
  }
}

const keyOf = (service: string, check: CheckName): string => `${check} ${service}`;
