/** What the commit of a release deletes, in a cluster that is held in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deleteUnusedCopies, listedObject, planDeletions } from '../../activities/application/pruning.ts';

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
  const cluster = { record: () => ({ objects }), objectsOfOtherApplications: () => others, read };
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
        spec: { template: { spec: { containers: [{ envFrom: [{ configMapRef: { name: kind } }] }] } } },
      },
    ],
    objectsOfOtherApplications: () => [listed('shared')],
    api: { remove: ({ name }) => removed.push(name) },
  };
  const used = ['Deployment', 'ReplicaSet', 'StatefulSet'];
  const copies = [...used, 'shared', 'unused'].map((name) => listed(name, { role: 'copy' }));
  assert.deepEqual(namesOf(await deleteUnusedCopies(cluster, [...copies, listed('plain')])), [
    ...used,
    'plain',
  ]);
  assert.deepEqual(removed, ['unused']);
});
