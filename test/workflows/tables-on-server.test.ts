/** The decision tables on Temporal's time-skipping server. A case that passes only in the simulator shows that the two differ. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { suite, test } from 'node:test';
import { runTableFile, TABLE_FILES } from './decisions/table-files.ts';

suite('the decision tables on a server', { concurrency: availableParallelism() }, () => {
  for (const name of TABLE_FILES)
    test(name, async () => {
      const report = await runTableFile(name, '--test-skip-pattern=^sweep of', {
        ZONEWRIGHT_TABLES_ON_SERVER: '1',
      });
      assert.match(report, /✔ (succeeds|fails with \w+) when /);
    });
});
