/** Drains under load, with real controllers, scheduler, agents and HAProxy. Each activity attempt starts from nothing. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { drainUndoHandler, serialCordonHandler } from '../../activities/node/drain-handlers.ts';
import { drainMutations } from '../../activities/node/drain-mutations.ts';
import { EXCLUDED_AT_ANNOTATION, EXCLUDED_LABEL } from '../../activities/node/load-balancers.ts';
import { nodeQueries } from '../../activities/node/node-queries.ts';
import { restartMutations } from '../../activities/node/restart-mutations.ts';
import { readClusterSnapshot } from '../../activities/autoscaling/snapshot.ts';
import { stopAbandonedSurgePods } from '../../activities/service/stop-surge-pods.ts';
import { listSurgePods, serves } from '../../activities/service/surge-pod-sets.ts';
import { servicesWithoutSurge, withPlannedSurgePods } from '../../domain/services/kubernetes/surge-pods.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import {
  handlerRunner,
  inActivity,
  retryActivity,
  SETTINGS,
  uniqueOwner,
} from '../activities/run-handler.ts';
import { until, deadlineMs } from '../waiting.ts';
import { ServiceHarness } from './harness.ts';
import { HollowDeployment } from './hollow-deployment.ts';
import { HollowService } from './hollow-service.ts';
import { runStoredServices } from './stateful-set-services.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { serviceQueries } from '../../activities/service/service-queries.ts';
import { isInRouters, readServiceRouting } from '../../activities/service/routing.ts';
import { requireSafeToDeregister } from '../../activities/service/guards.ts';
import { FIRST_SURGE_POD_NUMBER } from '../../domain/discovery/traffic.ts';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';

const { signal } = new AbortController();
const options = rollOptionsSchema.parse({ soakSeconds: 0 });
const owner = uniqueOwner('drain');
let lab, access, api, nodes;

before(async () => {
  const zone = await HollowZone.make();
  zone.workers.push({ ...zone.workers[0], machine: 'worker-2', instanceId: 'i-0cccccccccccccccc' });
  lab = await ServiceHarness.open(zone);
  await zone.run('kube-controller-manager', [
    `--kubeconfig=${zone.kubeconfig}`,
    '--leader-elect=false',
    '--secure-port=0',
    '--controllers=disruption-controller',
  ]);
  ({ access } = zone);
  api = connectKubernetes(access.kubernetes, signal);
  nodes = zone.workers.map(({ instanceId }) => `${instanceId}.worker.zone.local`);
  for (const node of nodes)
    await patchNode(node, { spec: { providerID: `aws:///a/${planOf(node).instanceId}` } });
});
afterEach(async () => {
  await Promise.all(nodes.map(undo));
  if (Object.keys(lab.recorded).length > 0) await (await lab.apply({}, options, true)).result();
});
after(() => lab.close());

const eventually = (what, check) => until(what, 30, check, 100);
const planOf = (node) => ({ node, instanceId: node.split('.')[0] });
const patchNode = (name, body) => api.core.patchNode({ name, body });
const cordons = () => handlerRunner('node-cordon', serialCordonHandler(access, SETTINGS));
const queries = () => serviceQueries(access);
const pods = async () => (await api.core.listPodForAllNamespaces()).items;
const usedNodes = async () => (await pods()).map(({ spec }) => spec.nodeName);
const inSeconds = (seconds) => new Date(Date.now() + seconds * 1_000).toISOString();

/** Also sets the taint, as the node lifecycle controller would. */
async function cordon(node) {
  await retryActivity(() => cordons().create({ owner, plan: planOf(node) }));
  await patchNode(node, {
    spec: { taints: [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }] },
  });
}

async function undo(node) {
  const input = { owner, plan: planOf(node) };
  await retryActivity(() => handlerRunner('node-withdrawal', drainUndoHandler(access)).delete(input));
  await retryActivity(() => cordons().delete(input));
  await patchNode(node, { spec: { taints: null } });
}

async function step(node, more = {}) {
  const { uid } = (await api.core.readNode({ name: node })).metadata;
  const input = {
    ...planOf(node),
    uid,
    operation: owner.operation,
    cordonedAt: inSeconds(0),
    withoutSurge: [],
    ...more,
  };
  return inActivity(() => drainMutations(access)['node.drain'](input));
}

const drain = (node, more = {}) =>
  eventually('the drain', async () => {
    const result = await step(node, more);
    assert.equal(result.state, 'empty', JSON.stringify(result));
    return true;
  });

const settlesAt = (count) =>
  eventually(`${count} pods`, async () => {
    const all = await pods();
    return all.length === count && all.every(serves) && (await listSurgePods(api)).length === 0;
  });

async function deploy(count, more = {}) {
  const service = new HollowService(lab, 'web', count);
  await service.deploy('1', more);
  await eventually('the budget', async () => {
    const { items } = await api.policy.listPodDisruptionBudgetForAllNamespaces();
    return (
      items[0].status.currentHealthy === count &&
      items[0].status.observedGeneration === items[0].metadata.generation
    );
  });
  return service;
}

/** Drains nodes at once. Returns the fewest pods that served meanwhile. */
async function drainAll(some, prepare = async () => ({})) {
  await Promise.all(some.map(cordon));
  const more = await prepare();
  const counts = [];
  const timer = setInterval(() => void pods().then((all) => counts.push(all.filter(serves).length)), 50);
  await Promise.all(some.map((node) => drain(node, more))).finally(() => clearInterval(timer));
  return Math.min(...counts);
}

const withContainer = (more) => ({ containers: [{ name: 'web', image: 'web:1', port: 8080, ...more }] });

for (const [what, count, drained, more] of [
  ['the only instance', 1, 1, {}],
  ['an instance with one_per_node', 2, 1, { one_per_node: true }],
  ['an instance with a host port', 1, 1, withContainer({ host_port: 9090 })],
  ['an instance that only reads /srv/data', 1, 1, withContainer({ volumes: { '/srv/data': '/data' } })],
  ['instances of two nodes at once', 5, 2, {}],
  ['instances of two nodes within one budget', 3, 2, { min_available: 2 }],
] as const)
  test(`moves ${what} without a failed request`, async (t) => {
    const load = (await deploy(count, more)).load(30);
    t.after(() => load.stop());
    assert.equal(
      await drainAll([...new Set(await usedNodes())].slice(0, drained)),
      more.min_available ?? count,
    );
    await settlesAt(count);
    assert.deepEqual((await load.stop()).errors, {});
  });

test('moves a service from manifests without changing what its autoscaler scales', async () => {
  await runStoredServices(lab, 'shop');
  await settlesAt(1);
  const generation = async () =>
    (await api.apps.readNamespacedStatefulSet({ namespace: 'shop', name: 'shop-g1' })).metadata.generation;
  const first = await generation();
  assert.equal(await drainAll(await usedNodes()), 1);
  await settlesAt(1);
  assert.equal(await generation(), first);
});

const look = (node) => inActivity(() => nodeQueries(access.kubernetes)['node.look'](planOf(node)));
const whyStays = async (node) =>
  (await readClusterSnapshot(api)).nodes.find(({ labels }) => labels['metadata.name'] === node).staysBecause;
const patchCart = (spec) =>
  api.apps.patchNamespacedDeployment({ namespace: 'cart', name: 'cart', body: { spec } });

/** Releases a Deployment with one replica and a budget that allows no eviction. Returns its service and its node. */
async function deployCart(t) {
  const service = new HollowDeployment(lab, 'cart', 1);
  await service.deploy('1');
  const namespace = 'cart';
  const spec = { minAvailable: 1, selector: { matchLabels: { app: 'cart' } } };
  await api.policy.createNamespacedPodDisruptionBudget({
    namespace,
    body: { metadata: { name: 'own' }, spec },
  });
  t.after(async () => {
    await service.app.kubectl('delete', 'poddisruptionbudget/own', 'deployment/cart', '--ignore-not-found');
    await settlesAt(0);
  });
  await settlesAt(1);
  const [node] = await usedNodes();
  await eventually('a Deployment to restart', async () => (await look(node)).restarts);
  return { service, node };
}

async function restart(node) {
  const input = { deployments: (await look(node)).restarts, at: inSeconds(0) };
  const once = () => inActivity(() => restartMutations(access.kubernetes)['deployments.restart'](input));
  assert.deepEqual([await once(), await once()], [input, input]);
  return input;
}

test("moves a Deployment's only pod without a failed request, so the pod keeps no node", async (t) => {
  const { service, node } = await deployCart(t);
  assert.deepEqual([(await look(node)).blocked, await whyStays(node)], [[], undefined]);
  // The budget would also keep the pod until its replacement serves.
  await service.app.kubectl('delete', 'poddisruptionbudgets', '--all');
  const load = service.load(30);
  t.after(() => load.stop());
  assert.equal(await drainAll([node], async () => ({ restarted: await restart(node) })), 1);
  await settlesAt(1);
  assert.notDeepEqual(await usedNodes(), [node]);
  assert.deepEqual((await load.stop()).errors, {});
});

test('a Deployment whose strategy allows no second pod is not restarted, and keeps its node', async (t) => {
  const { node } = await deployCart(t);
  for (const strategy of [
    { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
    { rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } },
    { type: 'Recreate', rollingUpdate: null },
  ]) {
    await patchCart({ strategy });
    assert.equal((await look(node)).restarts, undefined);
    assert.match(await whyStays(node), /cannot start a second pod/);
  }
});

test('a Deployment that selects its node is not restarted, and the plan names its budget', async (t) => {
  const { service, node } = await deployCart(t);
  const { labels } = (await api.core.readNode({ name: node })).metadata;
  const hostname = 'kubernetes.io/hostname';
  const slot = 'zonewright.dev/slot';
  const other = nodes.find((one) => one !== node);
  const among = (key, ...values) => [{ key, operator: 'In', values }];
  const affinity = (...nodeSelectorTerms) => ({
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
  });
  async function place(placement) {
    for (const spec of [{ nodeName: null, nodeSelector: null, affinity: null }, placement])
      await patchCart({ template: { spec } });
    await service.app.kubectl('rollout', 'status', 'deployment/cart');
    await settlesAt(1);
    return (await usedNodes())[0];
  }
  for (const placement of [
    { nodeName: node },
    { nodeSelector: { [hostname]: node } },
    { nodeSelector: { [slot]: labels[slot] } },
    affinity({ matchExpressions: among(hostname, node) }),
    affinity({ matchFields: among('metadata.name', node) }),
  ]) {
    assert.equal(await place(placement), node);
    assert.equal((await look(node)).restarts, undefined, JSON.stringify(placement));
    await eventually('the budget', async () =>
      /budget own needs 1/.test((await look(node)).blocked[0]?.because),
    );
  }
  for (const placement of [
    affinity({ matchExpressions: among(hostname, node, other) }),
    affinity(...[node, other].map((name) => ({ matchFields: among('metadata.name', name) }))),
  ])
    assert.deepEqual((await look(await place(placement))).restarts, ['cart/cart']);
});

test('a pod whose replacement finds no room is left to its budget, or ends a scale-down', async (t) => {
  const { node } = await deployCart(t);
  await Promise.all(nodes.map(cordon));
  const restarted = await restart(node);
  const because = async () => (await step(node, { restarted })).blocked[0].because;
  assert.match(await because(), /waiting for its replacement/);
  await eventually('the budget to decide', async () => /budget own/.test(await because()));
  await assert.rejects(step(node, { restarted, scaleDownSince: restarted.at }), /The node stays/);
  await Promise.all(nodes.map(undo));
  await settlesAt(1);
});

test('a drain does not end while an evicted pod has finished but still exists', async () => {
  await deploy(1);
  const [{ metadata, spec }] = await pods();
  const pod = { name: metadata.name, namespace: metadata.namespace };
  const setFinalizers = (finalizers) =>
    api.core.patchNamespacedPod({ ...pod, body: { metadata: { finalizers } } });
  await setFinalizers(['example.com/slow']);
  await cordon(spec.nodeName);
  await eventually('the eviction', async () => {
    await step(spec.nodeName);
    return (await api.core.readNamespacedPod(pod)).metadata.deletionTimestamp;
  });
  await api.core.patchNamespacedPodStatus({ ...pod, body: { status: { phase: 'Succeeded' } } });
  const { state } = await step(spec.nodeName);
  await setFinalizers(null);
  assert.equal(state, 'left');
  await drain(spec.nodeName);
  await settlesAt(1);
});

test('an undo stops a surge pod, and the border stops an abandoned one', async () => {
  await deploy(1);
  const [node] = await usedNodes();
  const begin = async () => {
    await cordon(node);
    await step(node);
    await eventually('the surge pod', async () => (await pods()).filter(serves).length === 2);
  };
  await begin();
  await step(node);
  await undo(node);
  await settlesAt(1);
  await begin();
  await stopAbandonedSurgePods(access, signal);
  assert.equal((await pods()).filter(serves).length, 2);
  await stopAbandonedSurgePods(access, signal, Date.now() + 600_000);
  assert.equal((await pods()).filter(serves).length, 1);
  await stopAbandonedSurgePods(access, signal, Date.now() + 600_000);
  await settlesAt(1);
  assert.deepEqual(await usedNodes(), [node]);
});

test('a service with surge 0 gets no surge pod, and the plan says that it blocks', async () => {
  await deploy(1, { strategy: { surge: 0, max_unavailable: 1 } });
  const [node] = await usedNodes();
  const withoutSurge = servicesWithoutSurge(lab.recorded);
  const seen = await inActivity(() => nodeQueries(access.kubernetes)['node.look'](planOf(node)));
  assert.deepEqual(withPlannedSurgePods(seen, []).blocked, []);
  const { blocked } = await step(node, { withoutSurge });
  assert.match(blocked[0].because, /budget web needs 1/);
  assert.deepEqual(withPlannedSurgePods(seen, withoutSurge).blocked, blocked);
  await settlesAt(1);
});

for (const path of ['/srv/data', '/srv/data/web', '/srv'])
  test(`an instance that writes to ${path} gets no surge pod`, async () => {
    await deploy(1, withContainer({ volumes: { [path]: '/data:rw' } }));
    const [node] = await usedNodes();
    await cordon(node);
    assert.match((await step(node)).blocked[0].because, /budget web needs 1/);
    await settlesAt(1);
  });

/** Leaves a surge pod for the last instance, as a terminated drain does, and a request to it that stays open. */
async function leaveSurgePod(t, count) {
  const service = await deploy(count);
  const node = (await usedNodes()).at(-1);
  await cordon(node);
  await step(node);
  await eventually('the surge pod', async () => (await pods()).filter(serves).length === count + 1);
  await retryActivity(() => cordons().delete({ owner, plan: planOf(node) }));
  await patchNode(node, { spec: { taints: null } });
  const [{ pod }] = await listSurgePods(api);
  const release = await eventually('a request to the surge pod', async () => {
    const open = request(`${service.url}echo`, { method: 'POST', agent: false });
    t.after(() => open.destroy());
    open.write('begun');
    const [response] = await once(open, 'response', { signal: AbortSignal.timeout(deadlineMs(5)) });
    const body = text(response).catch(() => 'cut');
    const end = async () => {
      open.end(', ended');
      assert.equal(await body, 'begun, ended');
    };
    return response.headers.address === pod.status.podIP ? end : end();
  });
  return { service, release };
}

for (const [what, count, left, change] of [
  ['a roll', 1, 1, (service) => service.deploy('2')],
  [
    'a roll without standby',
    1,
    1,
    (service) => service.deploy('2', { strategy: { keep_old_instances: false } }),
  ],
  ['scaling down', 2, 1, (service) => service.deploy('1', { num_instances: 1 })],
  ['a removal', 1, 0, async () => (await lab.apply({}, options, true)).result()],
] as const)
  test(`${what} waits for the requests of a leftover surge pod, and deletes it`, async (t) => {
    const { service, release } = await leaveSurgePod(t, count);
    const changed = change(service);
    await eventually(
      'the routers to drop the surge pod',
      async () =>
        !isInRouters(await readServiceRouting(access.discovery, 'web'), FIRST_SURGE_POD_NUMBER + count),
    );
    await sleep(3_000);
    assert.equal((await listSurgePods(api)).length, 1);
    await release();
    await changed;
    assert.deepEqual(await listSurgePods(api), []);
    await settlesAt(left);
  });

test('a leftover surge pod counts as neither a generation nor a recovered instance', async (t) => {
  await (await leaveSurgePod(t, 1)).release();
  const { generations } = await inActivity(() => queries()['service.look']({ service: 'web' }));
  assert.deepEqual(
    generations.map(({ count, announced, up }) => [count, announced, up]),
    [[1, 1, 1]],
  );
  await assert.rejects(
    inActivity(() => queries()['services.routed']({ strength: { web: 2 } })),
    /1 of 2 instances/,
  );
  const routing = await readServiceRouting(access.discovery, 'web');
  assert.throws(() => requireSafeToDeregister('web', routing, [1], 1), /currently 0/);
});

async function deployWithoutRoom(more = {}) {
  await deploy(1, more);
  const [node] = await usedNodes();
  const others = nodes.filter((other) => other !== node);
  for (const one of [...others, node]) await cordon(one);
  await eventually('the reason', async () =>
    (await step(node)).blocked[0].because.includes('0/3 nodes are available'),
  );
  return [node, ...others];
}

test('without room, the instance stays until the user skips budgets', async () => {
  const [node] = await deployWithoutRoom();
  await drain(node, { skipBudgets: true });
});

test('without room, an instance whose budget allows it is evicted', async () => {
  const [node] = await deployWithoutRoom({ min_available: 0 });
  await drain(node);
});

test('without room, the last instance serves until just before AWS terminates its machine', async () => {
  const [node] = await deployWithoutRoom();
  await step(node, { skipBudgets: true, terminatesAt: inSeconds(45) });
  assert.equal((await pods()).filter(serves).length, 1);
  await drain(node, { skipBudgets: true, terminatesAt: inSeconds(20) });
});

test('a node that joins before the termination takes over', async () => {
  const [node, joined] = await deployWithoutRoom();
  await undo(joined);
  await drain(node, { terminatesAt: inSeconds(120) });
  await settlesAt(1);
});

test('a node leaves load balancers only if there are any, and an undo removes only its own label', async () => {
  const [node] = nodes;
  const label = async () => (await api.core.readNode({ name: node })).metadata.labels[EXCLUDED_LABEL];
  const named = { namespace: 'default', name: 'ingress' };
  await api.core.createNamespacedService({
    ...named,
    body: { metadata: named, spec: { type: 'LoadBalancer', ports: [{ port: 80 }] } },
  });
  await cordon(node);
  assert.deepEqual([(await step(node)).state, await label()], ['empty', undefined]);
  await api.core.patchNamespacedServiceStatus({
    ...named,
    body: { status: { loadBalancer: { ingress: [{ hostname: 'nlb.test' }] } } },
  });
  const waiting = await step(node);
  assert.deepEqual([waiting.state, waiting.blocked, await label()], ['left', [], 'true']);
  assert.deepEqual(await step(node), waiting);
  await patchNode(node, { metadata: { annotations: { [EXCLUDED_AT_ANNOTATION]: inSeconds(-61) } } });
  assert.equal((await step(node)).state, 'empty');
  await undo(node);
  assert.equal(await label(), undefined);
  await patchNode(node, { metadata: { labels: { [EXCLUDED_LABEL]: 'mine' } } });
  await cordon(node);
  assert.equal((await step(node)).state, 'empty');
  await undo(node);
  assert.equal(await label(), 'mine');
});

test('a drain names its load balancers once it is empty, or before any eviction if they need the pods', async () => {
  const [node] = nodes;
  const named = { namespace: 'default', name: 'ingress' };
  const report = async () => (await step(node, { reportsLoadBalancers: true })).loadBalancers;
  const metadata = { namespace: 'default', name: 'proxy' };
  const isEvicted = () =>
    api.core.readNamespacedPod(metadata).then(
      (pod) => pod.metadata.deletionTimestamp !== undefined,
      () => true,
    );
  const setPolicy = (externalTrafficPolicy) =>
    api.core.patchNamespacedService({ ...named, body: { spec: { externalTrafficPolicy } } });
  await patchNode(node, { metadata: { labels: { [EXCLUDED_LABEL]: null } } });
  const spec = {
    nodeName: node,
    terminationGracePeriodSeconds: 0,
    containers: [{ name: 'a', image: 'a:1' }],
  };
  await api.core.createNamespacedPod({ ...metadata, body: { metadata, spec } });
  await setPolicy('Local');
  await cordon(node);
  const cordonedAt = inSeconds(5);
  await step(node, { cordonedAt });
  await patchNode(node, { metadata: { annotations: { [EXCLUDED_AT_ANNOTATION]: inSeconds(-61) } } });
  const held = await step(node, { cordonedAt, reportsLoadBalancers: true });
  assert.deepEqual([held.state, held.loadBalancers, await isEvicted()], ['left', ['nlb.test'], false]);
  await setPolicy('Cluster');
  const evicting = await step(node, { cordonedAt, reportsLoadBalancers: true });
  assert.deepEqual([evicting.loadBalancers, await isEvicted()], [undefined, true]);
  await eventually('the node to be empty', async () => (await report())?.join() === 'nlb.test');
  assert.equal((await step(node)).state, 'empty');
  await undo(node);
});
