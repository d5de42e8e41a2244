/** The route guard of one roll or release. The border makes its measurements, and this class carries them from step to step. */
import type { ExcusedService } from '../../activities/routes/node-clients.ts';
import type { RouteVerdict } from '../../activities/routes/route-judgement.ts';
import type { RouteWatch } from '../../activities/routes/route-watch.ts';
import type { CheckResult } from '../../domain/services/health/check-results.ts';
import type { AnnouncedOutage, Baseline, JudgedRoute } from '../../domain/services/health/route-guard.ts';
import type { Operation } from '../runtime/operation.ts';
import { serviceWaitOptions, type ServiceWaitParams } from './waits.ts';

/** The border decides within this time after the soak, so a shorter `--give-up` does not cut a recovery short. */
const DECIDES_WITHIN_MS = 360_000;
const RECOVERY_CHECK_MS = 60_000;
const MAX_NOTES = 3;

export class RouteGuard {
  readonly #operation: Operation;
  readonly #target: ServiceWaitParams;
  readonly #routes: readonly JudgedRoute[];
  readonly #countAs: string;
  #baseline: Baseline = { clients: {}, answers: {} };
  #verdicts: RouteVerdict[] = [];

  constructor(operation: Operation, target: ServiceWaitParams, routes: readonly JudgedRoute[]) {
    this.#operation = operation;
    this.#target = target;
    this.#routes = routes;
    this.#countAs = `${operation.id} ${target.service} ${Date.now()}`;
  }

  /** Must run before the first change. */
  async measure(): Promise<void> {
    this.#baseline = await this.#operation.waitFor['routes.baseline'](
      { countAs: this.#countAs, routes: this.#routes },
      serviceWaitOptions(this.#target, `the routes of ${this.#target.service} to be measured`),
    );
  }

  get watch(): RouteWatch {
    return { countAs: this.#countAs, routes: this.#routes, baseline: this.#baseline };
  }

  haveRecovered(outages: readonly AnnouncedOutage[]): Promise<boolean> {
    return this.#operation.waitOrThrow['routes.recovered'](
      { ...this.watch, outages },
      serviceWaitOptions(
        this.#target,
        `the routes of ${this.#target.service} to be checked`,
        RECOVERY_CHECK_MS,
      ),
    );
  }

  /** Waits until the routes have worked for `seconds`. Throws instead of asking. */
  async judge(
    seconds: number,
    outages: readonly AnnouncedOutage[] = [],
    excused: readonly ExcusedService[] = [],
  ): Promise<void> {
    const what = `the routes of ${this.#target.service} to answer`;
    const doubted = this.#verdicts.at(-1)?.doubted ?? [];
    const { giveUpMs = 0, ...options } = serviceWaitOptions(this.#target, what, seconds * 1_000);
    const verdict = await this.#operation.waitOrThrow['routes.judge'](
      { ...this.watch, seconds, doubted, outages, excused },
      {
        ...options,
        giveUpMs: Math.max(giveUpMs, 2 * seconds * 1_000 + DECIDES_WITHIN_MS),
        cancelsAtOnce: true,
      },
    );
    this.#verdicts.push(verdict);
  }

  /** A retry is judged by its own requests. */
  forgetVerdicts(): void {
    this.#verdicts = [];
  }

  /** What the judgements have counted, or `undefined` before the first. */
  get result(): Pick<CheckResult, 'requests' | 'failed' | 'synthetic' | 'note'> | undefined {
    const { notes } = this.#verdicts.at(-1) ?? {};
    if (notes === undefined) return undefined;
    const sum = (field: 'requests' | 'failed' | 'synthetic'): number =>
      this.#verdicts.reduce((all, one) => all + one[field], 0);
    const more = notes.length > MAX_NOTES ? [`and ${notes.length - MAX_NOTES} more`] : [];
    const note = [...notes.slice(0, MAX_NOTES), ...more].join('; ');
    return {
      requests: sum('requests'),
      failed: sum('failed'),
      synthetic: sum('synthetic'),
      ...(note && { note }),
    };
  }
}
