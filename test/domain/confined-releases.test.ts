/** What a rule with `services` or `applications` covers. The forbidden pod settings follow Kubernetes' baseline standard. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { reachOfObjects } from '../../domain/approvals/confined-objects.ts';
import { inspectRelease, widestReach } from '../../domain/approvals/confined-release.ts';
import { controlRefusal, mayApproveOwnPlan, startRefusal } from '../../domain/approvals/decisions.ts';
import { approvalPolicyIssues } from '../../domain/approvals/policy-issues.ts';
import { approvalPolicySchema } from '../../domain/approvals/policy.ts';
import {
  isSameUser,
  letsCallerChooseSessionName,
  rolesThatCouldImpersonate,
} from '../../domain/approvals/same-person.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { application, hook, job, object, read, service, workload } from '../services/manifest-fixtures.ts';

const RBAC = 'rbac.authorization.k8s.io/v1';
const inNamespace = (one, namespace) => ({ ...one, metadata: { ...one.metadata, namespace } });
const zoneWith = (specs) => ({
  recorded: Object.fromEntries(Object.entries(specs).map(([name, spec]) => [name, { spec }])),
});

async function releaseOf(
  before,
  after,
  { namespace = 'shop', others = {}, forge = (objects) => objects } = {},
) {
  const texts = new Map();
  const committed = await read(before, { texts, namespace });
  const wanted = await read(after, { texts, namespace });
  const request = { specs: Object.entries(wanted), applications: ['shop'], isApply: true };
  const release = inspectRelease(zoneWith({ ...committed, ...others }), request);
  const open = (digest) =>
    JSON.parse(gunzipSync(Buffer.from(JSON.parse(texts.get(digest)).packed, 'base64')).toString());
  const [{ bundle, replaces }] = release.bundles;
  return {
    ...release,
    ...widestReach([release, ...reachOfObjects(open(replaces.bundle), forge(open(bundle)), replaces)]),
  };
}

const shop = (options) => application('shop', options);
const migration = (pod = {}, container = {}) =>
  hook(
    job('migrate', '1', {
      template: { spec: { containers: [{ name: 'job', image: 'job:1', ...container }], ...pod } },
    }),
    'pre-upgrade',
  );

test('a release keeps what an administrator has granted, but cannot take it away', async () => {
  const pod = { serviceAccountName: 'shop' };
  const granted = [object('ClusterRole', 'shop', {}, RBAC), object('ServiceAccount', 'shop')];
  const before = [...shop({ pod }), ...granted, migration(pod)];
  const images = await releaseOf(before, [
    ...shop({ pod, tag: '2' }),
    ...granted,
    migration(pod, { image: 'job:2' }),
  ]);
  assert.deepEqual([images.beyondImages, images.beyondService], [undefined, undefined]);
  const command = await releaseOf(before, [...shop({ pod }), ...granted, migration(pod, { args: ['x'] })]);
  assert.deepEqual([command.beyondImages, command.beyondService], ['writes Job "migrate"', undefined]);
  assert.equal(
    (await releaseOf(before, [...shop({ pod, password: 'new' }), ...granted])).beyondService,
    undefined,
  );
  assert.match(
    (await releaseOf(before, shop({ pod }))).beyondService,
    /removes (ClusterRole|ServiceAccount)/,
  );
});

for (const [expected, added] of [
  ['ClusterRoleBinding', object('ClusterRoleBinding', 'x', {}, RBAC)],
  ['RoleBinding', hook(object('RoleBinding', 'x', {}, RBAC), 'pre-upgrade')],
  ['ServiceAccount', object('ServiceAccount', 'x')],
  ['Ingress', object('Ingress', 'x', {}, 'networking.k8s.io/v1')],
  ['of a kind', object('Service', 'x', {}, 'serving.knative.dev/v1')],
  ['namespace "bank"', inNamespace(migration(), 'bank')],
  ['service-account-token', object('Secret', 'x', { type: 'kubernetes.io/service-account-token' })],
  ['externalIPs', object('Service', 'x', { spec: { externalIPs: ['192.0.2.1'] } })],
  ['NodePort', object('Service', 'x', { spec: { type: 'NodePort' } })],
  ['serviceAccountName', migration({ serviceAccountName: 'operator' })],
  ['serviceAccount:', migration({ serviceAccount: 'operator' })],
  ['hostPID', migration({ hostPID: true })],
  ['nodeName', migration({ nodeName: 'director-0' })],
  ['hostPath', migration({ volumes: [{ name: 'x', hostPath: { path: '/srv' } }] })],
  ['csi', migration({ volumes: [{ name: 'x', csi: { driver: 'secrets-store.csi.k8s.io' } }] })],
  ['privileged', migration({}, { securityContext: { privileged: true } })],
  ['NET_ADMIN', migration({}, { securityContext: { capabilities: { add: ['NET_ADMIN'] } } })],
  ['Unconfined', migration({ securityContext: { seccompProfile: { type: 'Unconfined' } } })],
  ['zonewright.dev/secrets', hook(job('x'), 'pre-upgrade', { 'zonewright.dev/secrets': '{}' })],
])
  test(`manifests cannot add: ${expected}`, async () => {
    assert.match((await releaseOf(shop(), [...shop(), added])).beyondService, new RegExp(expected));
  });

test('the content of a bundle counts, not what the client says about it', async () => {
  const forge = (objects) => objects.map((one) => ({ ...one, content: inNamespace(one.content, 'bank') }));
  assert.match((await releaseOf(shop(), shop({ tag: '2' }), { forge })).beyondService, /namespace "bank"/);
  const { shop: spec } = await read(shop());
  const objects = [{ apiVersion: 'v1', kind: 'Secret', name: 'x', namespace: 'bank', digest: '' }];
  for (const change of [
    { objects },
    { namespace: 'bank' },
    { name: 'x' },
    { application: 'bank' },
    { isTemplateOnly: true },
  ]) {
    const specs = [['shop', { ...spec, from: { ...spec.from, ...change } }]];
    assert.ok(inspectRelease(zoneWith({ shop: spec }), { specs, applications: ['shop'] }).beyondService);
  }
});

test('an application without a Deployment may gain and lose a Service', async () => {
  const alone = [workload('StatefulSet', 'shop')];
  const served = [...alone, service('shop')];
  for (const [before, after, beyondImages] of [
    [alone, served, 'writes Service "shop"'],
    [served, alone, 'removes Service "shop"'],
  ]) {
    const release = await releaseOf(before, after);
    assert.deepEqual([release.beyondImages, release.beyondService], [beyondImages, undefined]);
  }
});

test('in a shared namespace only images can change', async () => {
  for (const place of [{ namespace: 'default' }, { others: await read(application('bank')) }]) {
    assert.equal((await releaseOf(shop(), shop({ tag: '2' }), place)).beyondService, undefined);
    assert.match(
      (await releaseOf(shop(), [...shop(), migration()], place)).beyondService,
      /does not have to itself/,
    );
  }
});

const hello = (more = {}, container = {}) =>
  serviceSchema.parse({ containers: [{ name: 'web', image: 'web:1', port: 8080, ...container }], ...more });
const rollTo = (spec, service = 'hello') =>
  inspectRelease(zoneWith({ hello: hello(), bank: hello() }), { specs: [[service, spec]], applications: [] });

test('a service cannot gain a secret, a name, a port or a host path', () => {
  const gate = { query: 'up', above: 0, prometheus: 'https://example.com', auth: { secret: 'bank' } };
  const public_endpoints = [{ name: 'bank', port: 8080 }];
  for (const more of [
    { secrets: ['bank'] },
    { public_endpoints },
    { strategy: { gate } },
    { containers: [] },
  ])
    assert.match(rollTo(hello(more)).beyondService, new RegExp(Object.keys(more)[0]));
  for (const more of [{ volumes: { '/srv': '/srv' } }, { docker_options: '-v /srv:/srv' }, { host_port: 80 }])
    assert.match(rollTo(hello({}, more)).beyondService, new RegExp(Object.keys(more)[0]));
});

const admin = { who: ['alice'], start: ['*'], approve: ['*'] };
const confined = { who: ['ci'], services: ['hello'], zones: ['zone01'] };

test('a rule covers only releases of its services in its zones', () => {
  const policy = approvalPolicySchema.parse({
    rules: [admin, { ...confined, start: ['*'] }, { ...confined, approve: ['*'], imagesOnly: true }],
  });
  const image = {
    type: 'RollingServiceUpdate',
    zones: ['zone01'],
    release: rollTo(hello({}, { image: 'web:2' })),
  };
  const scale = { ...image, release: rollTo(hello({ num_instances: 3 })) };
  assert.equal(startRefusal(policy, scale, 'ci', true), undefined);
  assert.deepEqual(
    [image, scale].map((scope) => mayApproveOwnPlan(policy, scope, 'ci')),
    [true, false],
  );
  for (const other of [
    { zones: ['zone02'] },
    { release: rollTo(hello(), 'bank') },
    { type: 'DestroyZone', release: undefined },
  ]) {
    assert.match(startRefusal(policy, { ...image, ...other }, 'ci', true), /does not let ci start/);
    for (const action of ['abort', 'approve', 'keep'])
      assert.ok(controlRefusal(policy, { ...image, ...other }, { action, actor: 'ci', starter: 'alice' }));
  }
});

test('a rule that would not confine as it seems to is refused', () => {
  const people = { alice: { aws: 'a' }, ci: { aws: 'c' } };
  const pathsOf = (rule) =>
    approvalPolicyIssues(approvalPolicySchema.parse({ rules: [admin, rule] }), people).map(({ path }) =>
      path.join('.'),
    );
  assert.deepEqual(pathsOf({ who: ['ci'], start: ['*'], imagesOnly: true }), [
    'approvals.rules.1.imagesOnly',
  ]);
  assert.deepEqual(pathsOf({ ...confined, start: ['EtcdRestore'] }), ['approvals.rules.1.start.0']);
  assert.deepEqual(pathsOf(confined), []);
});

test('one person is recognized behind two identities', () => {
  const session = (set, name) => `arn:aws:sts::123456789012:assumed-role/AWSReservedSSO_${set}_0123/${name}`;
  assert.ok(isSameUser(session('Admin', 'alice'), session('Deploy', 'alice')));
  assert.ok(!isSameUser(session('Admin', 'alice'), session('Admin', 'bob')));
  const trusting = (AWS, name) => ({
    Effect: 'Allow',
    Action: 'sts:AssumeRole',
    Principal: { AWS },
    Condition: { StringEquals: { 'sts:RoleSessionName': name } },
  });
  const chooses = (...Statement) => letsCallerChooseSessionName(JSON.stringify({ Statement }));
  assert.ok(chooses(trusting('root', 'alice'), trusting('root', 'bob')));
  assert.ok(!chooses(trusting('user/alice', 'alice'), trusting('user/bob', 'bob')));
});

test("a person could sign for another with that person's role, and for a Slack user with the bot's role", () => {
  const session = (role, name) => `arn:aws:sts::123456789012:assumed-role/${role}/${name}`;
  const slack = { bots: ['bot'], users: { UALICE: 'alice', UBOB: 'bob' } };
  const cases = [
    { actors: ['alice', 'bob'], bob: 'team', bot: 'slack', isSuspect: true },
    { actors: ['alice', 'bob'], bob: 'other', bot: 'team', isSuspect: false },
    { actors: ['alice', 'slack:UBOB'], bob: 'team', bot: 'slack', isSuspect: true },
    { actors: ['alice', 'slack:UBOB'], bob: 'other', bot: 'team', isSuspect: true },
    { actors: ['alice', 'slack:UBOB'], bob: 'other', bot: 'slack', isSuspect: false },
    { actors: ['slack:UALICE', 'slack:UBOB'], bob: 'team', bot: 'slack', isSuspect: false },
    { actors: ['slack:UALICE', 'slack:UBOB'], bob: 'team', bot: 'team', isSuspect: true },
  ];
  for (const { actors, bob, bot, isSuspect } of cases) {
    const identities = {
      alice: session('team', 'alice'),
      bob: session(bob, 'bob'),
      bot: session(bot, 'bot'),
    };
    for (const order of [actors, actors.toReversed()])
      assert.deepEqual(
        rolesThatCouldImpersonate({ slack, identities }, ...order),
        isSuspect ? ['123456789012/team'] : [],
        JSON.stringify({ order, bob, bot }),
      );
  }
});
