/** What the commit of a release deletes, in a cluster that is held in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  deleteUnlessNeeded,
  deleteUnusedCopies,
  listedObject,
  planDeletions,
} from '../../activities/application/pruning.ts';
import { deployment, hook, object, service } from '../services/manifest-fixtures.ts';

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
  const [others, read] = [[listed('old', { namespace: 'bank' })], () => ({ metadata: {} })];
  assert.deepEqual(await deleted({ others, read }), []);
  assert.deepEqual(await deleted({ others }), ['old']);
  assert.deepEqual(await deleted({ read }), ['old']);
});

test('an object stays while a StatefulSet service outside the release uses it', async () => {
  const usedBy =
    (...services) =>
    () => ({ metadata: { annotations: { 'zonewright.dev/applied': JSON.stringify({ services }) } } });
  assert.deepEqual(await deleted({ read: usedBy('web', 'bank') }), []);
  assert.deepEqual(await deleted({ read: usedBy('web') }), ['old']);
});

test("the conversion of a StatefulSet service deletes the border's Role and RoleBinding", async () => {
  assert.deepEqual(await deleted({ formerObjects: [listed('old')] }), [
    'zonewright:border',
    'zonewright:border',
    'old',
  ]);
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
  const [all, removed] = [[...own, ...others], []];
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
  const [marked, policy] = [
    inShop(key, KEEP),
    inShop(object('PodDisruptionBudget', 'budget', { spec: web.spec })),
  ];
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
