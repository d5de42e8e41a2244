/** The API server is real. No controller runs, so the tests create the pods of workloads. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { OUTDATED_TAINT, taintMutations } from '../../activities/node/taint-mutations.ts';
import { workloadQueries } from '../../activities/node/workload-queries.ts';
import { until } from '../waiting.ts';
import { startControlPlane } from './control-plane.ts';
import { inActivity } from './run-handler.ts';

const namespace = 'default';
const containers = [{ name: 'main', image: 'main' }];
let plane, access, api;
before(async () => {
  plane = await startControlPlane();
  access = plane.access.kubernetes;
  api = connectKubernetes(access, new AbortController().signal);
  await until('the namespace', 60, () => api.core.readNamespace({ name: namespace }));
  await addNode('node');
});

const addNode = (name) =>
  api.core.createNode({
    body: { metadata: { name }, status: { conditions: [{ type: 'Ready', status: 'True' }] } },
  });
after(() => plane.stop());

/** Gives the workload this many ready pods. Its status says that all is well, as a stale status would. */
async function setReady(kind, name, ready, nodeName = 'node') {
  const labelSelector = `owner=${kind}-${name}`;
  await api.core.deleteCollectionNamespacedPod({ namespace, labelSelector, gracePeriodSeconds: 0 });
  const isCustom = kind === 'Database';
  const owner = kind === 'Deployment' ? { kind: 'ReplicaSet', name: `${name}-5d4f` } : { kind, name };
  const metadata = {
    generateName: `${name}-`,
    labels: { owner: `${kind}-${name}`, ...(kind === 'Deployment' && { 'pod-template-hash': '5d4f' }) },
    ownerReferences: [
      { apiVersion: isCustom ? 'example.com/v1' : 'apps/v1', ...owner, uid: '1', controller: true },
    ],
  };
  for (let count = 0; count < ready; count++) {
    const pod = await api.core.createNamespacedPod({
      namespace,
      body: { metadata, spec: { containers, nodeName } },
    });
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    await api.core.patchNamespacedPodStatus({ namespace, name: pod.metadata.name, body: { status } });
  }
  if (isCustom) return;
  const status =
    kind === 'DaemonSet' ? { desiredNumberScheduled: 1, numberReady: 1 } : { replicas: 3, readyReplicas: 3 };
  await api.apps[`patchNamespaced${kind}Status`]({ namespace, name, body: { status } });
}

async function create(kind, name, ready) {
  const spec = {
    selector: { matchLabels: { name } },
    template: { metadata: { labels: { name } }, spec: { containers } },
  };
  await api.apps[`createNamespaced${kind}`]({ namespace, body: { metadata: { name }, spec } });
  await setReady(kind, name, ready);
}

const look = (as = access) => inActivity(() => workloadQueries(as)['workloads.look']({}));
const check = (baseline, as = access) => inActivity(() => workloadQueries(as)['workloads.healthy'](baseline));

for (const kind of ['Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet'])
  test(`names a ${kind} that was healthy until it is healthy again`, async () => {
    await create(kind, 'cart', 1);
    const baseline = await look();
    await setReady(kind, 'cart', 0);
    await assert.rejects(check(baseline), new RegExp(`${kind} default/cart has 0 of 1 pods ready`));
    await setReady(kind, 'cart', 1);
    await check(baseline);
  });

test('the pods of a deleted node are not ready, and a DaemonSet does not wait for them', async () => {
  await addNode('removed');
  for (const kind of ['Deployment', 'DaemonSet']) {
    await create(kind, 'orphan', 0);
    await setReady(kind, 'orphan', 1, 'removed');
  }
  const status = { currentNumberScheduled: 1 };
  await api.apps.patchNamespacedDaemonSetStatus({ namespace, name: 'orphan', body: { status } });
  const baseline = await look();
  await api.core.deleteNode({ name: 'removed' });
  await assert.rejects(check(baseline), /Deployment default\/orphan has 0 of 1/);
  await setReady('Deployment', 'orphan', 1);
  await check(baseline);
});

test('ignores workloads that were unhealthy before, or are new', async () => {
  await create('Deployment', 'broken', 0);
  const baseline = await look();
  assert.match(baseline.unhealthyText, /default\/broken/);
  await sleep(1_100);
  await create('Deployment', 'new', 0);
  await check(baseline);
});

test('names an unhealthy workload that loses another pod', async () => {
  await create('Deployment', 'partial', 2);
  await api.apps.patchNamespacedDeployment({ namespace, name: 'partial', body: { spec: { replicas: 3 } } });
  const baseline = await look();
  await check(baseline);
  await setReady('Deployment', 'partial', 1);
  await assert.rejects(check(baseline), /default\/partial has 1 of 3/);
});

test('a scale-down does not wait for a workload whose pods have too low a priority to get a node', async () => {
  const priorityClass = {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name: 'spare' },
    value: -11,
  };
  await createKubernetesObjectClient(access, new AbortController().signal).create(priorityClass, '');
  await create('StatefulSet', 'filler', 1);
  const baseline = await look();
  await setReady('StatefulSet', 'filler', 0);
  const ownerReferences = [
    { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'filler', uid: 'filler', controller: true },
  ];
  const body = {
    metadata: { name: 'filler-0', ownerReferences },
    spec: { containers, priorityClassName: 'spare' },
  };
  await until('the pod', 30, () => api.core.createNamespacedPod({ namespace, body }));
  await assert.rejects(check(baseline), /filler has 0 of 1/);
  await check({ ...baseline, scaleDownSince: new Date().toISOString() });
  await api.core.deleteNamespacedPod({ namespace, name: 'filler-0' });
});

test('says if its period was too short to notice a dead node', async () => {
  const baseline = await look();
  const passed = (steadyMs) =>
    inActivity(() => workloadQueries(access)['workloads.healthy']({ ...baseline, steadyMs }), {
      heartbeatDetails: { since: Date.now() - 61_000, readAt: Date.now(), leaseVersion: '0' },
    });
  assert.equal(await passed(12_000), undefined);
  assert.equal(await passed(0), 'unconfirmed');
});

test("counts the pods of an operator's workload, until its object is deleted", async () => {
  const objects = createKubernetesObjectClient(access, new AbortController().signal);
  const versions = [
    { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
  ];
  const spec = {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind: 'Database', plural: 'databases' },
    versions,
  };
  await objects.create(
    {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: 'databases.example.com' },
      spec,
    },
    '',
  );
  const database = { apiVersion: 'example.com/v1', kind: 'Database', metadata: { name: 'orders' } };
  const ref = await until('the kind', 30, () =>
    createKubernetesObjectClient(access, new AbortController().signal).create(database, namespace),
  );
  await setReady('Database', 'orders', 3);
  const baseline = await look();
  for (const ready of [2, 0]) {
    await setReady('Database', 'orders', ready);
    await assert.rejects(check(baseline), new RegExp(`Database default/orders has ${ready} of 3 pods ready`));
  }
  await objects.remove(ref);
  await check(baseline);
});

test("names an operator's workload that the baseline has no room for", async () => {
  const custom = Array.from({ length: 60 }, (_, at) => ({
    apiVersion: 'example.com/v1',
    kind: 'Database',
    namespace,
    name: `other-${at}`,
    ready: 1,
  }));
  const baseline = { ...(await look()), custom };
  await sleep(1_100);
  const ownerReferences = [
    { apiVersion: 'example.com/v1', kind: 'Database', name: 'small', uid: '1', controller: true },
  ];
  await api.core.createNamespacedPod({
    namespace,
    body: { metadata: { name: 'small', ownerReferences }, spec: { containers } },
  });
  await assert.rejects(check(baseline), /Database default\/small has 0 of 1/);
  await api.core.deleteNamespacedPod({ namespace, name: 'small' });
});

test('the workloads must stay healthy for the period, on nodes that still report', async () => {
  const lease = { namespace: 'kube-node-lease', name: 'node' };
  await api.coordination.createNamespacedLease({ ...lease, body: { metadata: lease } });
  await create('Deployment', 'steady', 1);
  const input = { ...(await look()), steadyMs: 1_000 };
  let heartbeatDetails;
  const attempt = () =>
    inActivity(() => workloadQueries(access)['workloads.healthy'](input), {
      heartbeatDetails,
      onHeartbeat: (details) => (heartbeatDetails = details),
    });
  await assert.rejects(attempt(), /must stay so/);
  await sleep(1_100);
  await setReady('Deployment', 'steady', 0);
  await assert.rejects(attempt(), /steady has 0 of 1/);
  await setReady('Deployment', 'steady', 1);
  await assert.rejects(attempt(), /must stay so/);
  // A workload that grows has lost nothing.
  await api.apps.patchNamespacedDeployment({ namespace, name: 'steady', body: { spec: { replicas: 2 } } });
  await sleep(1_100);
  await assert.rejects(attempt(), /waiting for node "node" to report/);
  await api.coordination.patchNamespacedLease({ ...lease, body: { spec: { holderIdentity: 'kubelet' } } });
  await attempt();
});

test('taints exactly the outdated nodes, and keeps their other taints', async () => {
  await api.core.deleteNode({ name: 'node' });
  for (const slot of ['0', '1'])
    await api.core.createNode({
      body: {
        metadata: { name: `node-${slot}`, labels: { 'zonewright.dev/slot': slot } },
        spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
      },
    });
  const keys = async () =>
    (await api.core.listNode()).items.map(({ spec }) => spec.taints.map(({ key }) => key));
  const taint = (...machines) => inActivity(() => taintMutations(access)['nodes.outdated']({ machines }));
  const [first, second] = await keys();
  await taint('worker-1');
  await taint('worker-1');
  assert.deepEqual(await keys(), [first, [...second, OUTDATED_TAINT.key]]);
  await taint();
  assert.deepEqual(await keys(), [first, second]);
});
