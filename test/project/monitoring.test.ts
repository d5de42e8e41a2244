/** The monitoring examples must be valid, and they and the docs must refer only to existing metrics. */
import assert from 'node:assert/strict';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { AUDIT_UPLOADED_METRIC } from '../../domain/machines/audit-log.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { runCommand } from '../../toolchain/run.ts';
import { skipWithout } from '../optional-tools.ts';

const root = join(import.meta.dirname, '../..');
const examples = join(root, 'examples/monitoring');

const skip = await skipWithout('promtool');

/** The Temporal SDK metrics that the docs mention: https://docs.temporal.io/references/sdk-metrics */
const SDK_METRICS = ['temporal_worker_task_slots_available', 'temporal_workflow_task_execution_failed'];

/** Returns the metric names in these files, without the `_bucket` suffix of histograms. */
const metricsIn = (...patterns: string[]): string[] => {
  const files = globSync(patterns, { cwd: root }).map((file) => readFileSync(join(root, file), 'utf8'));
  const names = files.flatMap((text) => text.match(/\b(zonewright|temporal)_[a-z_]+[a-z]/g) ?? []);
  return [...new Set(names.map((name) => name.replace(/_bucket$/, '')))].toSorted();
};

test('every metric is documented, and the alerts and dashboard use only existing metrics', () => {
  const ours = metricsIn(
    'clients/metrics/*.ts',
    'activities/cloud/aws/request-metrics.ts',
    'agents/router/metrics.ts',
    'domain/machines/audit-log.ts',
    'domain/machines/monitoring.ts',
  );
  assert.ok(ours.length > 10, ours.join());
  const metrics = [...SDK_METRICS, ...ours];
  assert.deepEqual(metricsIn('docs/operate/monitoring.md'), metrics);
  const named = metricsIn('examples/monitoring/*', 'examples/images/zone/files/monitoring/*');
  assert.deepEqual(
    named.filter((name) => !metrics.includes(name)),
    [],
  );
});

test('promtool accepts the examples, and the alert rules pass their tests', { skip }, async () => {
  const promtool = await obtainToolByName('promtool');
  const check = (...args: string[]) => runCommand(promtool, args, { cwd: examples });
  assert.match(await check('check', 'config', 'prometheus.yml'), /SUCCESS: \d+ rules found/);
  assert.match(await check('test', 'rules', 'alerts-test.yml'), /SUCCESS/);
});

test("promtool accepts the zones' monitoring configuration", { skip }, async () => {
  const cwd = join(root, 'examples/images/zone/files/monitoring');
  const promtool = await obtainToolByName('promtool');
  // Check only the syntax, because the certificates exist only on a border.
  const config = await runCommand(promtool, ['check', 'config', '--syntax-only', 'prometheus.yml'], { cwd });
  assert.match(config, /SUCCESS/);
  assert.match(await runCommand(promtool, ['check', 'rules', 'alerts.yml'], { cwd }), /SUCCESS: \d+ rules/);
});

test('an alert fires 12 minutes after the last upload of the audit log', { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-alerts-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const series = (instance: string, values: string) => ({
    series: `${AUDIT_UPLOADED_METRIC}{instance="${instance}"}`,
    values,
  });
  const firing = (time: string, instances: string[]) => ({
    expr: 'count by (instance) (ALERTS{alertname="AuditLogBehind", alertstate="firing"})',
    eval_time: time,
    exp_samples: instances.map((instance) => ({ labels: `{instance="${instance}"}`, value: 1 })),
  });
  const tests = [
    {
      interval: '1m',
      input_series: [series('uploading', '0+60x20'), series('stopped', '0x20')],
      promql_expr_test: [firing('11m', []), firing('13m', ['stopped'])],
    },
  ];
  const rules = join(root, 'examples/images/zone/files/monitoring/alerts.yml');
  writeFileSync(join(folder, 'test.yml'), JSON.stringify({ rule_files: [rules], tests }));
  const promtool = await obtainToolByName('promtool');
  assert.match(await runCommand(promtool, ['test', 'rules', 'test.yml'], { cwd: folder }), /SUCCESS/);
});

test("HAProxy accepts the configuration that exposes the etcd members' metrics", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-members-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const config = join(root, 'examples/images/zone/files/monitoring/members.cfg');
  const env = { ZW_PRIVATE_IP: '127.0.0.1' };
  await runCommand(await obtainToolByName('haproxy'), ['-c', '-f', config], { env });
});
