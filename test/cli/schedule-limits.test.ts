import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduleTimeouts } from '../../domain/schedules.ts';

const MINUTE = 60_000;
/** Two looks with 90 s between them for late requests, and undoing what one operation made. */
const CLEANING_MS = 4 * MINUTE;

test('an operation of a schedule has time to clean up before it is ended, and is ended before the next begins', () => {
  for (const everyMs of [10 * MINUTE, 60 * MINUTE, 24 * 60 * MINUTE]) {
    const { limitMs, runMs } = scheduleTimeouts(everyMs);
    assert.ok(limitMs >= MINUTE, `${everyMs}: ${limitMs}`);
    assert.ok(limitMs + CLEANING_MS < runMs && runMs < everyMs, `${everyMs}: ${limitMs}, ${runMs}`);
  }
});
