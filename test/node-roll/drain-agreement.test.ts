/**
 * kubectl is the judge of the drain. Each seed draws a workload, which runs twice: on one node that kubectl drains, and on
 * another that zonewright drains. The controllers and the scheduler are real.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { drainMutations } from '../../activities/node/drain-mutations.ts';
import { nodeQueries } from '../../activities/node/node-queries.ts';
import { restartMutations } from '../../activities/node/restart-mutations.ts';
import { drawsOf } from '../activities/drawn-cluster.ts';
import { inActivity } from '../activities/run-handler.ts';
import { sample } from '../sampling.ts';
import { deadlineMs, until } from '../waiting.ts';
import { budget, isReady, PlayedCluster, workload } from './played-cluster.ts';

const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1);
const HOSTNAME = 'kubernetes.io/hostname';

let cluster;
/** By namespace, the fewest ready pods since its drain began. */
const fewest = new Map();
before(async () => {
  cluster = await PlayedCluster.start();
  cluster.onPods = (pods) => {
    for (const [namespace, count] of fewest)
      fewest.set(
        namespace,
        Math.min(count, pods.filter((pod) => pod.metadata.namespace === namespace && isReady(pod)).length),
      );
  };
});
after(() => cluster.stop());

function drawScene(seed) {
  const { oneOf } = drawsOf(seed);
  const kind = oneOf('Deployment', 'Deployment', 'StatefulSet');
  const replicas = oneOf(1, 2, 2, 3, 4);
  const rolling = (maxSurge, maxUnavailable) => ({ rollingUpdate: { maxSurge, maxUnavailable } });
  return {
    kind,
    replicas,
    strategy:
      kind === 'Deployment' ? oneOf({}, {}, { type: 'Recreate' }, rolling(0, 1), rolling(1, 1)) : undefined,
    limit: oneOf(undefined, { minAvailable: 1 }, { maxUnavailable: 1 }, { maxUnavailable: '50%' }),
    quota: oneOf(undefined, replicas, replicas, replicas + 1),
    relation: oneOf(undefined, undefined, undefined, 'podAntiAffinity', 'podAffinity'),
    otherNodes: oneOf(1, 1, 2),
  };
}

/** The workload has nodes of its own. All its pods that can start on `<namespace>-0` do so. */
async function setUp(namespace, { kind, replicas, strategy, limit, quota, relation, otherNodes }) {
  const count = relation === 'podAntiAffinity' ? replicas + otherNodes - 1 : 1 + otherNodes;
  const names = Array.from({ length: count }, (_, at) => `${namespace}-${at}`);
  const early = relation === 'podAntiAffinity' ? replicas : 1;
  for (const name of names.slice(0, early)) await cluster.addNode(name, { scene: namespace });
  const term = { topologyKey: HOSTNAME, labelSelector: { matchLabels: { app: 'web' } } };
  const affinity = relation && { [relation]: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
  const hard = {
    apiVersion: 'v1',
    kind: 'ResourceQuota',
    metadata: { name: 'pods' },
    spec: { hard: { pods: quota } },
  };
  await cluster.apply(namespace, ...(quota ? [hard] : []), ...(limit ? [budget('web', limit)] : []));
  await cluster.apply(
    namespace,
    workload(kind, 'web', { replicas, strategy }, { nodeSelector: { scene: namespace }, affinity }),
  );
  await until(`the pods of ${namespace}`, 90, async () => (await readyPods(namespace)) === replicas);
  for (const name of names.slice(early)) await cluster.addNode(name, { scene: namespace });
  return names[0];
}

const readyPods = async (namespace) =>
  (await cluster.api.core.listNamespacedPod({ namespace })).items.filter(isReady).length;

async function drainWithKubectl(node) {
  return cluster.kubectl(`drain ${node} --timeout=35s`).then(
    () => ({ isEmpty: true }),
    () => ({ isEmpty: false }),
  );
}

/** Does what the workflows do. */
async function drain(node, seconds) {
  const kubernetes = cluster.access;
  await cluster.kubectl(`cordon ${node}`);
  const { uid, restarts } = await inActivity(() => nodeQueries(kubernetes)['node.look']({ node }));
  const at = new Date().toISOString();
  const restarted =
    restarts &&
    (await inActivity(() =>
      restartMutations(kubernetes)['deployments.restart']({ deployments: restarts, at }),
    ));
  const input = { node, uid, restarted, operation: 'drain', cordonedAt: at };
  for (const end = Date.now() + seconds * 1_000; ; await sleep(400)) {
    const { state, blocked } = await inActivity(() => drainMutations({ kubernetes })['node.drain'](input));
    if (state === 'empty' || Date.now() > end)
      return { isEmpty: state === 'empty', why: blocked.map(({ because }) => because).join('; ') };
  }
}

async function observe(namespace, scene, drainNode) {
  const node = await setUp(namespace, scene);
  fewest.set(namespace, Infinity);
  const result = await drainNode(node);
  await sleep(1_000);
  const outcome = { ...result, fewest: fewest.get(namespace) };
  fewest.delete(namespace);
  return outcome;
}

async function assertSameOrBetter(name, scene) {
  const theirs = await observe(`kubectl-${name}`, scene, drainWithKubectl);
  const namespace = `own-${name}`;
  const own = await observe(namespace, scene, (node) =>
    drain(node, theirs.isEmpty ? deadlineMs(60) / 1_000 : 15),
  );
  const details = JSON.stringify({ scene, theirs, own });
  if (theirs.isEmpty) assert.ok(own.isEmpty, details);
  if (theirs.fewest > 0) assert.ok(own.fewest > 0, details);
  if (!own.isEmpty || scene.kind !== 'Deployment') return;
  // No restart stays half done, once there is room again.
  await cluster.kubectl(`uncordon ${namespace}-0`);
  await cluster.addNode(`${namespace}-spare`, { scene: namespace });
  await cluster
    .kubectl(`rollout status -n ${namespace} deployment/web --timeout=${deadlineMs(60)}ms`)
    .catch((error) => assert.fail(`${details}\n${error.stdout}`));
}

suite('a drain', { concurrency: 10 }, () => {
  for (const seed of sample('drain-agreement', SEEDS, 6))
    test(`ends where kubectl's does, and with no more of an outage (seed ${seed})`, () =>
      assertSameOrBetter(seed, drawScene(seed)));

  test('ends under a full quota, and leaves no restart behind', () =>
    assertSameOrBetter('quota', {
      kind: 'Deployment',
      replicas: 2,
      limit: { minAvailable: 1 },
      quota: 2,
      otherNodes: 1,
    }));

  for (const [kind, replicas] of [
    ['Deployment', 1],
    ['Deployment', 2],
    ['StatefulSet', 2],
  ])
    test(`keeps the last of ${replicas} pods of a ${kind} whose new pods fail, also the second time`, async () => {
      const namespace = `failing-${kind.toLowerCase()}-${replicas}`;
      const node = await setUp(namespace, { kind, replicas, otherNodes: 1 });
      cluster.failing.add(namespace);
      fewest.set(namespace, Infinity);
      assert.equal((await drain(node, 4)).isEmpty, false);
      await cluster.kubectl(`uncordon ${node}`);
      const second = await drain(node, 13);
      assert.match(
        second.why,
        new RegExp(`last ready pod of ${kind} ${namespace}/web, and web-\\S+ is not ready`),
      );
      cluster.failing.delete(namespace);
      assert.equal((await drain(node, deadlineMs(40) / 1_000)).isEmpty, true);
      assert.ok(fewest.get(namespace) > 0);
    });
});
