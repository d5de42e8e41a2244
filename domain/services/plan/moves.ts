import { InvalidInput } from '../../errors.ts';
import type { Generation } from '../state/record.ts';

/**
 * One step of a roll with limited surge: scale the new generation up to `start`, or stop the old instances in `stop`.
 */
export type Move = { readonly start: number } | { readonly stop: readonly Generation[] };

export interface SurgeLimits {
  /** How many instances may run beyond the desired number. */
  readonly surge: number;
  /** How many of the desired instances may be unavailable. */
  readonly missing: number;
}

/** Each move adds several steps to the workflow history. */
const MAX_MOVES = 40;

/** Orders a roll's starts and stops. @throws {InvalidInput} if the limits allow no progress, or need too many moves */
export function planRollMoves(
  service: string,
  count: number,
  old: readonly Generation[],
  { surge, missing }: SurgeLimits,
): readonly Move[] {
  const refuse = (expected: string) =>
    new InvalidInput(`the roll of "${service}"`, [{ path: 'strategy.surge', value: surge, expected }]);
  if (surge + missing === 0) throw refuse('at least 1 if max_unavailable is 0');
  const moves: Move[] = [];
  let [staying, started] = [old, 0];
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
  throw refuse(`at least ${least}: a roll can have at most ${MAX_MOVES} start and stop steps`);
}

export const totalInstances = (some: readonly Pick<Generation, 'count'>[]): number =>
  some.reduce((sum, { count }) => sum + count, 0);

/**
 * Splits off `many` instances, starting with the highest numbers of the oldest generation. Returns them and the rest.
 */
function takenFrom(some: readonly Generation[], many: number): [Generation[], Generation[]] {
  const [taken, rest]: [Generation[], Generation[]] = [[], []];
  let open = many;
  for (const one of some) {
    const count = Math.min(open, one.count);
    open -= count;
    if (count > 0) taken.push({ ...one, first: one.first + one.count - count, count });
    if (count < one.count) rest.push({ ...one, count: one.count - count });
  }
  return [taken, rest];
}
