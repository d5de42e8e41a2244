/** What the commit of a release deletes, in a cluster that is held in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  deleteUnlessNeeded,
  deleteUnusedCopies,
  listedObject,
  planDeletions,
} from '../../activities/application/pruning.ts';
import { claim, deployment, hook, object, service, workload } from '../services/manifest-fixtures.ts';
import { sharingKey } from '../../domain/store/migrations/stateful-set-services.ts';

const listed = (name, more = {}) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  namespace: 'shop',
  name,
  ...more,
});
const bundled = (name, more = {}, role = 'object') => ({
  namespace: 'shop',
  role,
  content: { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, ...more },
});
const namesOf = (objects) => objects.map(({ name }) => name);

async function planned({
  objects = [listed('old')],
  others = [],
  bundle = [],
  read = (metadata) => ({ metadata }),
  ...request
}) {
  const cluster = {
    record: () => ({ objects }),
    objectsOfOtherApplications: () => others,
    read,
    list: () => [],
  };
  const release = {
    isComplete: true,
    removed: [],
    formerObjects: [],
    deployments: [{ service: 'web', namespace: 'shop' }],
    ...request,
  };
  const { deletions, kept } = await planDeletions(cluster, release, bundle, []);
  return { deleted: namesOf(deletions), kept };
}
const deleted = async (setting) => (await planned(setting)).deleted;

test("a release deletes what has left its manifests, but not data or another application's objects", async () => {
  const data = { data: { a: 'b' } };
  const objects = [
    bundled('old', data),
    bundled('current', data),
    bundled('shared', data),
    bundled('filled'),
    bundled('copy', data, 'copy'),
  ].map(listedObject);
  assert.deepEqual(await planned({ objects, others: [listed('shared')], bundle: [bundled('current')] }), {
    deleted: ['old'],
    kept: ['ConfigMap shop/filled'],
  });
  assert.deepEqual(await deleted({ read: () => undefined }), []);
});

test('a partial release deletes only the objects of the services that it removes', async () => {
  assert.deepEqual(await deleted({ isComplete: false, removed: [{ objects: [listed('own')] }] }), ['own']);
});

test('a cluster-scoped object stays while it is listed under any namespace', async () => {
  const others = [listed('old', { namespace: 'bank' })];
  const read = () => ({ metadata: {} });
  assert.deepEqual(await deleted({ others, read }), []);
  assert.deepEqual(await deleted({ others }), ['old']);
  assert.deepEqual(await deleted({ read }), ['old']);
});

test('an object stays while a StatefulSet service outside the release uses it', async () => {
  assert.deepEqual(await deleted({ sharedObjects: [sharingKey(listed('old'))] }), []);
  const inBank = (one) => [sharingKey({ ...one, namespace: 'bank' })];
  assert.deepEqual(await deleted({ sharedObjects: inBank(listed('old')) }), ['old']);
  const role = listed('reader', { kind: 'ClusterRole' });
  assert.deepEqual(await deleted({ objects: [role], sharedObjects: inBank(role) }), []);
});

test("even the partial conversion of a StatefulSet service deletes the border's Role", async () => {
  const formerObjects = [listed('zonewright:border', { kind: 'Role' }), listed('old')];
  assert.deepEqual(await deleted({ formerObjects }), ['zonewright:border', 'old']);
  assert.deepEqual(await deleted({ formerObjects, isComplete: false }), ['zonewright:border']);
});

test('a versioned copy is deleted only if no pod template and no other application uses it', async () => {
  const removed = [];
  const cluster = {
    list: ({ kind }) => [
      {
        kind,
        metadata: { namespace: 'shop' },
        spec: { template: { spec: { containers: [{ envFrom: [{ configMapRef: { name: kind } }] }] } } },
      },
    ],
    read: (metadata) => ({ kind: 'ConfigMap', metadata }),
    objectsOfOtherApplications: () => [listed('shared')],
    api: { remove: ({ name }) => removed.push(name) },
  };
  const used = ['Deployment', 'ReplicaSet', 'StatefulSet', 'Job'];
  const copies = [...used, 'shared', 'unused'].map((name) => listed(name, { role: 'copy' }));
  assert.deepEqual(namesOf(await deleteUnusedCopies(cluster, [...copies, listed('plain')])), [
    ...used,
    'plain',
  ]);
  assert.deepEqual(removed, ['unused']);
});

const inShop = (one, metadata = {}) => ({
  ...one,
  metadata: { ...one.metadata, namespace: 'shop', ...metadata },
});
const refOf = ({ apiVersion, kind, metadata: { name } }) => listed(name, { apiVersion, kind });
const KEEP = { annotations: { 'helm.sh/resource-policy': 'keep' } };
const key = inShop(object('Secret', 'key'));
const web = inShop(deployment('web', { container: { envFrom: [{ secretRef: { name: 'key' } }] } }));
const front = inShop(service('web'));

/** @param own the objects that the application has applied */
function clusterOf(own, others = []) {
  const all = [...own, ...others];
  const removed = [];
  return {
    removed,
    record: () => ({ objects: own.map(refOf) }),
    objectsOfOtherApplications: () => [],
    read: ({ kind, name }) => all.find((one) => one.kind === kind && one.metadata.name === name),
    list: ({ kind, namespace }, selector) =>
      all
        .filter(
          (one) => one.kind === kind && (namespace ?? one.metadata.namespace) === one.metadata.namespace,
        )
        .filter(({ metadata }) => !metadata.labels?.[selector.slice(1)]),
    api: { remove: ({ name }) => removed.push(name) },
  };
}

async function outcome(cluster, objects, request = {}) {
  const release = {
    isComplete: true,
    removed: [],
    formerObjects: [],
    deployments: [{ service: 'web' }],
    ...request,
  };
  const bundle = objects.map((content) => ({ content, namespace: 'shop' }));
  const { deletions, spared, refusals } = await planDeletions(cluster, release, bundle, []);
  return refusals.length > 0 ? 'refused' : `deletes [${namesOf(deletions).join()}], spares ${spared.length}`;
}

test('a file is refused if it lacks what its pods need, unless the cluster keeps that and the pods keep a Service', async () => {
  const marked = inShop(key, KEEP);
  const policy = inShop(object('PodDisruptionBudget', 'budget', { spec: web.spec }));
  for (const [own, file, expected, request] of [
    [[key], [web], 'refused'],
    [[key], [web], 'deletes [], spares 1', { isRollback: true }],
    [[key], [hook(web, 'pre-install')], 'deletes [], spares 1'],
    [[key], [deployment('web')], 'deletes [key], spares 0'],
    [[marked, front], [web], 'refused'],
    [[marked, front], [web, service('renamed', { app: 'web' })], 'deletes [web], spares 1'],
    [[marked, inShop(front, KEEP)], [web], 'deletes [], spares 2'],
    [[marked, policy, inShop(service('other'))], [web], 'deletes [budget,other], spares 1'],
  ] as const)
    assert.equal(await outcome(clusterOf(own, [web]), file, request), expected);
});

test("the pods that a release stops need nothing, but another service's pods do", async () => {
  const setOf = (name) =>
    inShop(
      { ...web, kind: 'ReplicaSet' },
      { labels: { 'zonewright.dev/service': name, 'pod-template-hash': 'a' } },
    );
  assert.equal(await outcome(clusterOf([key], [setOf('web')]), []), 'deletes [key], spares 0');
  assert.equal(await outcome(clusterOf([key], [setOf('bank')]), []), 'deletes [], spares 1');
  const removal = { removed: [{ service: 'web', name: 'web', namespace: 'shop' }] };
  assert.equal(await outcome(clusterOf([key], [web]), [], removal), 'deletes [key], spares 0');
  assert.equal(await outcome(clusterOf([key], [inShop(web, KEEP)]), [], removal), 'deletes [], spares 2');
});

test('the deletion judges the cluster again, in every namespace for a PriorityClass', async () => {
  const own = [key, object('PriorityClass', 'high'), inShop(object('Secret', 'unused')), front];
  const urgent = inShop(deployment('urgent', { pod: { priorityClassName: 'high' } }), { namespace: 'bank' });
  const cluster = clusterOf(own, [web, urgent]);
  assert.deepEqual(namesOf(await deleteUnlessNeeded(cluster, own.map(refOf))), ['key', 'high']);
  assert.deepEqual(cluster.removed, ['web', 'unused']);
});

test('a Secret stays for each kind that can need it', async () => {
  const { spec } = web;
  for (const [kind, fields] of Object.entries({
    Pod: { spec: spec.template.spec },
    ServiceAccount: { imagePullSecrets: [{ name: 'key' }] },
    Deployment: { spec },
    ReplicaSet: { spec },
    StatefulSet: { spec },
    DaemonSet: { spec },
    Job: { spec },
    CronJob: { spec: { jobTemplate: { spec } } },
    Ingress: { spec: { tls: [{ secretName: 'key' }] } },
  })) {
    const cluster = clusterOf([key], [inShop({ kind, ...fields }, { name: 'other' })]);
    assert.equal(await outcome(cluster, []), 'deletes [], spares 1', kind);
  }
});

test('a versioned copy stays for a template that references it optionally', async () => {
  const { spec } = deployment('web', {
    container: { envFrom: [{ secretRef: { name: 'key', optional: true } }] },
  });
  for (const kind of ['Deployment', 'ReplicaSet', 'StatefulSet']) {
    const cluster = clusterOf([key], [inShop({ kind, spec }, { name: 'web' })]);
    await deleteUnusedCopies(cluster, [{ ...refOf(key), role: 'copy' }]);
    assert.deepEqual(cluster.removed, [], kind);
  }
});

/** Plans the release of `objects` over the applied objects `own`. Returns the reason for each object that is spared. */
async function changeOf(own, objects) {
  const bundleOf = (all) => all.map((content) => ({ content, namespace: 'shop' }));
  const cluster = {
    ...clusterOf(own.map((one) => inShop(one))),
    record: () => ({ objects: bundleOf(own).map(listedObject) }),
  };
  const release = { isComplete: true, removed: [], formerObjects: [], deployments: [] };
  const { deletions, spared } = await planDeletions(cluster, release, bundleOf(objects), []);
  return {
    deleted: namesOf(deletions),
    spared: Object.fromEntries(spared.map(({ label, reason }) => [label, reason])),
  };
}

const database = workload('StatefulSet', 'db');
const policyFor = (podSelector) =>
  object('NetworkPolicy', 'policy', { spec: { podSelector } }, 'networking.k8s.io/v1');

test("a StatefulSet that stays keeps its NetworkPolicy, unless that applies to the manifests' pods too", async () => {
  const file = [deployment('web'), service('web')];
  const { deleted, spared } = await changeOf([database, policyFor({ matchLabels: { app: 'db' } })], file);
  assert.deepEqual(deleted, []);
  assert.match(spared['NetworkPolicy shop/policy'], /StatefulSet "db"/);
  // An empty selector selects every pod of the namespace.
  assert.deepEqual((await changeOf([database, policyFor({})], file)).deleted, ['policy']);
  assert.deepEqual((await changeOf([database, policyFor({})], [])).deleted, []);
});

test('a workload that is deleted takes its NetworkPolicy with it', async () => {
  const own = [database, workload('DaemonSet', 'agent'), policyFor({ matchLabels: { app: 'agent' } })];
  assert.deepEqual((await changeOf(own, [])).deleted, ['agent', 'policy']);
});

const secretOf = (name) => object('Secret', name, { data: { value: btoa('secret') } });
const chart = secretOf('zonewright-chart-shop');
const password = secretOf('key');
const volume = claim('data', 'ReadWriteOnce');

test("a chart's Secrets stay if its volume claim, StatefulSet or custom resource is left behind", async () => {
  const settings = object('ConfigMap', 'settings', { data: { colour: 'blue' } });
  for (const left of [volume, database, object('Cluster', 'db', {}, 'postgresql.cnpg.io/v1')]) {
    const { deleted, spared } = await changeOf([chart, password, settings, left], [chart]);
    assert.deepEqual(deleted, ['settings'], left.kind);
    assert.match(spared['Secret shop/key'], /volume/);
  }
});

test('a Secret is deleted if the chart leaves no volume behind, or if it is not from a chart', async () => {
  assert.deepEqual((await changeOf([chart, password], [chart])).deleted, ['key']);
  assert.deepEqual((await changeOf([password, volume], [])).deleted, ['key']);
});

test("the plan names the StatefulSet that needs a chart's Secret", async () => {
  const { spared } = await changeOf([chart, password, { ...database, spec: web.spec }], [chart]);
  assert.match(spared['Secret shop/key'], /StatefulSet "db" needs it/);
});

/** An admission policy forbids the deletion of the Service. */
function protectingService() {
  const cluster = clusterOf([front, key]);
  const message = "ValidatingAdmissionPolicy 'protect' with binding 'protect' denied request";
  const body = JSON.stringify({ kind: 'Status', code: 422, reason: 'Invalid', message });
  const remove = async (ref) => {
    if (ref.kind === 'Service') throw Object.assign(new Error(message), { code: 422, body, headers: {} });
    cluster.api.remove(ref);
  };
  return { ...cluster, api: { remove } };
}

test('an undo leaves and names an object whose deletion is refused, and deletes the others', async () => {
  const cluster = protectingService();
  const refused = [];
  assert.deepEqual(namesOf(await deleteUnlessNeeded(cluster, [front, key].map(refOf), [], refused)), ['web']);
  assert.deepEqual(cluster.removed, ['key']);
  assert.deepEqual(
    refused.map(({ label }) => label),
    ['Service shop/web'],
  );
  assert.match(refused[0].reason, /ValidatingAdmissionPolicy 'protect'/);
});

test('a commit does not pass over a refused deletion in silence', async () => {
  await assert.rejects(deleteUnlessNeeded(protectingService(), [refOf(front)]), /denied request/);
});
