/** Rolls that need a new node, with a real scheduler. The second node of the zone stands in for the node that joins. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeAdmissionHandler } from '../../activities/node/node-handlers.ts';
import { labelsForTaints } from '../../domain/machines/taints.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { labelsForSchedulingGroups } from '../../domain/zone/spec/node-labels.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService } from './hollow-service.ts';
import { deployment } from './manifest-fixtures.ts';

const TAINT = { key: 'dedicated', value: 'batch', effect: 'NoSchedule' };
let lab, cluster, node, instanceId;

before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
  cluster = new TestApplication(lab, 'default');
  ({ instanceId } = lab.zone.workers.pop());
  node = nodeName({ instanceId, role: 'worker' });
  lab.pools = [
    { count: 1, min: 1, max: 2, groups: [] },
    { count: 0, min: 0, max: 2, groups: ['batch'], taints: [TAINT] },
  ];
});
beforeEach(() => register());
after(() => lab.close());

/** Gives the node the taints with which a kubelet registers. */
function register(...own) {
  const taints = [...own, { key: JOINING_TAINT, effect: 'NoSchedule' }];
  return cluster.kubectl('patch', 'node', node, '-p', JSON.stringify({ spec: { taints } }));
}

async function join(groups = [], taints = []) {
  await register(...taints);
  const handler = nodeAdmissionHandler(lab.zone.access.kubernetes, { pollMs: 100 });
  const plan = {
    node,
    instanceId,
    labels: { ...labelsForSchedulingGroups(groups), ...labelsForTaints(taints) },
  };
  const context = { signal: AbortSignal.timeout(60_000) };
  await handler.complete(await handler.create(plan, context), plan, context);
}

const untilUnschedulable = (app) =>
  until('an unschedulable pod', 60, async () =>
    (await app.list('pods')).some(({ status }) => status.conditions?.[0]?.reason === 'Unschedulable'),
  );
const nodesOf = async (app, selector) => (await app.list('pods', selector)).map(({ spec }) => spec.nodeName);

test('a roll waits for a node that its plan did not know, and loses no request', async (t) => {
  const web = new HollowService(lab, 'web', 3);
  // Each node has 100 CPUs.
  const large = (tag) => ({
    containers: [{ name: 'web', image: `web:${tag}`, port: 8080, resources: { cpu: 30 } }],
  });
  await web.deploy('1', large('1'));
  const load = web.load(10);
  t.after(() => load.stop());
  await Promise.all([web.deploy('2', large('2')), untilUnschedulable(cluster).then(() => join())]);
  const { failed, answers } = await load.stop();
  assert.deepEqual([failed, Object.keys(answers).toSorted()], [0, ['web:1', 'web:2']]);
  assert.deepEqual(await nodesOf(cluster), [node, node, node]);
});

test('a service starts in a tainted pool without nodes, and follows a change of its taints', async () => {
  const jobs = new HollowService(lab, 'jobs', 1);
  const selector = 'zonewright.dev/service=jobs';
  await Promise.all([
    jobs.deploy('1', { scheduling_group: 'batch' }),
    untilUnschedulable(cluster).then(() => join(['batch'], [TAINT])),
  ]);
  assert.deepEqual(await nodesOf(cluster, selector), [node]);
  await join(['batch'], [{ ...TAINT, value: 'other' }]);
  await cluster.kubectl('delete', 'pods', `--selector=${selector}`);
  await until('the instance to return', 30, async () => (await nodesOf(cluster, selector))[0] === node);
});

function alone(name, tag, container = {}) {
  const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: name } } };
  const pod = { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } };
  const spec = { replicas: 1, strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } } };
  return [deployment(name, { tag, pod, spec, container })];
}

test("an application's trial waits for a node instead of stopping an old pod", async () => {
  const app = new TestApplication(lab, 'waits');
  await app.apply(alone('waits', '1'));
  const release = await app.start(alone('waits', '2'));
  await untilUnschedulable(app);
  // Without a pool that can grow, a trial waits 5 seconds.
  await sleep(12_000);
  assert.deepEqual(await app.serving(), ['1']);
  await join();
  await release.result();
  assert.deepEqual([await app.serving(), await nodesOf(app)], [['2'], [node]]);
});

for (const { name, pool, max, cores } of [
  { name: 'repelled', pool: 'whose taint its pods do not tolerate', max: 1, cores: 100 },
  { name: 'large', pool: 'whose nodes are too small for its pods', max: 2, cores: 1 },
])
  test(`a trial does not wait for a pool ${pool}`, async (t) => {
    [lab.pools[0].max, lab.coresOfNewNodes] = [max, cores];
    t.after(() => ([lab.pools[0].max, lab.coresOfNewNodes] = [2, 100]));
    const app = new TestApplication(lab, name);
    const container = { resources: { requests: { cpu: '2' } } };
    await app.apply(alone(name, '1', container));
    // Waiting for the pool would take half an hour.
    const release = await app.start(alone(name, '2', container), { options: { giveUpSeconds: 3_600 } });
    await until('the new version to serve', 45, async () => (await app.serving()).includes('2'));
    await release.result();
  });

test('if no node comes, Kubernetes makes room before the release gives up', async () => {
  const app = new TestApplication(lab, 'none');
  await app.apply(alone('none', '1'));
  await app.apply(alone('none', '2'), { options: { giveUpSeconds: 60 } });
  assert.deepEqual(await app.serving(), ['2']);
});
