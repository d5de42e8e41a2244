/** In which order new instances come and old ones go where there is no room for all of both. */
import { InvalidInput } from '../../errors.ts';
import type { Generation } from '../state/record.ts';

/** One after the other: so many new ones there are then, or these of the old ones leave. */
export type Move = { readonly start: number } | { readonly stop: readonly Generation[] };

export interface Room {
  /** Instances that there may be beyond those that there shall be. */
  readonly surge: number;
  /** How many may be missing of those that there shall be. */
  readonly missing: number;
}

/** Each is several steps in a history. */
const MOST_MOVES = 40;

/** @throws {InvalidInput} when there is no room to move in, or so little that it would take too many moves */
export function movesOf(
  service: string,
  count: number,
  old: readonly Generation[],
  { surge, missing }: Room,
): readonly Move[] {
  const refuse = (expected: string) =>
    new InvalidInput(`the roll of "${service}"`, [{ path: 'strategy.surge', value: surge, expected }]);
  if (surge + missing === 0) throw refuse('at least 1, where max_unavailable is 0');
  const moves: Move[] = [];
  let [staying, started] = [old, 0];
  for (let left = sumOf(old); started < count || left > 0;) {
    const coming = Math.min(count - started, count + surge - left - started);
    if (coming > 0) moves.push({ start: (started += coming) });
    const going = Math.min(left, Math.max(0, left + started - (count - missing)));
    const [stop, rest] = takenFrom(staying, going);
    if (going > 0) moves.push({ stop });
    [left, staying] = [left - going, rest];
  }
  if (moves.length <= MOST_MOVES) return moves;
  const least = Math.ceil(count / (MOST_MOVES / 2 - 1)) - missing;
  throw refuse(`at least ${least}: a roll has no more than ${MOST_MOVES} moves`);
}

export const sumOf = (some: readonly Pick<Generation, 'count'>[]): number =>
  some.reduce((sum, { count }) => sum + count, 0);

/** So many of them, the highest numbers of the oldest generation first; and those that stay. */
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
