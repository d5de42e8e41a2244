/**
 * How a roll proceeds: its batches, canary, surge steps and soak time, from the service's strategy and the roll's
 * options.
 */
import { InvalidInput } from '../../errors.ts';
import {
  formatMetricGateThreshold,
  metricGateUrlProblem,
  resolveInstanceCount,
  type CountOrPercentage,
  type MetricGate,
  type ServiceStrategy,
} from '../../services/spec/strategy.ts';
import type { Generation } from '../../services/state/record.ts';

/** A share of the traffic, and the number of new instances that serve it. */
export interface CanaryStep {
  readonly count: number;
  /** Absent if every instance gets an equal share. */
  readonly percent?: number;
  /** Set if the step replaces larger steps, for whose instances there is no room. */
  readonly isLowered?: true;
}

/** How a rolling update proceeds. Optional features that were not requested are absent. */
export interface RolloutSettings {
  /** The cumulative number of new instances after each batch. The last entry is the total. */
  readonly batches: readonly number[];
  /** New instances that serve alongside the old ones first, for `pauseSeconds` or until a user approves. */
  readonly canary?: {
    readonly count: number;
    readonly pauseSeconds?: number;
    readonly steps?: readonly CanaryStep[];
  };
  readonly gate?: MetricGate;
  /** The order of starts and stops, if `surge` or `max_unavailable` is set. */
  readonly moves?: readonly SurgeStep[];
  /** An old instance is deregistered only if at least this many instances keep serving. */
  readonly least: number;
  /** How long the new instances must stay healthy with all traffic, before the commit point. */
  readonly soakSeconds: number;
  /** If set, the roll is rolled back after a failed step, without asking the user. */
  readonly onFailure?: 'roll-back';
}

const SOAK_SECONDS = 10;

/** Returns the soak time of a change. A rollback has none by default. */
export const soakSecondsOf = (
  strategy: ServiceStrategy | undefined,
  { soakSeconds, rollback }: RolloutOverrides['options'],
): number => soakSeconds ?? (rollback ? 0 : defaultSoakSeconds(strategy));

/** Returns the default soak time: how long new instances must stay healthy before a roll is committed. */
export const defaultSoakSeconds = (strategy: ServiceStrategy | undefined): number =>
  strategy?.soak_seconds ?? SOAK_SECONDS;

export interface RolloutOverrides {
  readonly service: string;
  readonly strategy: ServiceStrategy | undefined;
  /** The options given when the roll was started. */
  readonly options: {
    readonly batch?: CountOrPercentage | undefined;
    readonly soakSeconds?: number | undefined;
    readonly skipGate?: true | undefined;
    readonly rollback?: true | undefined;
  };
  /** The desired number of instances. */
  readonly count: number;
  /** The running generations. A new service has none, and therefore no canary. */
  readonly old: readonly Generation[];
}

/**
 * Computes a roll's settings from the service's strategy and the roll's options.
 *
 * @throws {InvalidInput} if the roll would need too many batches or steps, or its metric gate is invalid
 */
export function rolloutSettingsOf({
  service,
  strategy = {},
  options,
  count,
  old,
}: RolloutOverrides): RolloutSettings {
  assertUsableGateAddress(service, strategy.gate);
  const checks = rolloutChecksOf({ strategy, options, count, old });
  const { canary } = checks;
  const room = surgeLimitsOf(strategy, count);
  if (canary?.steps) {
    const { tooLarge } = canaryStepsWithin(canary, count, count + room.surge - totalInstances(old));
    assertRoomForCanary(service, strategy, tooLarge.at(-1));
  }
  const isTight = old.length > 0 && (strategy.surge !== undefined || room.missing > 0);
  return {
    batches: cumulativeRollBatchSizes(service, count, options.batch ?? strategy.batch, canary?.count),
    ...(isTight ? { moves: planSurgeSteps(service, count, old, room) } : {}),
    least: count - room.missing,
    ...checks,
  };
}

/** How a roll checks the new version, and what it does if a check fails. */
export function rolloutChecksOf({
  strategy = {},
  options,
  count,
  old,
}: Omit<RolloutOverrides, 'service'>): Pick<
  RolloutSettings,
  'canary' | 'gate' | 'soakSeconds' | 'onFailure'
> {
  const canary = old.length === 0 || options.rollback ? undefined : canaryOf(strategy, count);
  return {
    ...(canary ? { canary } : {}),
    ...(strategy.gate && !options.skipGate && !options.rollback ? { gate: strategy.gate } : {}),
    soakSeconds: soakSecondsOf(strategy, options),
    ...(strategy.on_failure === 'roll-back' ? { onFailure: strategy.on_failure } : {}),
  };
}

/**
 * Resolves `surge` and `max_unavailable` to instance counts, as a Kubernetes Deployment does: if rounding leaves both
 * at zero, one instance is allowed to be unavailable.
 */
function surgeLimitsOf(
  { surge = '100%', max_unavailable: wanted = 0 }: ServiceStrategy,
  count: number,
): SurgeLimits {
  const room = {
    surge: resolveInstanceCount(surge, count),
    missing: resolveInstanceCount(wanted, count, Math.floor),
  };
  const isRoundedAway = room.surge + room.missing === 0 && resolveInstanceCount(wanted, count) > 0;
  return isRoundedAway ? { surge: 0, missing: 1 } : room;
}

/** Throws `InvalidInput` if a metric gate names no Prometheus server. Call it for a zone that lacks its own. */
export function assertMetricGateHasPrometheus(service: string, { gate }: ServiceStrategy = {}): void {
  if (gate === undefined || gate.prometheus !== undefined) return;
  const expected =
    'the URL of a Prometheus server that sees all requests; a zone has its own Prometheus only with "monitoring" and a single border';
  const path = `${service}.strategy.gate.prometheus`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: undefined, expected }]);
}

/**
 * Throws `InvalidInput` if a metric gate's Prometheus URL is invalid. File validation checks this too, but stored
 * services and directly started workflows bypass it.
 */
function assertUsableGateAddress(service: string, gate: MetricGate | undefined): void {
  const expected = metricGateUrlProblem(gate);
  if (expected === undefined) return;
  const path = `${service}.strategy.gate.prometheus`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: gate?.prometheus, expected }]);
}

export const canaryOf = ({ canary }: ServiceStrategy, count: number): RolloutSettings['canary'] =>
  canary && {
    count: resolveInstanceCount(canary.instances, count),
    ...(canary.pause_seconds === undefined ? {} : { pauseSeconds: canary.pause_seconds }),
    ...(canary.traffic_percent && {
      steps: canary.traffic_percent.map((percent) => ({
        percent,
        count: Math.max(resolveInstanceCount(canary.instances, count), Math.ceil((count * percent) / 100)),
      })),
    }),
  };

/**
 * A traffic split is safe only while each version has enough instances for its share. The steps that need more than `room`
 * new instances are therefore replaced by the largest step that fits.
 */
export function canaryStepsWithin(
  canary: NonNullable<RolloutSettings['canary']>,
  count: number,
  room: number,
): Record<'steps' | 'tooLarge', readonly CanaryStep[]> {
  const wanted: readonly CanaryStep[] = canary.steps ?? [{ count: canary.count }];
  const { steps = [], tooLarge = [] } = Object.groupBy(wanted, (one) =>
    one.count > room ? 'tooLarge' : 'steps',
  );
  for (const { percent: share } of tooLarge) {
    const percent = share && Math.min(share, Math.max(1, Math.floor((100 * room) / count)));
    if (percent === undefined) steps.push({ count: room });
    else if (percent > (steps.at(-1)?.percent ?? 0)) steps.push({ count: room, percent, isLowered: true });
  }
  return { steps, tooLarge };
}

function assertRoomForCanary(
  service: string,
  { surge }: ServiceStrategy,
  last: CanaryStep | undefined,
): void {
  if (surge === undefined || last === undefined) return;
  const expected = `room for ${last.count} new instances beside all old ones, which a canary with ${last.percent}% of the traffic needs`;
  throw new InvalidInput(`the roll of "${service}"`, [{ path: 'strategy.surge', value: surge, expected }]);
}

/** Formats the settings as plan lines. */
export function rolloutSettingsText({
  batches,
  moves = [],
  canary,
  gate,
  onFailure,
}: RolloutSettings): string[] {
  const pause = canary?.pauseSeconds === undefined ? 'until a user approves' : `for ${canary.pauseSeconds} s`;
  const shares = canary?.steps?.map(({ percent, count }) => `${percent}% on ${count}`).join(', then ');
  const room = moves.map((move) =>
    'start' in move ? `scale new to ${move.start}` : `stop ${totalInstances(move.stop)} old`,
  );
  return [
    `batches    ${batches.map((to, at) => to - (batches[at - 1] ?? 0)).join(' + ')} of ${batches.at(-1)} instances`,
    ...(room.length > 0 ? [`order      ${room.join(', ')}`] : []),
    ...(canary ? [`canary     ${shares ?? canary.count} alongside the old instances, ${pause}`] : []),
    ...(gate ? [`gate       ${gate.query} ${formatMetricGateThreshold(gate)}`] : []),
    ...(gate?.auth ? [`           at ${gate.prometheus}, with secret ${gate.auth.secret}`] : []),
    ...(onFailure ? ['failure    rolls back without asking'] : []),
  ];
}

/** The maximum number of batches in a roll. Each batch adds events to the workflow history, whose size is limited. */
export const MAX_BATCHES = 50;

/**
 * The cumulative number of instances after each batch. The last entry is `count`.
 *
 * @param wanted the batch size. Default: a quarter of `count`, but at least ten.
 * @param first the size of the first batch, if it differs
 * @throws {InvalidInput} if there would be too many batches
 */
export function cumulativeRollBatchSizes(
  service: string,
  count: number,
  wanted: CountOrPercentage = Math.max(10, Math.ceil(count / 4)),
  first = 0,
): number[] {
  const size = resolveInstanceCount(wanted, count);
  const batches = Math.ceil((count - first) / size);
  if (batches > MAX_BATCHES) {
    const least = Math.ceil(count / MAX_BATCHES);
    const expected = `at least ${least}: ${count} instances are started in at most ${MAX_BATCHES} batches`;
    throw new InvalidInput(`the roll of "${service}"`, [{ path: 'batch', value: wanted, expected }]);
  }
  const others = Array.from({ length: batches }, (_, at) => Math.min(count, first + (at + 1) * size));
  return first === 0 ? others : [first, ...others];
}

/**
 * One step of a roll with limited surge: scale the new generation up to `start`, or stop the old instances in `stop`.
 */
export type SurgeStep = { readonly start: number } | { readonly stop: readonly Generation[] };

export interface SurgeLimits {
  /** How many instances may run beyond the desired number. */
  readonly surge: number;
  /** How many of the desired instances may be unavailable. */
  readonly missing: number;
}

/** The maximum number of start and stop steps in a roll. Each adds events to the size-limited workflow history. */
const MAX_MOVES = 40;

/** Orders a roll's starts and stops. @throws {InvalidInput} if the limits allow no progress, or need too many moves */
export function planSurgeSteps(
  service: string,
  count: number,
  old: readonly Generation[],
  { surge, missing }: SurgeLimits,
): readonly SurgeStep[] {
  const refuse = (expected: string) =>
    new InvalidInput(`the roll of "${service}"`, [{ path: 'strategy.surge', value: surge, expected }]);
  if (surge + missing === 0) throw refuse('at least 1 if max_unavailable is 0');
  const moves: SurgeStep[] = [];
  let staying = old;
  let started = 0;
  for (let left = totalInstances(old); started < count || left > 0;) {
    const coming = Math.min(count - started, count + surge - left - started);
    if (coming > 0) moves.push({ start: (started += coming) });
    const going = Math.min(left, Math.max(0, left + started - (count - missing)));
    const [stop, rest] = takenFrom(staying, going);
    if (going > 0) moves.push({ stop });
    [left, staying] = [left - going, rest];
  }
  if (moves.length <= MAX_MOVES) return moves;
  const least = Math.ceil(count / (MAX_MOVES / 2 - 1)) - missing;
  throw refuse(`at least ${least}: a rolling update can have at most ${MAX_MOVES} start and stop steps`);
}

export const totalInstances = (some: readonly Pick<Generation, 'count'>[]): number =>
  some.reduce((sum, { count }) => sum + count, 0);

/**
 * Splits off `many` instances, starting with the highest numbers of the oldest generation. Returns them and the rest.
 */
function takenFrom(some: readonly Generation[], many: number): [Generation[], Generation[]] {
  const taken: Generation[] = [];
  const rest: Generation[] = [];
  let open = many;
  for (const one of some) {
    const count = Math.min(open, one.count);
    open -= count;
    if (count > 0) taken.push({ ...one, first: one.first + one.count - count, count });
    if (count < one.count) rest.push({ ...one, count: one.count - count });
  }
  return [taken, rest];
}
