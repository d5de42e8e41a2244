/**
 * Pools that follow demand, in a zone that serves requests throughout. The pools `general` and `batch` boot machines. The
 * pool `hollow` has simulated kubelets, because twenty machines would not fit on one computer.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, suite, test } from 'node:test';
import { parse } from 'yaml';
import { assertRequests } from '../request-loss.ts';
import { awsProxy, good, json, operations, root, until } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import { eventually } from '../waiting.ts';
import { whileJoinAsks } from './asking-join.ts';
import { updateWithBlockedDrain } from './blocked-drain.ts';
import { applyOn, dedicatedPool, deploymentFor, nodesOfApp } from './demand.ts';
import { runFleet } from './hollow/fleet.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

const HOLLOW = 't3.large';
const ZONE_LABEL = 'topology.kubernetes.io/zone';

suite('autoscaling', () => {
  const zone = new OwnZone(2);
  const ending = new AbortController();
  let border, load, since;

  const get = async (kind, label) =>
    JSON.parse(await kubectl(border, 'get', kind, '-l', label, '-o', 'json')).items;
  const nodesOf = (pool) => get('nodes', `pool=${pool}`);
  const deploy = (...args) => applyOn(border, deploymentFor(...args));
  const runs = (name) => kubectl(border, 'rollout', 'status', `deployment/${name}`, '--timeout=240s');
  const decisions = async () =>
    (await operations('--actor', `watch:${zone.name}`, '--since', since)).toReversed();
  const decided = (expected) =>
    eventually(
      async () =>
        assert.deepEqual(
          (await decisions()).map(({ type, state }) => `${type} ${state}`),
          expected,
        ),
      90,
      5_000,
    );
  const shows = (pattern) =>
    eventually(async () => assert.match((await good('zone', 'show', zone.name)).stdout, pattern), 120, 8_000);

  async function shrinks(pool, size) {
    await kubectl(border, 'delete', 'deployments', '-l', `pool=${pool}`);
    await eventually(async () => assert.equal((await nodesOf(pool)).length, size), 150, 3_000);
    await until('the removal to end', 60, async () => (await operations()).length === 0, 2_000);
  }

  /** Each instance requests 28% of a node, so a node has room for one version but not for two. */
  async function release(version) {
    const [{ status }] = await nodesOf('general');
    const { web } = parse(
      readFileSync(join(root, 'examples/services.yml'), 'utf8').replace('web v1', `web ${version}`),
    );
    web.containers[0].resources = { cpu: `${Math.round(parseInt(status.allocatable.cpu) * 0.28)}m` };
    const file = zone.write(
      'services.yml',
      JSON.stringify({ web: { ...web, num_instances: 2, min_available: 1, secrets: ['token'] } }),
    );
    await good(
      'service',
      'apply',
      file,
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '1s',
      '--on-failure',
      'roll-back',
    );
  }

  before(async () => {
    await sharedSandbox();
    await awsProxy().hollow(HOLLOW);
    await zone.create({
      'network.cidr': '10.0.0.0/20',
      workers: [
        { instanceType: 't3.medium', min: 1, max: 2, scaleDownAfterSeconds: 15, labels: { pool: 'general' } },
        dedicatedPool('batch', { instanceType: 't3.small', instanceTypes: ['t3a.small'], max: 2 }),
        dedicatedPool('hollow', { instanceType: HOLLOW, max: 20 }),
      ],
    });
    border = await zone.machine('border-0');
    void runFleet(border, ending.signal);
    await good('secret', 'set', 'token', '--file', zone.write('token', 'open sesame'));
    await release('v1');
  });
  beforeEach(() => {
    [load, since] = [zone.load(), new Date().toISOString()];
  });
  afterEach(async () => assertRequests(await load.stop(), { minSent: 100 }));
  after(async () => {
    ending.abort();
    await zone.destroy();
    await awsProxy().hollow(undefined);
  });

  test('a pod gets a node from zero, of the type and in the availability zone that have capacity', async (t) => {
    t.after(() => awsProxy().exhaust([]));
    await awsProxy().exhaust([
      { instanceType: 't3.small' },
      { availabilityZone: 'us-east-1a' },
      { availabilityZone: 'us-east-1b' },
    ]);
    await deploy('batch', 'report');
    await runs('report');
    const ranAt = Date.now();
    assert.deepEqual(
      (await nodesOf('batch')).map(({ metadata: { labels } }) => [
        labels['node.kubernetes.io/instance-type'],
        labels[ZONE_LABEL],
      ]),
      [['t3a.small', 'us-east-1c']],
    );
    await decided(['NodeJoin done']);
    const [{ reason, startedAt, endedAt }] = await decisions();
    assert.match(reason, /^no room for the pods of ReplicaSet default\/report-/);
    console.log(
      `the pod ran after ${ranAt - Date.parse(since)} ms; the join took ${Date.parse(endedAt) - Date.parse(startedAt)} ms`,
    );
  });

  test('a drift check and an update accept the grown pool, which returns to zero', async () => {
    const machines = await machinesOf(zone.name);
    assert.deepEqual((await json('zone', 'drift', zone.name)).result.differences, []);
    await zone.update({ 'workers.1.max': 3 });
    assert.deepEqual(await machinesOf(zone.name), machines);
    await shrinks('batch', 0);
    assert.equal((await machinesOf(zone.name)).size, machines.size - 1);
    assert.match(
      (await good('op', 'list', '--since', since)).stdout,
      /NodeRemove .* done .*has been underused/,
    );
  });

  test('a batch goes on without a node that has no network, and a second join replaces that node', async () => {
    const before = await machinesOf(zone.name);
    await deploy('batch', 'pair', { replicas: 2, affinity: { podAntiAffinity: nodesOfApp('pair') } });
    const launched = async () => [...(await machinesOf(zone.name))].find(([name]) => !before.has(name));
    const [, broken] = await until('a new machine', 90, launched, 300);
    await awsProxy().links([broken.id], false);
    await kubectl(border, 'rollout', 'status', 'deployment/pair', '--timeout=420s');
    await decided(['NodeJoin done', 'NodeJoin done']);
    const ids = [...(await machinesOf(zone.name)).values()].map(({ id }) => id);
    assert.deepEqual([ids.length, ids.includes(broken.id)], [before.size + 2, false]);
    assert.equal((await nodesOf('batch')).length, 2);
    assert.deepEqual((await json('zone', 'drift', zone.name)).result.differences, []);
    await shrinks('batch', 0);
  });

  test('a roll that needs room gets a node, and a node that serves is drained afterwards', async () => {
    await release('v2');
    assert.equal(
      new Set((await get('pods', 'zonewright.dev/service=web')).map(({ spec }) => spec.nodeName)).size,
      2,
    );
    await shrinks('general', 1);
    await decided(['NodeJoin done', 'NodeRemove done']);
    for (const { metadata } of await get('pods', 'zonewright.dev/service=web'))
      assert.match(
        await kubectl(border, 'exec', metadata.name, '--', 'cat', '/run/secrets/token'),
        /open sesame/,
      );
    assert.match(await (await fetch(`http://${border.publicIp}/web`)).text(), /web v2/);
  });

  test('pods that no node would help get none, and the zone says why', async (t) => {
    t.after(() => shrinks('hollow', 0));
    await deploy('hollow', 'huge', { cpu: '64' });
    await deploy('hollow', 'lonely', { affinity: { podAffinity: nodesOfApp('absent') } });
    await shows(/huge-.*no pool that scales suits[^]*lonely-.*a new node would not help/);
    assert.deepEqual(await decisions(), []);
  });

  test("a Deployment's only pod is replaced first, and its node goes", async (t) => {
    t.after(() => shrinks('hollow', 0));
    await deploy('hollow', 'large', { replicas: 2, cpu: '1200m' });
    await runs('large');
    await kubectl(border, 'cordon', (await nodesOf('hollow'))[0].metadata.name);
    await deploy('hollow', 'single');
    await runs('single');
    const [first] = await nodesOf('hollow');
    await kubectl(border, 'uncordon', first.metadata.name);
    const [leaving] = (await get('pods', 'app=large')).filter(
      ({ spec }) => spec.nodeName !== first.metadata.name,
    );
    await kubectl(
      border,
      'annotate',
      'pod',
      leaving.metadata.name,
      'controller.kubernetes.io/pod-deletion-cost=-1',
    );
    await kubectl(border, 'scale', 'deployment/large', '--replicas=1');
    await decided(['NodeJoin done', 'NodeRemove done']);
    const [{ metadata, spec }] = await get('pods', 'app=single');
    assert.equal(spec.nodeName, first.metadata.name);
    assert.ok(metadata.annotations['kubectl.kubernetes.io/restartedAt']);
  });

  test('a pool grows for the pods that block the drain of an update, which then finishes', async (t) => {
    t.after(() => shrinks('hollow', 0));
    const old = await updateWithBlockedDrain(zone, 'hollow', 2, { 'workers.2.spot': true });
    const nodes = (await nodesOf('hollow')).map(({ metadata }) => metadata.name);
    assert.deepEqual(
      nodes.filter((name) => old.includes(name)),
      [],
    );
    await runs('guarded');
  });

  test('a pool grows while a join asks about its machine, and that join can go on', async () => {
    await whileJoinAsks([zone.name, '--pool', '1'], ['t3.small', 't3a.small'], async (handle) => {
      await deploy('hollow', 'beside');
      await runs('beside');
      await awsProxy().exhaust([]);
      await good('op', 'decide', handle.workflowId, 'retry');
      await handle.result();
    });
    assert.deepEqual((await json('zone', 'drift', zone.name)).result.differences, []);
    await shrinks('batch', 0);
    await shrinks('hollow', 0);
  });

  for (const role of ['director', 'border'])
    test(`a pool grows while the join of a ${role} asks, and its rollback leaves the new node`, async () => {
      await whileJoinAsks([zone.name, '--role', role], ['t3.small', 't3.medium'], async (handle) => {
        await deploy('hollow', role);
        await runs(role);
        await good('op', 'decide', handle.workflowId, 'roll-back');
        await assert.rejects(handle.result(), ({ cause }) => /everything was undone/.test(cause.message));
      });
      await runs(role);
      assert.deepEqual((await json('zone', 'drift', zone.name)).result.differences, []);
      await shrinks('hollow', 0);
    });

  test('a node stays if it holds data, or an anti-affinity leaves its pod no other place', async () => {
    await deploy('hollow', 'cache', {
      nodeSelector: { [ZONE_LABEL]: 'us-east-1b' },
      volumes: [{ name: 'data', emptyDir: {} }],
    });
    await runs('cache');
    await deploy('hollow', 'rival', { affinity: { podAntiAffinity: nodesOfApp('cache') } });
    await runs('rival');
    await shows(/rival-\S+ fits on no other node/);
    await shows(/holds an emptyDir volume/);
    await decided(['NodeJoin done', 'NodeJoin done']);
  });

  test('twenty nodes join as one batch, and no more than the maximum', async () => {
    const { length } = await nodesOf('hollow');
    await zone.update({ 'workers.2.max': length + 20, 'workers.2.scaleDownAfterSeconds': 3_600 });
    await deploy('hollow', 'crowd', { replicas: length + 21, cpu: '1200m' });
    const running = async () => (await get('pods', 'app=crowd')).filter(({ spec }) => spec.nodeName);
    await eventually(async () => assert.equal((await running()).length, length + 20), 300, 5_000);
    await shows(/crowd-\S+ has 1 pending pod, .* at their maximum/);
    await decided(['NodeJoin done']);
  });
});
