/** Runs activities twice. An activity that returns a different result the second time is not idempotent. */
import { ApplicationFailure } from '@temporalio/activity';
import { isDeepStrictEqual } from 'node:util';
import type { AnyActivities } from '../../../workers/host.ts';

/** Result fields that may differ: Route 53's change id, the number of items that a cleanup found, and timestamps. */
const MAY_DIFFER = new Set(['changeId', 'deleted', 'ended', 'startedAt', 'endedAt']);

const compared = (result: unknown): unknown =>
  JSON.parse(JSON.stringify(result ?? null, (key, value: unknown) => (MAY_DIFFER.has(key) ? null : value)));

/** A repeated withdrawal of a promotion has nothing to send to Route 53, and so gets no change id. */
const isWithdrawal = (name: string, input: unknown): boolean =>
  name === 'environment-names.create' &&
  (input as { plan: { records: unknown[] } }).plan.records.length === 0;

/** Activities whose results may differ, because they return live state or take a new snapshot each time. */
const NOT_COMPARED = new Set([
  'sweep',
  'bake.profile',
  'instance.state',
  'etcd.answers',
  'etcd.defragment',
  'etcd.restored',
  'etcd.snapshot',
  'etcd.usage',
]);

/** Runs every activity twice, and fails it if the results differ. */
export const twice = (activities: AnyActivities): AnyActivities =>
  mapActivities(activities, (name, run) => async (...args) => {
    const first = await run(...args);
    const second = await run(...args);
    const expected = isWithdrawal(name, args[0]) ? { id: (first as { id: string }).id } : first;
    if (!NOT_COMPARED.has(name) && !isDeepStrictEqual(compared(expected), compared(second)))
      throw notIdempotent(name, first, second);
    return second;
  });

const notIdempotent = (name: string, first: unknown, second: unknown): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    `"${name}" is not idempotent: ${JSON.stringify(first)}, then ${JSON.stringify(second)}`,
    'GateFailed',
  );

export const mapActivities = (
  activities: AnyActivities,
  change: (name: string, run: AnyActivities[string]) => AnyActivities[string],
): AnyActivities =>
  Object.fromEntries(Object.entries(activities).map(([name, run]) => [name, change(name, run)]));
