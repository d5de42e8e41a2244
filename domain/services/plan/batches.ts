import { InvalidInput } from '../../errors.ts';
import { resolveInstanceCount, type CountOrPercentage } from '../spec/strategy.ts';

/** Each batch adds a wait to the workflow history, which has no room for hundreds. */
const MAX_BATCHES = 50;

/**
 * The cumulative number of instances after each batch. The last entry is `count`.
 *
 * @param wanted the batch size. Default: a quarter of `count`, but at least ten.
 * @param first the size of the first batch, if it differs
 * @throws {InvalidInput} if there would be too many batches
 */
export function rollBatches(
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
