/** The whole sweep of every operation. Each runs in a process of its own, with its decision table. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { promisify } from 'node:util';
import { operations } from '../../domain/operations.ts';

suite('the sweep', { concurrency: availableParallelism() }, () => {
  for (const type of Object.keys(operations))
    test(`of ${type}`, async () => {
      const name = type.replaceAll(/(?<=.)[A-Z]/g, '-$&').toLowerCase();
      const file = join(import.meta.dirname, `../decisions/${name}.test.ts`);
      const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ZONEWRIGHT_EXHAUSTIVE: '1' };
      const args = ['--test-name-pattern=^sweep of', '--test-reporter=spec', file];
      const { stdout } = await promisify(execFile)(process.execPath, args, {
        env,
        maxBuffer: Infinity,
      }).catch((failure) => assert.fail(failure.stdout.replaceAll(/^ *✔.*\n/gm, '')));
      assert.match(stdout, /✔ .* fails after its effect/);
    });
});
