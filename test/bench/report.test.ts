import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { countCalls } from '../../bench/calls.ts';
import { drawChart } from '../../bench/chart.ts';
import { stage } from '../../bench/history.ts';
import { Measurements, median, type BenchResult, type Measurement } from '../../bench/measurement.ts';
import {
  CHART_FILE,
  formatResult,
  PAGE_FILE,
  README_FILE,
  renderPage,
  renderReadme,
} from '../../bench/report.ts';
import { readResults, RESULTS_FILE, saveResult } from '../../bench/results.ts';

const resultOf = (bench: string, measurements: readonly Measurement[]): BenchResult => ({
  bench,
  what: 'A test',
  startedAt: '2030-01-02T03:04:05.678Z',
  seconds: 61.4,
  release: '9.0.0',
  computer: { processor: 'Z80', cores: 2, memoryGiB: 24, node: '24.0.0' },
  load: { before: 0.5, after: 2.25 },
  measurements,
});

test('the median of an even number of values is the mean of the middle two', () => {
  assert.deepEqual([[3], [10, 2, 9], [4, 1, 3, 2]].map(median), [3, 9, 2.5]);
});

test('samples are collected by group and name', () => {
  const figures = new Measurements();
  figures.add('whole', 1, { unit: 's', group: 'cold' });
  figures.add('whole', 2, { unit: 's', group: 'warm' });
  figures.add('whole', 3, { unit: 's', group: 'warm' });
  const found = figures.all().map(({ group, values }) => [group, values]);
  assert.deepEqual(found, [
    ['cold', [1]],
    ['warm', [2, 3]],
  ]);
});

test('the terminal output shows ratios to the baseline and missed targets', () => {
  const result = resultOf('boot', [
    { name: 'bare', unit: 's', values: [2, 4, 2] },
    { name: 'machine', unit: 's', values: [5], baseline: 'bare', target: 4 },
    { name: 'worker', group: 'memory', unit: 'MiB', values: [349.6], target: 350 },
  ]);
  assert.deepEqual(formatResult(result).split('\n'), [
    'boot: bare: 2.00 s',
    'boot: machine: 5.00 s (misses target: 4.00 s), 2.50 × baseline',
    'boot: memory/worker: 350 MiB',
  ]);
});

test('a run replaces the figures of its benchmark and keeps all others', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-results-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'results.json');
  copyFileSync(RESULTS_FILE, file);
  const result = resultOf('backup', [
    { name: 'backup', unit: 's', values: [7, 9, 8] },
    { name: 'not published', unit: 's', values: [1] },
  ]);
  saveResult(result, file);

  const before = readResults();
  const after = readResults(file);
  assert.deepEqual(after.benchmarks['backup']?.figures, { backup: { median: 8, unit: 's', samples: 3 } });
  assert.deepEqual({ ...after.benchmarks, backup: null }, { ...before.benchmarks, backup: null });
  assert.deepEqual(after.manual, before.manual);
  const page = renderPage(after);
  assert.match(page, /^\| backup .* \| 8\.00 s \| not measured \|$/m);
  assert.match(page, /January 2030, before 9\.0\.0; 2 cores of Z80, .*; load 1; 3 samples/);
});

test('the page, its chart and the README are current (to update them: node bench/report.ts)', () => {
  const results = readResults();
  const withoutPadding = (page: string): string => page.replace(/ +/g, ' ').replace(/--+/g, '--');
  assert.equal(withoutPadding(readFileSync(PAGE_FILE, 'utf8')), withoutPadding(renderPage(results)));
  assert.equal(withoutPadding(readFileSync(README_FILE, 'utf8')), withoutPadding(renderReadme(results)));
  assert.doesNotMatch(renderReadme(results), /not measured/);
  assert.equal(readFileSync(CHART_FILE, 'utf8'), drawChart(results.benchmarks['hollow-roll']!));
});

test('calls are counted by service and class of action', () => {
  const actions = ['DescribeVpcs', 'DescribeSubnets', 'CreateVpc', 'DeleteVpc', 'ModifyVpcAttribute'];
  const calls = actions.map((action, sequence) => ({ sequence, service: 'ec2', action, status: 200 }));
  const counted = countCalls([...calls, { sequence: 9, service: 's3', action: 'GetObject', status: 404 }]);
  assert.deepEqual(
    [...counted],
    [
      ['ec2 read', 2],
      ['ec2 make', 1],
      ['ec2 remove', 1],
      ['ec2 change', 1],
      ['s3 read', 1],
    ],
  );
});

test('a stage lasts from the start of its first activity to the end of its last', () => {
  const activity = (type: string, from: number, to: number) => ({ type, summary: '', from, to, attempts: 1 });
  const activities = [activity('vpc.create', 1, 2), activity('vpc.ready', 2.5, 4), activity('sweep', 3, 9)];
  const operation = { workflowId: 'x', seconds: 9, events: 1, bytes: 1, activities };
  assert.equal(
    stage(operation, ({ type }) => type.startsWith('vpc.')),
    3,
  );
  assert.equal(
    stage(operation, () => false),
    undefined,
  );
});
