import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduleTimeouts } from '../../../domain/schedules.ts';

const MINUTE = 60_000;
/** Time for two leftover checks 90 s apart, which catch in-flight requests, and for undoing one operation. */
const CLEANING_MS = 4 * MINUTE;

test('a scheduled operation has time to clean up before its run timeout, which expires before the next run', () => {
  for (const everyMs of [10 * MINUTE, 60 * MINUTE, 24 * 60 * MINUTE]) {
    const { limitMs, runMs } = scheduleTimeouts(everyMs);
    assert.ok(limitMs >= MINUTE, `${everyMs}: ${limitMs}`);
    assert.ok(limitMs + CLEANING_MS < runMs && runMs < everyMs, `${everyMs}: ${limitMs}, ${runMs}`);
  }
});
