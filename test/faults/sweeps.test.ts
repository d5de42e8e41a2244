/** The whole sweep of every decision table. Each file runs in a process of its own. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { promisify } from 'node:util';

const folder = join(import.meta.dirname, '../workflows/decisions');
/** Every case of this file is disturbed already. */
const WITHOUT_SCENARIOS = 'stopped-rolls.test.ts';
const tables = readdirSync(folder).filter(
  (name) =>
    name.endsWith('.test.ts') &&
    name !== WITHOUT_SCENARIOS &&
    readFileSync(join(folder, name), 'utf8').includes('decisionTable('),
);

suite('the sweep', { concurrency: availableParallelism() }, () => {
  for (const name of tables)
    test(`of ${name}`, async () => {
      const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ZONEWRIGHT_EXHAUSTIVE: '1' };
      const args = ['--test-name-pattern=^sweep of', '--test-reporter=spec', join(folder, name)];
      const { stdout } = await promisify(execFile)(process.execPath, args, {
        env,
        maxBuffer: Infinity,
      }).catch((failure) => assert.fail(failure.stdout.replaceAll(/^ *✔.*\n/gm, '')));
      assert.match(stdout, /✔ .* fails after its effect/);
    });
});
