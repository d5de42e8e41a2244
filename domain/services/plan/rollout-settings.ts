/** How a roll goes about it: by the strategy of its service, unless whoever starts it says otherwise. */
import { InvalidInput } from '../../errors.ts';
import {
  boundText,
  countOfSome,
  gateAddressProblem,
  type Gate,
  type ServiceStrategy,
  type SomeInstances,
} from '../spec/strategy.ts';
import type { Generation } from '../state/record.ts';
import { batchesOf } from './batches.ts';
import { movesOf, sumOf, type Move, type Room } from './moves.ts';

/** What nobody asked for is absent. */
export interface RolloutSettings {
  /** How many instances of the new generation there are after each batch; the last is all of them. */
  readonly batches: readonly number[];
  /** New ones that serve beside the old for so long, or until somebody agrees, before the others follow. */
  readonly canary?: { readonly count: number; readonly pauseSeconds?: number };
  readonly gate?: Gate;
  /** Where not all of both may run, or some may be missing: what happens one after the other. */
  readonly moves?: readonly Move[];
  /** Announced instances without which none is withdrawn. */
  readonly least: number;
  /** How long the new ones must hold out alone before the way back is closed. */
  readonly soakSeconds: number;
  /** What becomes of a failed step without asking. */
  readonly onFailure?: 'roll-back';
}

const SOAK_SECONDS = 10;

/** How long a roll soaks if its options do not say. */
export const defaultSoakSeconds = (strategy: ServiceStrategy | undefined): number =>
  strategy?.soak_seconds ?? SOAK_SECONDS;

export interface RolloutOverrides {
  readonly service: string;
  readonly strategy: ServiceStrategy | undefined;
  /** What was said when it was started. */
  readonly options: {
    readonly batch?: SomeInstances | undefined;
    readonly soakSeconds?: number | undefined;
  };
  /** Instances that there shall be. */
  readonly count: number;
  /** What runs; nobody serves beside the first ones of a service. */
  readonly old: readonly Generation[];
}

/** @throws {InvalidInput} when it would take too many batches or moves, or its gate cannot work */
export function rolloutSettingsOf({
  service,
  strategy = {},
  options,
  count,
  old,
}: RolloutOverrides): RolloutSettings {
  mustHaveUsableAddress(service, strategy.gate);
  const canary = old.length === 0 ? undefined : canaryOf(strategy, count);
  const room = roomOf(strategy, count);
  const isTight = old.length > 0 && (strategy.surge !== undefined || room.missing > 0);
  return {
    batches: batchesOf(service, count, options.batch ?? strategy.batch, canary?.count),
    ...(canary ? { canary } : {}),
    ...(strategy.gate ? { gate: strategy.gate } : {}),
    ...(isTight ? { moves: movesOf(service, count, old, room) } : {}),
    least: count - room.missing,
    soakSeconds: options.soakSeconds ?? defaultSoakSeconds(strategy),
    ...(strategy.on_failure === 'roll-back' ? { onFailure: strategy.on_failure } : {}),
  };
}

/** As a Deployment resolves `maxSurge` and `maxUnavailable`: if rounding leaves both at zero, one instance may be missing. */
function roomOf({ surge = '100%', max_unavailable: wanted = 0 }: ServiceStrategy, count: number): Room {
  const room = { surge: countOfSome(surge, count), missing: countOfSome(wanted, count, Math.floor) };
  const isRoundedAway = room.surge + room.missing === 0 && countOfSome(wanted, count) > 0;
  return isRoundedAway ? { surge: 0, missing: 1 } : room;
}

/** @throws {InvalidInput} for a gate that asks the zone's own Prometheus, where none sees all requests */
export function mustBeMeasured(service: string, { gate }: ServiceStrategy = {}): void {
  if (gate === undefined || gate.prometheus !== undefined) return;
  const expected =
    'the address of a Prometheus server that sees all requests: the zone has one of its own with "monitoring" and a single border';
  const path = `${service}.strategy.gate.prometheus`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: undefined, expected }]);
}

/** Files are checked when they are read. This is for a recorded service, and for a workflow that is started directly. */
function mustHaveUsableAddress(service: string, gate: Gate | undefined): void {
  const expected = gateAddressProblem(gate);
  if (expected === undefined) return;
  const path = `${service}.strategy.gate.prometheus`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: gate?.prometheus, expected }]);
}

const canaryOf = ({ canary }: ServiceStrategy, count: number): RolloutSettings['canary'] =>
  canary && {
    count: countOfSome(canary.instances, count),
    ...(canary.pause_seconds === undefined ? {} : { pauseSeconds: canary.pause_seconds }),
  };

/** As a person reads it before approving it: a line each. */
export function rolloutSettingsText({
  batches,
  moves = [],
  canary,
  gate,
  onFailure,
}: RolloutSettings): string[] {
  const pause = canary?.pauseSeconds === undefined ? 'until somebody agrees' : `for ${canary.pauseSeconds} s`;
  const room = moves.map((move) => ('start' in move ? `${move.start} new` : `${sumOf(move.stop)} old go`));
  return [
    `batches    ${batches.map((to, at) => to - (batches[at - 1] ?? 0)).join(' + ')} of ${batches.at(-1)}`,
    ...(room.length > 0 ? [`room       ${room.join(', ')}`] : []),
    ...(canary ? [`canary     ${canary.count} beside the old ones, ${pause}`] : []),
    ...(gate ? [`gate       ${gate.query} ${boundText(gate)}`] : []),
    ...(gate?.auth ? [`           at ${gate.prometheus}, with secret ${gate.auth.secret}`] : []),
    ...(onFailure ? ['failure    is taken back without asking'] : []),
  ];
}
