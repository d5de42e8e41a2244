import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createProgressEstimator } from '../../toolchain/progress-estimate.ts';
import { type ToolProgress, PROGRESS_READY, PROGRESS_QUEUED } from '../../toolchain/tool.ts';

/** Creates an estimator for two processors with a fake clock, and collects its output. */
function createEstimator() {
  const lines: string[] = [];
  let now = 0;
  const onProgress = createProgressEstimator(
    (line) => lines.push(line),
    2,
    () => now,
  );
  return {
    said: lines,
    at: (seconds: number, tool: string, message: string, usual: number): void => {
      now = seconds * 1000;
      onProgress({ tool, message, elapsedMs: now, seconds: usual } satisfies ToolProgress);
    },
  };
}

test('progress lines show the number of ready tools, the current step and the estimated time left', () => {
  const { said: lines, at } = createEstimator();
  at(0, 'kubernetes', PROGRESS_QUEUED, 640);
  at(0, 'moto', 'installing moto from PyPI', 60);
  at(0, 'etcd', 'downloading Go modules', 90);
  at(19, 'etcd', 'downloading Go modules', 90);
  at(60, 'moto', PROGRESS_READY, 60);
  at(60, 'kubernetes', 'building with Go', 640);
  assert.deepEqual(lines, [
    '0 of 2 ready; moto: installing moto from PyPI; about 6 minutes left',
    '0 of 3 ready; etcd: downloading Go modules; about 7 minutes left',
    '1 of 3 ready; kubernetes: building with Go; about 6 minutes left',
  ]);
});

test('a progress line repeats, and an overdue build promises no time', () => {
  const { said: lines, at } = createEstimator();
  for (let seconds = 0; seconds <= 60; seconds += 5) at(seconds, 'temporal', 'building with Go', 100);
  assert.deepEqual(
    lines.map((line) => line.split('; ')[2]),
    [...Array(3).fill('about a minute left'), 'taking longer than usual'],
  );
});

test('tools that share the processors each advance more slowly', () => {
  const { said: lines, at } = createEstimator();
  for (const seconds of [0, 100]) for (const tool of 'abcdef') at(seconds, tool, 'building', 100);
  assert.match(lines.at(-1) ?? '', /about 4 minutes left/);
});

test('a slow first build raises the estimate for the others', () => {
  const { said: lines, at } = createEstimator();
  at(0, 'etcd', 'building', 100);
  at(250, 'etcd', PROGRESS_READY, 100);
  at(250, 'coredns', 'building', 100);
  assert.match(lines.at(-1) ?? '', /about 3 minutes left/);
});
