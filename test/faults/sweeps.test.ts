/** The whole sweep of every decision table. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { suite, test } from 'node:test';
import { runTableFile, TABLE_FILES } from '../workflows/decisions/table-files.ts';

/** Every case of this file is disturbed already. */
const WITHOUT_SCENARIOS = 'stopped-rolls.test.ts';

suite('the sweeps', { concurrency: availableParallelism() }, () => {
  for (const name of TABLE_FILES.filter((one) => one !== WITHOUT_SCENARIOS))
    test(name, async () => {
      const report = await runTableFile(name, '--test-name-pattern=^sweep of', {
        ZONEWRIGHT_EXHAUSTIVE: '1',
      });
      assert.match(report, /✔ .* fails after its effect/);
    });
});
