/** How many instances of a service are started at a time. */
import { InvalidInput } from '../../errors.ts';
import { countOfSome, type SomeInstances } from '../spec/strategy.ts';

/** Each is a wait of its own in the history, which has no room for hundreds of them. */
const MOST_BATCHES = 50;

/**
 * How many instances there are after each batch; the last is all of them.
 *
 * @param wanted in a batch; a quarter of all, but at least ten, without it
 * @param first how many the first batch has, where that is another number
 * @throws {InvalidInput} when there would be too many batches
 */
export function batchesOf(
  service: string,
  count: number,
  wanted: SomeInstances = Math.max(10, Math.ceil(count / 4)),
  first = 0,
): number[] {
  const size = countOfSome(wanted, count);
  const batches = Math.ceil((count - first) / size);
  if (batches > MOST_BATCHES) {
    const least = Math.ceil(count / MOST_BATCHES);
    const expected = `at least ${least}: ${count} instances are started in at most ${MOST_BATCHES} batches`;
    throw new InvalidInput(`the roll of "${service}"`, [{ path: 'batch', value: wanted, expected }]);
  }
  const others = Array.from({ length: batches }, (_, at) => Math.min(count, first + (at + 1) * size));
  return first === 0 ? others : [first, ...others];
}
