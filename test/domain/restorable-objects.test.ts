import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inRestoreOrder } from '../../domain/objects/order.ts';
import { asUpdateOf, portableFormOf } from '../../domain/objects/portable.ts';
import { clusterFactsOf, whyNotRestorable } from '../../domain/objects/selection.ts';

const custom = (kind, status, spec = {}) => ({
  apiVersion: 'db.example.com/v1',
  kind,
  metadata: { name: 'orders', uid: 'u' },
  spec,
  status,
});
const owned = (kind) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name: 'orders', ownerReferences: [{ kind: 'Database', uid: 'u', controller: true }] },
});
const isRestored = (object) => whyNotRestorable(object, clusterFactsOf([])) === undefined;

test('what an operator generated comes back before its owner, and its pods do not', () => {
  const objects = [custom('Database'), ...['Pod', 'ConfigMap', 'Secret'].map(owned)].filter(isRestored);
  assert.deepEqual(
    inRestoreOrder(objects)
      .flat()
      .map(({ kind }) => kind),
    ['Secret', 'ConfigMap', 'Database'],
  );
});

for (const [comesFirst, hard, used] of [
  [true, { pods: '2' }, { pods: '5' }],
  [true, { 'requests.cpu': '1', 'count/secrets': '0' }, { 'count/secrets': '1' }],
  [true, { 'limits.memory': '1Gi', 'count/deployments.apps': '1k' }, { 'count/deployments.apps': '2' }],
  [false, { pods: '2', 'count/deployments.apps': '1' }, { 'count/deployments.apps': '2' }],
  [false, { pods: '2', 'count/databases.db.example.com': '5' }, {}],
  [false, { 'requests.storage': '1Gi' }, {}],
])
  test(`the quota ${JSON.stringify(hard)} comes ${comesFirst ? 'before' : 'after'} the workloads`, () => {
    const quota = { ...owned('ResourceQuota'), spec: { hard }, status: { used } };
    const order = inRestoreOrder([quota, owned('Deployment'), owned('Pod')]).map(([{ kind }]) => kind);
    assert.deepEqual(
      order,
      comesFirst ? ['Pod', 'ResourceQuota', 'Deployment'] : ['Pod', 'Deployment', 'ResourceQuota'],
    );
  });

for (const [name, expected] of [
  ['default-token-x7k2p', false],
  ['git', true],
])
  test(`a default ServiceAccount that lists the Secret ${name} is ${expected ? 'restored' : 'skipped'}`, () => {
    const account = {
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'default' },
      secrets: [{ name }],
    };
    assert.equal(isRestored(account), expected);
  });

const COMPLETE = { conditions: [{ type: 'Complete', status: 'True' }] };
for (const [expected, ...object] of [
  [false, 'MySQLRestore', { state: 'ready' }],
  [false, 'Backup', COMPLETE],
  [false, 'TaskRun', { completionTime: '2026-01-01T00:00:00Z' }],
  [false, 'Import', { phase: 'Succeeded', finishedAt: '2026-01-01T00:00:00Z' }],
  [true, 'Backup', COMPLETE, { schedule: '@daily' }],
  [true, 'Workflow', { phase: 'Running', finishedAt: null }],
  [true, 'Database', { state: 'error', conditions: {} }],
  [true, 'MySQLRestore'],
])
  test(`${JSON.stringify(object)} is ${expected ? 'restored' : 'skipped'}`, () =>
    assert.equal(isRestored(custom(...object)), expected));

test('an overwritten object keeps its status', () => {
  const update = asUpdateOf(
    custom('Database', { primary: 'b' }),
    portableFormOf(custom('Database', { primary: 'a' })),
  );
  assert.deepEqual(update.status, { primary: 'b' });
});
