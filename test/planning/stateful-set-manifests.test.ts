/** Reading and planning manifests for a zone with an older image, where they run as StatefulSets. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { readServices as readFile, withContainerImages } from '../../planning/services/read-services.ts';
import {
  application,
  asYaml,
  autoscaler,
  claim,
  deployment,
  mounting,
  object,
  readAsStatefulSets as read,
  service,
} from '../services/manifest-fixtures.ts';

const folder = mkdtempSync(join(tmpdir(), 'manifests-'));
after(() => rmSync(folder, { recursive: true }));
function file(name, text) {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const readServices = (path) => readFile(path, { asStatefulSets: true });

const ZONE = {
  zone: 'zone03',
  domain: 'zone03.example.com',
  publicPorts: [80],
  recorded: {},
  workers: [{ machine: 'worker-0', instanceId: 'i-0', availabilityZone: 'a', groups: [] }],
};
const plan = (services, zone = {}) =>
  planApply({
    ground: { ...ZONE, ...zone },
    services,
    running: zone.recorded ?? {},
    options: rollOptionsSchema.parse({}),
    prune: false,
  });
const applied = (services, count) => ({
  recorded: Object.fromEntries(
    plan(services).rolls.map((one) => [
      one.service,
      { ...one, generations: [{ ...one.next, count: count ?? one.next.count }] },
    ]),
  ),
});
const objectsOf = ({ from }) =>
  from.objects.filter(({ role }) => role !== 'copy').map(({ kind, name }) => `${kind} ${name}`);

test('the pod template is used as it is', async () => {
  const pod = {
    initContainers: [{ name: 'wait', image: 'wait:1' }],
    serviceAccountName: 'web',
    tolerations: [{ operator: 'Exists' }],
  };
  const labels = { 'app.kubernetes.io/name': 'web', 'app.kubernetes.io/managed-by': 'Helm' };
  const written = deployment('web', { pod, labels, container: { livenessProbe: { grpc: { port: 1 } } } });
  const { metadata, spec } = plan(await read([written])).rolls[0].object.spec.template;
  assert.deepEqual(spec, {
    ...written.spec.template.spec,
    readinessGates: [{ conditionType: 'zonewright.dev/serving' }],
  });
  assert.partialDeepStrictEqual(metadata.labels, labels);
});

test('only a change that reaches the pods rolls them', async () => {
  const zone = applied(await read([...application('web'), ...application('other')]));
  const changes = async (objects) => {
    const { rolls, adjustments } = plan(await read([...objects, ...application('other')]), zone);
    return [rolls, adjustments].map((list) => list.map((one) => one.service).join());
  };
  assert.deepEqual(await changes(application('web')), ['', '']);
  assert.deepEqual(await changes(application('web', { colour: 'red' })), ['web', '']);
  assert.deepEqual(await changes(application('web', { password: 'new' })), ['web', '']);
  assert.deepEqual(await changes([...application('web'), service('second', { app: 'web' })]), ['', 'web']);
});

test('a plan names what it deletes and what it leaves', async () => {
  const more = [
    claim('data', 'ReadWriteMany'),
    object('Cluster', 'db', {}, 'db.example.test/v1'),
    object('Secret', 'filled-later'),
  ];
  const zone = applied(await read([...application('web'), ...more]));
  const text = formatServicesApplyPlan(plan(await read([deployment('web')]), zone), { ...ZONE, ...zone });
  assert.match(text, /delete +Secret web, ConfigMap web, Service web,/);
  assert.match(text, /leave +Secret filled-later, PersistentVolumeClaim data, Cluster db,/);
});

test('an approval outlasts the work of an autoscaler', async () => {
  const [first, second] = await Promise.all(
    ['1', '2'].map((tag) => read([deployment('web', { tag }), autoscaler('web', 2)])),
  );
  assert.equal(plan(second, applied(first, 5)).hash, plan(second, applied(first, 3)).hash);
  assert.deepEqual(plan(first, applied(first, 5)).unchanged, ['web']);
});

test('a service starts after those that it calls, and Helm tests are left out', async () => {
  const helmTest = {
    ...object('Pod', 'test'),
    metadata: { name: 'test', annotations: { 'helm.sh/hook': 'test' } },
  };
  const services = await read([
    ...application('api', { password: 'redis://store:6379' }),
    deployment('store'),
    service('store'),
    helmTest,
  ]);
  assert.deepEqual(
    plan(services).rolls.map((one) => one.service),
    ['store', 'api'],
  );
  assert.deepEqual(objectsOf(services['store']), ['Service store']);
});

test('"from" names the Deployment to roll, and the others are applied as they are', async () => {
  const limits = { strategy: { rollingUpdate: { maxSurge: 1 } }, minReadySeconds: 30 };
  file(
    'app.yaml',
    asYaml([
      deployment('release-web', { spec: limits }),
      deployment('db', { spec: { strategy: { type: 'Recreate' } } }),
    ]),
  );
  const { web } = await readServices(
    file('services.yml', 'web: { from: app.yaml, num_instances: 5, strategy: { surge: 2 } }'),
  );
  assert.deepEqual(
    [web.num_instances, web.strategy, objectsOf(web)],
    [5, { surge: 2, max_unavailable: '25%', soak_seconds: 30 }, ['Deployment db']],
  );
  assert.equal(withContainerImages('web', web, ['web:9']).from.template.spec.containers[0].image, 'web:9');
  await assert.rejects(
    readServices(file('services.yml', 'api: { from: app.yaml }')),
    /they have release-web, db/,
  );
  await assert.rejects(
    readServices(file('services.yml', 'web: { from: app.yaml, min_available: 1 }')),
    /use a PodDisruptionBudget/,
  );
  await assert.rejects(
    readServices({ name: 'input', contents: { web: { from: join(folder, 'app.yaml') } } }),
    /read from disk/,
  );
});

test('what cannot work, or what the zone forbids, is refused with the reason', async () => {
  const refused = (objects, pattern, zone) =>
    assert.rejects(async () => plan(await read(objects), zone), pattern);
  const web = (options) => [deployment('web', options)];
  await refused(
    [...web({ pod: mounting('data') }), claim('data', 'ReadWriteOnce')],
    /app.yaml, line 1 \(Deployment web\).*cannot share a ReadWriteOnce volume/,
  );
  await refused(web({ spec: { strategy: { type: 'Recreate' } } }), /Recreate.*side by side/);
  await refused(web({ spec: { replicas: 0 } }), /spec.replicas: 0/);
  await refused(
    web({ spec: { selector: { matchLabels: { app: 'other' } } } }),
    /a label of the pod template/,
  );
  await refused(
    [
      ...web(),
      object('ScaledObject', 'web', { spec: { scaleTargetRef: { name: 'web' } } }, 'keda.sh/v1alpha1'),
    ],
    /nothing else can target/,
  );
  await refused([service('web')], /with a Deployment/);
  await refused([...web(), ...web({ tag: '2' })], /does not define too/);
  await refused(
    [...web(), object('Secret', 'pin', { stringData: { pin: 4711 } })],
    /pin: "a value of type number"/,
  );
  await refused(web({ pod: { hostNetwork: true } }), /hostNetwork.*without access to their node/);
  await refused(
    web({ pod: { volumes: [{ name: 'etc', hostPath: { path: '/srv/../etc' } }] } }),
    /hostVolumes/,
  );
  const images = { from: ['web'] };
  const other = [{ name: 'other', image: 'other:1' }];
  await refused(web({ pod: { initContainers: other } }), /other:1.*an image from web/, { images });
  const cron = object(
    'CronJob',
    'nightly',
    { spec: { jobTemplate: { spec: { template: { spec: { containers: other } } } } } },
    'batch/v1',
  );
  await refused([...web(), cron], /CronJob nightly: image/, { images, ...applied(await read(web())) });
  await refused(web(), /"elsewhere", where it runs/, applied(await read(web(), { namespace: 'elsewhere' })));
  await assert.rejects(read(web(), { namespace: 'kube-system' }), /install cluster add-ons/);
});

test('a database that is named after its application still starts first', async () => {
  const container = { envFrom: [{ secretRef: { name: 'login' } }] };
  const both = ['db', 'shop'].flatMap((name) => [deployment(name, { container }), service(name)]);
  const { rolls } = plan(
    await read([...both, object('Secret', 'login', { stringData: { host: 'db', database: 'shop' } })]),
  );
  assert.deepEqual(
    rolls.map((one) => one.service),
    ['db', 'shop'],
  );
});

test("an object with Helm's keep annotation is marked to stay when its service is removed", async () => {
  const annotations = { 'helm.sh/resource-policy': 'keep' };
  const kept = { ...object('ServiceAccount', 'kept'), metadata: { name: 'kept', annotations } };
  const { web } = await read([deployment('web'), kept, object('ServiceAccount', 'other')]);
  const accounts = web.from.objects.filter(({ kind }) => kind === 'ServiceAccount');
  assert.deepEqual(Object.fromEntries(accounts.map(({ name, keep = false }) => [name, keep])), {
    kept: true,
    other: false,
  });
});

test('a name cannot add a line to a plan', async () => {
  const role = object('ClusterRole', 'reader\n\nshop: no change', {}, 'rbac.authorization.k8s.io/v1');
  const zone = applied(await read([deployment('web')]));
  const text = formatServicesApplyPlan(plan(await read([deployment('web'), role]), zone), {
    ...ZONE,
    ...zone,
  });
  assert.match(text, /apply +ClusterRole reader\\n\\nshop: no change/);
  assert.doesNotMatch(text, /^\s*shop: no change/m);
});

test('a plan shows the part of a long value that changes', async () => {
  const options = Array.from({ length: 20 }, (_, at) => `--option-${at}`);
  const version = (mode) =>
    read([deployment('web', { container: { args: [...options, `--payments=${mode}`, ...options] } })]);
  const zone = applied(await version('sandbox'));
  const text = formatServicesApplyPlan(plan(await version('live'), zone), { ...ZONE, ...zone });
  assert.match(text, /args: ….{0,30}"--payments=sandbox".{0,30}… → ….{0,30}"--payments=live".{0,30}…$/m);
});

test('each of 1,000 Deployments with a common label gets only its own objects, and starts after the one that it calls', async () => {
  const objects = Array.from({ length: 1_000 }, (_, at) =>
    application(`app${at}`, { labels: { release: 'shop', app: `app${at}` }, colour: `http://app${at + 1}` }),
  );
  const services = await read(objects.flat());
  for (const at of [0, 10, 998]) {
    const name = `app${at}`;
    assert.deepEqual(objectsOf(services[name]), [`Secret ${name}`, `ConfigMap ${name}`, `Service ${name}`]);
    assert.deepEqual(services[name].from.after, [`app${at + 1}`]);
  }
});
