/** Reading an application, and planning its release as far as that needs no cluster. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { readServices } from '../../planning/services/read-services.ts';
import {
  application,
  asYaml,
  claim,
  deployment,
  mounting,
  object,
  read,
} from '../services/manifest-fixtures.ts';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { withApplications, withServiceNames } from '../../planning/services/applications-in-zone.ts';
import { formatReleasePlan } from '../../domain/plans/application/plan-text.ts';

const folder = mkdtempSync(join(tmpdir(), 'manifests-'));
after(() => rmSync(folder, { recursive: true }));
function file(name, text) {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const ZONE = {
  zone: 'zone03',
  domain: 'zone03.example.com',
  publicPorts: [80],
  recorded: {},
  workers: [{ machine: 'worker-0', instanceId: 'i-0', availabilityZone: 'a', groups: [] }],
};
const options = rollOptionsSchema.parse({});
const running = (services) => ({
  recorded: Object.fromEntries(
    Object.entries(services).map(([name, spec]) => [
      name,
      { spec, generations: [{ first: 10_000_000, count: 1 }] },
    ]),
  ),
});
const plan = (services, zone, more = {}) =>
  planApply({
    ground: { ...ZONE, ...zone },
    services,
    running: zone.recorded,
    options,
    prune: false,
    ...more,
  });
const objectsOf = ({ from }) => from.objects.map(({ kind, name }) => `${kind} ${name}`);

test('no digest in a plan can confirm a guessed Secret', async () => {
  const objects = application('web', { annotations: { 'checksum/secret': 'abc123' } });
  const digests = async (key) => {
    const { from } = (await read(objects, { key }))['web'];
    return [
      from.bundle,
      from.template.metadata.annotations['checksum/secret'],
      from.template.spec.containers[0].envFrom[1].secretRef.name,
      ...from.objects.filter(({ kind }) => kind === 'Secret').map(({ digest }) => digest),
    ];
  };
  assert.equal(new Set([...(await digests('one')), ...(await digests('another'))]).size, 8);
});

test('manifests can be JSON lists, or saved on Windows', async () => {
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [deployment('web')] }, null, 2);
  const windows = Buffer.from(`\ufeff${asYaml([deployment('web')]).replaceAll('\n', '\r\n')}`, 'utf16le');
  for (const text of [list, windows])
    assert.deepEqual(
      await readServices(file('saved', text), { namespace: 'shop' }),
      await read([deployment('web')]),
    );
});

test('a key that only holds a YAML anchor is ignored with a warning', async () => {
  const warnings = [];
  const objects = [{ 'x-labels': { app: 'web' }, ...deployment('web') }];
  const services = await withWarningsSentTo(
    (line) => warnings.push(line),
    () => read(objects),
  );
  assert.deepEqual(services, await read([deployment('web')]));
  assert.match(warnings.join(), /x-labels is ignored; kubectl refuses it/);
});

test('a key of any name can hold an anchor, unless it is a misspelt field', async () => {
  const plain = asYaml([deployment('web')]);
  const inMetadata = (line) => plain.replace('metadata:\n', `metadata:\n  ${line}\n`);
  const readText = (text) => readServices(file('anchors.yaml', text));
  for (const text of [
    `common: &image web:1\n${plain.replace('web:1', '*image')}`,
    `common: { unused: &unused { a: b } }\n${plain}`,
    inMetadata('common: &unused { a: b }'),
    `apiVersion: v1\nkind: List\nitems:\n- common: &unused 1\n${plain.replaceAll(/^/gm, '  ')}`,
  ]) {
    const warnings = [];
    const services = await withWarningsSentTo(
      (line) => warnings.push(line),
      () => readText(text),
    );
    assert.deepEqual(services, await readText(plain));
    assert.match(warnings.join(), /common is ignored; kubectl refuses it/);
  }
  await assert.rejects(readText(`common: { a: b }\n${plain}`), /check its indentation/);
  await assert.rejects(readText(inMetadata('lables: &labels { a: b }')), /did you mean "labels"/);
});

test('a services file that mentions apiVersion is still a services file', async () => {
  const containers = [
    { name: 'web', image: 'web:1', port: 80, environment: { apiVersion: 'v1', kind: 'Pod' } },
  ];
  for (const text of [JSON.stringify({ web: { containers } }), asYaml([{ web: { containers } }])])
    assert.equal(
      (await readServices(file('services.yml', text))).web.containers[0].environment.apiVersion,
      'v1',
    );
});

test('keys that are indented too little are all named', async () => {
  const path = file('outdented.yaml', `${asYaml([deployment('orders')])}namespace: shop\nreplicas: 5\n`);
  await assert.rejects(readServices(path), /namespace: .*replicas: /s);
});

test('a line break in a name adds no line to a plan', async () => {
  const role = object('ClusterRole', 'reader\n\nweb: no change', {}, 'rbac.authorization.k8s.io/v1');
  const [release] = plan(await read([deployment('orders'), role]), { recorded: {} }).releases;
  const deletions = [{ ...role, name: role.metadata.name }];
  const hooks = { before: { labels: [] }, after: { labels: [] } };
  const spared = [{ label: 'Secret key', reason: role.metadata.name }];
  const lines = formatReleasePlan(release, {
    deployments: [],
    changes: [],
    hooks,
    deletions,
    spared,
    stays: [],
    workloads: [],
  });
  assert.doesNotMatch(lines.join(), /\n/);
  assert.match(lines.join('\n'), /delete +ClusterRole reader\\n\\nweb: no change$/m);
});

test('manifests have one size limit, and a bad --namespace is named', async () => {
  const padded = (megabytes) => `# ${'x'.repeat(megabytes * 2 ** 20)}\n${asYaml([deployment('web')])}`;
  assert.ok((await readServices(file('large.yaml', padded(5)))).web);
  await assert.rejects(
    readServices(file('large.yaml', asYaml([deployment('web')]) + padded(64))),
    /larger than 64 MiB/,
  );
  await assert.rejects(read([deployment('web')], { namespace: 'Shop Prod' }), /--namespace: "Shop Prod"/);
});

test('what Kubernetes can run is accepted, whatever its name', async () => {
  const scaler = object(
    'ScaledObject',
    'none',
    { spec: { scaleTargetRef: { name: 'none' } } },
    'keda.sh/v1alpha1',
  );
  const inOther = (one) => ({ ...one, metadata: { ...one.metadata, namespace: 'other' } });
  const services = await read([
    deployment('db', { pod: mounting('data'), spec: { strategy: { type: 'Recreate' } } }),
    claim('data', 'ReadWriteOnce'),
    deployment('none', { spec: { replicas: 0 } }),
    scaler,
    inOther(deployment('db')),
    deployment(`v1.${'long'.repeat(12)}`, { labels: { app: 'long' }, spec: { replicas: 600 } }),
  ]);
  assert.deepEqual(
    Object.values(services).map(({ from }) => from.replicas),
    [2, 0, 2, 600],
  );
  assert.match(Object.keys(services).join(), /^db,none,db-other,v1-longlong\w+-[0-9a-f]{6}$/);
  await assert.rejects(
    read([deployment('web'), object('Secret', 'pin', { data: { pin: 'hunter2!' } })]),
    ({ message }) => /data.pin.*Base64/.test(message) && !message.includes('hunter2'),
  );
});

test('manifests join the application that has their Deployments, and a new one gets a free name', async () => {
  const ofRelease = (name) => ({
    ...deployment(name),
    metadata: { name, labels: { 'app.kubernetes.io/instance': 'store' } },
  });
  const named = async (objects, namespace, zone, name) =>
    Object.entries(
      withApplications(withServiceNames(await read(objects, { namespace }), zone), zone, name),
    ).map(([service, { from }]) => `${from.application}/${service}`);
  const zone = running(await read([ofRelease('api'), ofRelease('web')]));
  assert.deepEqual(await named([deployment('web'), deployment('added')], 'shop', zone), [
    'store/web',
    'store/added',
  ]);
  assert.deepEqual(await named([ofRelease('web')], 'test', zone), ['store-test/web-test']);
  assert.deepEqual(await named([deployment('other')], 'shop', zone, 'mine'), ['mine/other']);
  await assert.rejects(named([deployment('web')], 'shop', zone, 'mine'), /belong to application "store"/);
});

test('a services file prunes only the applications that it named', async () => {
  file('app.yaml', asYaml([deployment('listed')]));
  const zone = running({
    ...(await read([deployment('alone')])),
    ...(await readServices(file('services.yml', 'listed: { from: app.yaml }'))),
  });
  assert.deepEqual(plan({}, zone).left, ['listed']);
  assert.deepEqual(
    plan({}, zone, { prune: true }).releases.map(({ request }) =>
      request.removed.map(({ service }) => service),
    ),
    [['listed']],
  );
});

test('in a new zone, the latest manifests of an application bring its objects', async () => {
  const version = (colour) => read([...application('a', { colour }), ...application('b', { colour })]);
  const first = await version('blue');
  const second = await version('red');
  assert.deepEqual(plan(second, running(first), { only: ['b'] }).releases[0].superseded, ['a']);
  const copied = { a: { ...first.a, from: { ...first.a.from, isSuperseded: true } }, b: second.b };
  assert.deepEqual(
    plan(copied, running({})).releases.map(({ request }) => [
      request.bundle,
      request.scope,
      request.isComplete,
    ]),
    [
      [second.b.from.bundle, 'application', true],
      [first.a.from.bundle, 'deployments', false],
    ],
  );
});

test('each of 1,000 Deployments lists only its own objects, and all share one bundle', async () => {
  const objects = Array.from({ length: 1_000 }, (_, at) => [
    ...application(`app${at}`, { labels: { release: 'shop', app: `app${at}` } }),
    object('ServiceAccount', `unused${at}`),
  ]);
  const texts = new Map();
  const services = await read(objects.flat(), { texts });
  assert.deepEqual(
    [objectsOf(services['app998']), texts.size],
    [['Service app998', 'ConfigMap app998', 'Secret app998'], 1],
  );
});
