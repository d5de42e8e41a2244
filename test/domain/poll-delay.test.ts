import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR, MINUTE, nextPollDelayMs } from '../../domain/durations.ts';

/** The number of polls until a wait times out, assuming that a poll takes no time. */
function attempts(lastsMs: number, next: (ageMs: number) => number): number {
  let count = 1;
  for (let age = next(0); age < lastsMs; age += next(age)) count += 1;
  return count;
}

const WAITS = [
  { what: 'a builder', pollMs: 2_000, lastsMs: 4 * HOUR, steadily: 7_200, now: 301 },
  { what: 'a manual DNS delegation', pollMs: 10_000, lastsMs: 7 * DAY, steadily: 60_480, now: 2_188 },
  { what: 'a health check', pollMs: 1_000, lastsMs: 30 * MINUTE, steadily: 1_800, now: 231 },
] as const;

for (const { what, pollMs, lastsMs, steadily, now } of WAITS)
  test(`with backoff, a wait for ${what} polls ${now} times instead of ${steadily}`, () => {
    assert.deepEqual(
      [attempts(lastsMs, () => pollMs), attempts(lastsMs, (age) => nextPollDelayMs(pollMs, age))],
      [steadily, now],
    );
  });

test('a wait polls at its own interval at first, and slows down to every five minutes', () => {
  assert.equal(nextPollDelayMs(1_000, 45_000), 1_000);
  assert.equal(nextPollDelayMs(1_000, 10 * MINUTE), 12_000);
  assert.equal(nextPollDelayMs(1_000, DAY), 5 * MINUTE);
  assert.equal(nextPollDelayMs(HOUR, DAY), HOUR);
});
