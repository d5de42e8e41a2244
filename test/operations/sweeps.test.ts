/** The whole sweep of every operation. Each runs in a process of its own, with its decision table. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { operations } from '../../domain/operations.ts';

for (const type of Object.keys(operations))
  test(`sweep of ${type}`, () => {
    const file = join(
      import.meta.dirname,
      `../decisions/${type.replaceAll(/(?<=.)[A-Z]/g, '-$&').toLowerCase()}.test.ts`,
    );
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ZONEWRIGHT_EXHAUSTIVE: '1' };
    const args = ['--test-name-pattern=^sweep of', '--test-reporter=spec', file];
    const { status, stdout } = spawnSync(process.execPath, args, {
      env,
      encoding: 'utf8',
      maxBuffer: Infinity,
    });
    assert.equal(status, 0, stdout.replaceAll(/^ *✔.*\n/gm, ''));
    assert.match(stdout, /✔ .* fails after its effect/);
  });
