/** The rule that keeps an object when a commit, `service rm` or an undo would delete it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  podsCannotStartWithout,
  remainingObjects,
  sparedObjects,
} from '../../domain/applications/deletion.ts';
import { needsOf } from '../../domain/applications/references.ts';

const live = (kind, name, fields = {}, metadata = {}) => ({
  kind,
  metadata: { name, namespace: 'shop', ...metadata },
  ...fields,
});
const running = (pod, spec = {}) => ({ spec: { template: { spec: { containers: [], ...pod } }, ...spec } });
const ownedBy = (kind, name, controller = true) => ({ ownerReferences: [{ kind, name, controller }] });
const pulling = { imagePullSecrets: [{ name: 'key' }] };
const key = live('Secret', 'key');
const reasons = (candidates, remaining = []) => [...sparedObjects(candidates, remaining).values()];

test('a workload needs every object that it names, unless the reference is optional', () => {
  const pod = {
    ...pulling,
    serviceAccountName: '',
    priorityClassName: 'high',
    hostname: 'db',
    volumes: [
      { configMap: { name: 'files' } },
      { secret: { secretName: 'extra', optional: true } },
      { configMap: { name: null } },
    ],
  };
  assert.deepEqual(
    [...needsOf(live('StatefulSet', 'db', running(pod, { serviceName: 'peers' })))],
    ['Secret key', 'PriorityClass high', 'ConfigMap files', 'Service peers'],
  );
  assert.deepEqual(
    [...needsOf(live('Ingress', 'web', { spec: { tls: [{ secretName: 'tls' }] } }))],
    ['Secret tls'],
  );
});

test('an object stays for a workload of its namespace, and the reason names the workload rather than its ReplicaSet', () => {
  const set = live('ReplicaSet', 'web-1', running(pulling), ownedBy('Deployment', 'web'));
  const web = live('Deployment', 'web', running(pulling));
  for (const order of [
    [set, web],
    [web, set],
    [web, live('Deployment', 'later', running(pulling))],
  ])
    assert.deepEqual(reasons([key], order), ['Deployment "web" needs it']);
  const later = live('ReplicaSet', 'web-2', running(pulling), ownedBy('Deployment', 'web'));
  assert.deepEqual(reasons([key], [set, later]), ['ReplicaSet "web-1" needs it']);
  assert.deepEqual(
    reasons([live('Secret', 'key', {}, { namespace: 'bank' }), live('Secret', 'other')], [web]),
    [],
  );
  const urgent = live('Deployment', 'web', running({ priorityClassName: 'high' }));
  assert.equal(reasons([live('PriorityClass', 'high', {}, { namespace: undefined })], [urgent]).length, 1);
});

test('a marked or controlled object stays, with what it needs', () => {
  const marked = live('Deployment', 'web', running({ serviceAccountName: 'web' }), {
    annotations: { 'helm.sh/resource-policy': 'keep' },
  });
  assert.deepEqual(reasons([key, live('ServiceAccount', 'web', pulling), marked]), [
    'it is annotated helm.sh/resource-policy: keep',
    'Deployment "web" needs it',
    'ServiceAccount "web" needs it',
  ]);
  const owned = [true, false].map((controls) =>
    live('Secret', 'key', {}, ownedBy('ExternalSecret', 'key', controls)),
  );
  assert.deepEqual(reasons(owned), ['ExternalSecret "key" controls it']);
});

test('what has ended, or is about to, needs nothing', () => {
  const job = (type, status) =>
    live('Job', 'job', { status: { conditions: [{ type: 'Other' }, { type, status }] } });
  const staying = [
    live('Job', 'new'),
    job('Suspended', 'True'),
    job('Failed', 'False'),
    live('Deployment', 'rolling', { spec: { replicas: 0 } }),
    live('ReplicaSet', 'set', { spec: { replicas: 1 } }, ownedBy('Deployment', 'other')),
    live('Pod', 'pod', { status: { phase: 'Running' } }, ownedBy('Cluster', 'db')),
  ];
  const ending = [
    job('Complete', 'True'),
    job('Failed', 'True'),
    live('Pod', 'pod', { status: { phase: 'Succeeded' } }),
    live('Pod', 'pod', {}, ownedBy('ReplicaSet', 'set')),
    live('Deployment', 'going'),
    live('ReplicaSet', 'set', { spec: { replicas: 0 } }),
    live('ReplicaSet', 'set', {}, ownedBy('Deployment', 'going')),
    live('ReplicaSet', 'set', {}, ownedBy('Deployment', 'rolling')),
    live('Pod', 'pod', { status: { phase: 'Failed' } }),
    live('Pod', 'pod', {}, { deletionTimestamp: 'now' }),
    live('Pod', 'pod', {}, ownedBy('Job', 'job')),
  ];
  assert.deepEqual(
    remainingObjects(
      [...staying, ...ending],
      new Set(['Deployment shop/going']),
      new Set(['Deployment shop/rolling']),
    ),
    staying,
  );
});

test('only what pods need in order to start makes a file incomplete', () => {
  const db = live('StatefulSet', 'db', running(pulling, { serviceName: 'peers' }));
  assert.deepEqual(
    [key, live('Secret', 'other'), live('Service', 'peers')].map((one) => podsCannotStartWithout(one, db)),
    [true, false, false],
  );
  assert.equal(podsCannotStartWithout(key, live('ServiceAccount', 'web', pulling)), false);
});
