/** The examples for Prometheus are what it takes, and they and the page speak of the metrics that there are. */
import assert from 'node:assert/strict';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { obtain } from '../../toolchain/index.ts';
import { haproxyProgram } from '../agents/haproxy-starter.ts';
import { runCommand } from '../../toolchain/run.ts';
import { skipWithout } from '../optional-tools.ts';

const root = join(import.meta.dirname, '../..');
const examples = join(root, 'examples/monitoring');

const skip = await skipWithout('promtool');

/** Those of Temporal's SDK that we speak of: https://docs.temporal.io/references/sdk-metrics */
const SDK_METRICS = ['temporal_worker_task_slots_available', 'temporal_workflow_task_execution_failed'];

/** Names of metrics in files; each series of a histogram has an ending of its own. */
const metricsIn = (...patterns: string[]): string[] => {
  const files = globSync(patterns, { cwd: root }).map((file) => readFileSync(join(root, file), 'utf8'));
  const names = files.flatMap((text) => text.match(/\b(zonewright|temporal)_[a-z_]+[a-z]/g) ?? []);
  return [...new Set(names.map((name) => name.replace(/_bucket$/, '')))].toSorted();
};

test('each metric is on the page, and alerts and dashboard are about those that there are', () => {
  const ours = metricsIn(
    'clients/metrics/*.ts',
    'activities/cloud/aws/request-metrics.ts',
    'agents/router/metrics.ts',
    'domain/machines/monitoring.ts',
  );
  assert.ok(ours.length > 10, ours.join());
  const metrics = [...SDK_METRICS, ...ours];
  assert.deepEqual(metricsIn('docs/monitoring.md'), metrics);
  const named = metricsIn('examples/monitoring/*', 'examples/images/zone/files/monitoring/*');
  assert.deepEqual(
    named.filter((name) => !metrics.includes(name)),
    [],
  );
});

test('Prometheus takes the examples, and alerts fire when they shall and not before', { skip }, async () => {
  const promtool = await obtain('promtool');
  const check = (...args: string[]) => runCommand(promtool, args, { cwd: examples });
  assert.match(await check('check', 'config', 'prometheus.yml'), /SUCCESS: \d+ rules found/);
  assert.match(await check('test', 'rules', 'alerts-test.yml'), /SUCCESS/);
});

test('Prometheus takes what zones are monitored with', { skip }, async () => {
  const cwd = join(root, 'examples/images/zone/files/monitoring');
  const promtool = await obtain('promtool');
  // Certificates are on the border.
  const config = await runCommand(promtool, ['check', 'config', '--syntax-only', 'prometheus.yml'], { cwd });
  assert.match(config, /SUCCESS/);
  assert.match(await runCommand(promtool, ['check', 'rules', 'alerts.yml'], { cwd }), /SUCCESS: \d+ rules/);
});

test('HAProxy takes what shows the metrics of members', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-members-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const config = join(root, 'examples/images/zone/files/monitoring/members.cfg');
  const env = { ZW_PRIVATE_IP: '127.0.0.1' };
  await runCommand(await haproxyProgram(folder), ['-c', '-f', config], { env });
});
