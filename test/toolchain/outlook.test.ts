import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createProgressEstimator } from '../../toolchain/progress-estimate.ts';
import { type Progress, READY, WAITING } from '../../toolchain/tool.ts';

/** Two processors, a clock that is set by hand, and what was said. */
function listen() {
  const said: string[] = [];
  let now = 0;
  const hear = createProgressEstimator(
    (line) => said.push(line),
    2,
    () => now,
  );
  return {
    said,
    at: (seconds: number, tool: string, message: string, usual: number): void => {
      now = seconds * 1000;
      hear({ tool, message, elapsedMs: now, seconds: usual } satisfies Progress);
    },
  };
}

test('how many are there, what is being done, and about how long it takes still', () => {
  const { said, at } = listen();
  at(0, 'kubernetes', WAITING, 640);
  at(0, 'moto', 'installing moto from PyPI', 60);
  at(0, 'etcd', 'downloading Go modules', 90);
  at(59, 'etcd', 'downloading Go modules', 90);
  at(60, 'moto', READY, 60);
  at(60, 'kubernetes', 'building with Go', 640);
  assert.deepEqual(said, [
    '0 of 2 ready; moto: installing moto from PyPI; about 6 minutes left',
    '0 of 3 ready; etcd: downloading Go modules; about 7 minutes left',
    '1 of 3 ready; kubernetes: building with Go; about 6 minutes left',
  ]);
});

test('the same is said again after a minute, and what takes longer than usual is never over', () => {
  const { said, at } = listen();
  for (let seconds = 0; seconds <= 130; seconds += 5) at(seconds, 'temporal', 'building with Go', 100);
  assert.deepEqual(said, Array(3).fill('0 of 1 ready; temporal: building with Go; about a minute left'));
});
