/** Plans and restores objects between two real API servers. The backup is what `source` held when it was read. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { readBackupObjects, type BackupObjects } from '../../activities/objects/backup-objects.ts';
import { planObjectRestore } from '../../activities/objects/compare.ts';
import { userObjectQueries } from '../../activities/objects/user-object-queries.ts';
import { writeObjects } from '../../activities/objects/write.ts';
import { fieldsAt, listAt, managersOf } from '../../domain/objects/object.ts';
import {
  objectPlanLines,
  type ObjectRestorePlan,
  type RestoreScope,
} from '../../domain/plans/etcd/restore-objects.ts';
import { kubeDnsService } from '../../domain/zone/layout/cluster-dns.ts';
import {
  definition,
  podTemplate,
  signal,
  startCluster,
  workload,
  yamlOf,
  type TestCluster,
} from './objects-fixture.ts';
import { inActivity } from './run-handler.ts';
import { untilValue } from '../waiting.ts';
import { valueAt } from '../../domain/unknown-values.ts';

const PASSWORD = 'correct-horse-battery';

let source: TestCluster;
let other: TestCluster;
before(async () => {
  [source, other] = await Promise.all([startCluster(), startCluster()]);
});
after(() => Promise.all([source?.stop(), other?.stop()]));

interface Backup extends BackupObjects {
  readonly scope: RestoreScope;
}

async function backUp(changes: Partial<RestoreScope>): Promise<Backup> {
  const scope = { isolated: false, isOtherZone: false, ...changes };
  return { ...(await readBackupObjects(source.api, scope)), scope };
}
const targetOf = ({ scope }: Backup): TestCluster => (scope.isOtherZone ? other : source);

/** Plans under a guard that refuses every change, as the border does. */
const planOf = (backup: Backup): Promise<ObjectRestorePlan> =>
  withMutationGuard(
    (request) => assert.fail(`the plan sent ${request}`),
    () => planObjectRestore(targetOf(backup).api, backup, backup.scope, {}),
  );

let operations = 0;
const write = (backup: Backup, { writes }: ObjectRestorePlan, operation = `restore.${++operations}`) =>
  writeObjects(targetOf(backup).api, backup, writes, { operation, signal, retryDelaysMs: [200, 1_000] });

/** Restores without failures, and checks that a second restore would have nothing to do. */
async function restore(backup: Backup): Promise<ObjectRestorePlan> {
  const plan = await planOf(backup);
  const outcome = await write(backup, plan);
  const counts = { created: plan.created.count, overwritten: plan.overwritten.count };
  assert.deepEqual(outcome, { ...counts, failed: { count: 0, first: [] } });
  const again = await planOf(backup);
  assert.deepEqual([...again.created.first, ...again.overwritten.first], []);
  return plan;
}

const skippedBecause = ({ skipped }: ObjectRestorePlan, why: RegExp): string[] =>
  skipped
    .filter(({ reason }) => why.test(reason))
    .flatMap(({ first }) => first)
    .toSorted();

const fill = (namespace: string, ...objects: readonly string[]): Promise<void> =>
  source.create(yamlOf('Namespace', namespace) + objects.join(''), namespace);
const configMap = (name: string, value: string, more = '', metadata = ''): string =>
  yamlOf('ConfigMap', name, `data: { value: "${value}" }, ${more}`, metadata);
const valueOf = async (cluster: TestCluster, name: string): Promise<unknown> =>
  valueAt(await cluster.get(name), 'data.value');
const userObjects = () =>
  inActivity(() => userObjectQueries(source.access.kubernetes)['objects.ofUsers']({}));

test("nothing that Kubernetes or zonewright created counts as a user's, but a ConfigMap in default does", async () => {
  const bootstrap = join(import.meta.dirname, '../../examples/images/zone/files/bootstrap');
  for (const file of globSync(`${bootstrap}/*.yaml`)) await source.create(readFileSync(file, 'utf8'));
  await source.create(JSON.stringify(kubeDnsService('10.96.0.10')));
  await source.create(
    configMap('of-service', '1', '', 'labels: { app.kubernetes.io/managed-by: zonewright }') +
      configMap('kube-root-ca.crt', '1') +
      yamlOf('ServiceAccount', 'default') +
      yamlOf('Lease coordination.k8s.io/v1', 'leader'),
    'default',
  );
  await source.create(yamlOf('ServiceAccount', 'job-controller'), 'kube-system');
  assert.deepEqual(
    (await backUp({})).candidates.map(({ name }) => name),
    [],
  );
  assert.deepEqual(await userObjects(), { count: 0, first: [], kinds: {} });

  await source.create(configMap('mine', '1'), 'default');
  assert.deepEqual(await userObjects(), {
    count: 1,
    first: ['ConfigMap default/mine'],
    kinds: { ConfigMap: 1 },
  });
});

test('a whole cluster is restored into another zone, each object after what it needs', async () => {
  await source.create(definition('Gadget'));
  await fill(
    'app',
    yamlOf('Gadget example.com/v1', 'one', 'spec: { size: 3 }'),
    yamlOf('ServiceAccount', 'robot'),
    yamlOf(
      'Secret',
      'token',
      'type: kubernetes.io/service-account-token, stringData: { token: old }',
      'annotations: { kubernetes.io/service-account.name: robot }',
    ),
    yamlOf(
      'Service',
      'web',
      'spec: { type: NodePort, ports: [{ name: a, port: 80, nodePort: 30080 }, { name: b, port: 81 }] }',
    ),
    yamlOf('Service', 'headless', 'spec: { clusterIP: None, ports: [{ port: 80 }] }'),
    workload('Deployment', 'web'),
    yamlOf('Pod', 'bare', 'spec: { nodeName: old-node, containers: [{ name: app, image: "app:1" }] }'),
    yamlOf('Job batch/v1', 'running', `spec: { ${podTemplate('job', 'restartPolicy: Never')} }`),
    yamlOf('Job batch/v1', 'finished', `spec: { ${podTemplate('job', 'restartPolicy: Never')} }`),
  );
  await source.patch('Gadget.example.com app/one', { spec: { id: 9_007_199_254_740_993n } });
  const ownedBy = async (name: string, controller: boolean): Promise<string> => {
    const { apiVersion, kind, metadata } = await source.get(name);
    return `ownerReferences: [${JSON.stringify({ apiVersion, kind, name: metadata.name, uid: metadata.uid, controller })}]`;
  };
  await source.create(
    configMap('owned', '1', '', await ownedBy('Gadget.example.com app/one', false)) +
      configMap('generated', '1', '', await ownedBy('Deployment app/web', true)) +
      yamlOf(
        'ServiceAccount',
        'generated',
        'automountServiceAccountToken: false',
        await ownedBy('Deployment app/web', true),
      ),
    'app',
  );
  const now = new Date().toISOString().replace(/\.\d+/, '');
  const conditions = ['SuccessCriteriaMet', 'Complete'].map((type) => ({ type, status: 'True' }));
  const status = { conditions, startTime: now, completionTime: now, succeeded: 1 };
  const job = await source.get('Job app/finished');
  const jobs = { apiVersion: 'batch/v1', kind: 'Job', plural: 'jobs/finished', namespaced: true };
  await source.api.patch(jobs, { ...job, metadata: { namespace: 'app', name: 'status' } }, { status });
  // Once this webhook exists, the zone accepts no ConfigMap in a namespace with the label.
  const webhook = yamlOf(
    'ValidatingWebhookConfiguration admissionregistration.k8s.io/v1',
    'guard',
    `webhooks: [{ name: guard.example.com, admissionReviewVersions: [v1], sideEffects: None,
      clientConfig: { service: { name: absent, namespace: app } }, namespaceSelector: { matchLabels: { guarded: "yes" } },
      rules: [{ apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE] }] }]`,
  );
  await source.patch('Namespace app', { metadata: { labels: { guarded: 'yes' } } });
  await source.create(webhook);
  const { spec: web } = await source.get('Service app/web');
  const taken = `spec: { type: NodePort, clusterIP: ${valueAt(web, 'clusterIP') as string}, ports: [{ port: 1, nodePort: ${listAt(web, 'ports')[1]?.['nodePort'] as number} }] }`;
  await other.create(yamlOf('Service', 'squatter', taken), 'default');

  const plan = await restore(await backUp({ isOtherZone: true }));

  assert.equal(plan.created.first.at(0), 'CustomResourceDefinition gadgets.example.com');
  assert.equal(plan.created.first.at(-1), 'ValidatingWebhookConfiguration guard');
  assert.equal(await valueOf(other, 'ConfigMap default/mine'), '1');
  const gadget = await other.get('Gadget.example.com app/one');
  assert.deepEqual(gadget['spec'], { id: 9_007_199_254_740_993n, size: 3 });
  assert.equal(
    (await other.get('ConfigMap app/owned')).metadata.ownerReferences?.[0]?.uid,
    gadget.metadata.uid,
  );
  assert.equal(listAt(await other.get('Service app/web'), 'spec', 'ports')[0]?.['nodePort'], 30080);
  assert.equal(valueAt(await other.get('Service app/headless'), 'spec.clusterIP'), 'None');
  assert.equal(valueAt(await other.get('Pod app/bare'), 'spec.nodeName'), undefined);
  assert.equal((await other.get('Secret app/token'))['data'], undefined);
  await other.get('Job app/running');
  assert.deepEqual(skippedBecause(plan, /finished/), ['Job app/finished']);
  assert.deepEqual(skippedBecause(plan, /their controller/), ['ServiceAccount app/generated']);
  assert.equal(await valueOf(other, 'ConfigMap app/generated'), '1');
  for (const name of ['Job app/finished', 'ServiceAccount app/generated', 'ConfigMap default/of-service'])
    assert.equal(await other.find(name), undefined, name);
});

test('a namespace is restored in its own zone, and what exists only there stays', async () => {
  await fill(
    'shop',
    ...['deleted', 'changed', 'same'].map((name) => configMap(name, 'old')),
    yamlOf('Secret', 'db', `stringData: { value: ${PASSWORD} }`),
    yamlOf('Service', 'web', 'spec: { ports: [{ port: 80 }] }'),
  );
  const backup = await backUp({ namespace: 'shop' });
  await source.remove(['ConfigMap shop/deleted', 'Secret shop/db']);
  await source.patch('ConfigMap shop/changed', { data: { value: 'new', added: 'new' } });
  await source.patch('Service shop/web', { spec: { ports: [{ port: 8080 }] } });
  await source.patch('ConfigMap default/mine', { data: { value: '2' } });
  await source.create(configMap('later', 'new'), 'shop');
  const service = await source.get('Service shop/web');

  const plan = await restore(backup);

  assert.deepEqual(plan.created.first, ['Secret shop/db', 'ConfigMap shop/deleted']);
  assert.deepEqual(plan.overwritten.first, ['ConfigMap shop/changed', 'Service shop/web']);
  assert.deepEqual(plan.unchanged.first, ['Namespace shop', 'ConfigMap shop/same']);
  assert.deepEqual((await source.get('ConfigMap shop/changed'))['data'], { value: 'old' });
  assert.equal(await valueOf(source, 'Secret shop/db'), btoa(PASSWORD));
  assert.equal(await valueOf(source, 'ConfigMap shop/later'), 'new');
  assert.equal(await valueOf(source, 'ConfigMap default/mine'), '2');
  assert.partialDeepStrictEqual(await source.get('Service shop/web'), {
    metadata: { uid: service.metadata.uid },
    spec: { clusterIP: valueAt(service, 'spec.clusterIP'), ports: [{ port: 80 }] },
  });
});

test('a restore neither deletes claims nor overrules an autoscaler by scaling down, also if that has changed since its plan', async () => {
  const claim =
    '{ metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }';
  const set = (name, whenScaled) =>
    yamlOf(
      'StatefulSet apps/v1',
      name,
      `spec: { selector: { matchLabels: { app: ${name} } }, ${podTemplate(name)}, volumeClaimTemplates: [${claim}],
        persistentVolumeClaimRetentionPolicy: { whenScaled: ${whenScaled} } }`,
    );
  const sets = [
    set('deletes', 'Delete'),
    set('moved', 'Delete'),
    set('late', 'Delete'),
    set('retains', 'Retain'),
  ];
  await fill('scaled', ...sets, workload('Deployment', 'auto'), workload('Deployment', 'plain'));
  const backup = await backUp({ namespace: 'scaled' });
  const target = 'scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: auto }';
  await source.create(
    yamlOf('HorizontalPodAutoscaler autoscaling/v2', 'auto', `spec: { ${target}, maxReplicas: 9 }`),
    'scaled',
  );
  const grown = [
    'StatefulSet scaled/deletes',
    'StatefulSet scaled/retains',
    'Deployment scaled/auto',
    'Deployment scaled/plain',
  ];
  for (const name of grown) await source.patch(name, { spec: { replicas: 3 } });
  await source.patch('StatefulSet scaled/moved', { spec: { ordinals: { start: 1 } } });
  await source.patch('StatefulSet scaled/late', { spec: { minReadySeconds: 5 } });

  const plan = await planOf(backup);
  await source.patch('StatefulSet scaled/late', { spec: { replicas: 2 } });
  assert.equal((await write(backup, plan)).failed.count, 0);

  const specs = await Promise.all(grown.map(async (name) => (await source.get(name)).spec));
  assert.deepEqual(
    specs.map(({ replicas }) => replicas),
    [3, 1, 3, 1],
  );
  assert.deepEqual((await source.get('StatefulSet scaled/moved')).spec.ordinals, { start: 1 });
  const { replicas, minReadySeconds } = (await source.get('StatefulSet scaled/late')).spec;
  assert.deepEqual([replicas, minReadySeconds], [2, undefined]);
  const text = objectPlanLines(plan).join('\n');
  assert.match(text, /scaled\/deletes keeps its 3 replicas .* volume claims/);
  assert.match(text, /scaled\/auto keeps its 3 replicas .* autoscaler/);
  assert.match(text, /scaled\/plain is scaled down from 3 replicas to 1/);
});

test("a plan warns of a claim that is being deleted, and of Helm's later revisions", async () => {
  const labels = 'labels: { owner: helm, name: web, version: "1", status: deployed }';
  await fill(
    'warned',
    yamlOf(
      'PersistentVolumeClaim',
      'data',
      'spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }',
    ),
    yamlOf('Secret', 'sh.helm.release.v1.web.v1', 'type: helm.sh/release.v1', labels),
  );
  const backup = await backUp({ namespace: 'warned' });
  assert.deepEqual((await planOf(backup)).warnings, { count: 0, first: [] });
  await source.remove(['PersistentVolumeClaim warned/data'], { finish: false });
  await source.patch('Secret warned/sh.helm.release.v1.web.v1', {
    metadata: { labels: { status: 'superseded' } },
  });
  const text = objectPlanLines(await planOf(backup)).join('\n');
  assert.match(text, /PersistentVolumeClaim warned\/data is being deleted.*Retain/);
  assert.match(text, /"helm rollback web 1"/);
});

test('an object whose immutable field differs is replaced, unless that could destroy data', async () => {
  const versions = (version: string) => [
    configMap('frozen', version, 'immutable: true'),
    workload('Deployment', 'web', version),
    workload('StatefulSet', 'db', version),
  ];
  await fill('frozen', ...versions('old'));
  const backup = await backUp({ namespace: 'frozen' });
  await source.remove(['ConfigMap frozen/frozen', 'Deployment frozen/web', 'StatefulSet frozen/db']);
  await source.create(versions('new').join(''), 'frozen');

  const plan = await restore(backup);

  assert.deepEqual(plan.replaced.first, ['ConfigMap frozen/frozen', 'Deployment frozen/web']);
  assert.deepEqual(skippedBecause(plan, /immutable/), ['StatefulSet frozen/db']);
  assert.equal(await valueOf(source, 'ConfigMap frozen/frozen'), 'old');
});

test('a claim gets its retained volume back in its own zone, and a new one elsewhere', async () => {
  const storage = 'accessModes: [ReadWriteOnce], storageClassName: gp3';
  const claim = (name: string) =>
    yamlOf(
      'PersistentVolumeClaim',
      name,
      `spec: { ${storage}, volumeName: ${name}, resources: { requests: { storage: 1Gi } } }`,
      'annotations: { pv.kubernetes.io/bind-completed: "yes" }',
    );
  const volume = (name: string, policy: string) =>
    yamlOf(
      'PersistentVolume',
      name,
      `spec: { ${storage}, capacity: { storage: 1Gi }, persistentVolumeReclaimPolicy: ${policy},
      csi: { driver: ebs.csi.aws.com, volumeHandle: vol-${name} }, claimRef: { namespace: data, name: ${name}, uid: old } }`,
    );
  const policies = { released: 'Retain', forgotten: 'Retain', deleted: 'Delete' };
  await fill(
    'data',
    ...Object.entries(policies).flatMap(([name, policy]) => [volume(name, policy), claim(name)]),
  );
  const own = await backUp({ namespace: 'data' });
  const foreign = await backUp({ namespace: 'data', isOtherZone: true });
  const claims = Object.keys(policies).map((name) => `PersistentVolumeClaim data/${name}`);
  await source.remove([...claims, 'PersistentVolume forgotten', 'PersistentVolume deleted']);
  const volumesOf = (cluster: TestCluster) =>
    Promise.all(claims.map(async (name) => valueAt(await cluster.get(name), 'spec.volumeName')));

  const plan = await restore(own);
  assert.deepEqual(plan.emptyClaims.first, ['PersistentVolumeClaim data/deleted']);
  assert.deepEqual(await volumesOf(source), ['released', 'forgotten', undefined]);
  for (const name of ['released', 'forgotten'])
    assert.deepEqual(valueAt(await source.get(`PersistentVolume ${name}`), 'spec.claimRef'), {
      namespace: 'data',
      name,
    });

  assert.equal((await restore(foreign)).emptyClaims.count, 3);
  assert.deepEqual(await volumesOf(other), [undefined, undefined, undefined]);
  assert.equal(await other.find('PersistentVolume released'), undefined);
});

test("the zone file's resources come back only in their own zone or a drill, and only if they are missing", async () => {
  const object = (name: string, value: string) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data: { value },
  });
  const applyIn = (cluster: TestCluster) =>
    createKubernetesObjectClient(cluster.access.kubernetes, signal).apply;
  await fill('charts', yamlOf('Secret', 'webhook-cert', 'stringData: { value: old }'));
  for (const name of ['lost', 'edited']) await applyIn(source)(object(name, 'old'), 'charts');
  const own = await backUp({ namespace: 'charts' });
  const isolated = await backUp({ namespace: 'charts', isOtherZone: true, isolated: true });
  const foreign = await backUp({ namespace: 'charts', isOtherZone: true });
  await source.remove(['ConfigMap charts/lost']);
  await applyIn(source)(object('edited', 'new'), 'charts');

  assert.deepEqual((await restore(own)).created.first, ['ConfigMap charts/lost']);
  assert.equal(await valueOf(source, 'ConfigMap charts/edited'), 'new');
  assert.deepEqual(managersOf(await source.get('ConfigMap charts/lost')), ['zonewright']);

  await other.create(
    yamlOf('Namespace', 'charts') + yamlOf('Secret', 'webhook-cert', 'stringData: { value: own }'),
    'charts',
  );
  const { apiVersion, kind, spec } = await source.get('Deployment app/web');
  await applyIn(other)({ apiVersion, kind, spec, metadata: { name: 'controller' } }, 'charts');
  const plan = await restore(foreign);
  assert.deepEqual(skippedBecause(plan, /zone file/), [
    'ConfigMap charts/edited',
    'ConfigMap charts/lost',
    'Secret charts/webhook-cert',
  ]);
  assert.deepEqual((await restore(isolated)).created.first, [
    'ConfigMap charts/edited',
    'ConfigMap charts/lost',
  ]);
});

const KEY_ID = `AKIA${'TEST'.repeat(4)}`;
const KEY_SECRET = 'aB3/'.repeat(10);
const COMMIT = 'a1'.repeat(20);

test('an isolated restore leaves out or disarms whatever points at the cloud', async () => {
  const dns = 'annotations: { external-dns.alpha.kubernetes.io/hostname: shop.example.com, team: a }';
  await fill(
    'drill',
    yamlOf(
      'Service',
      'web',
      'spec: { type: LoadBalancer, externalTrafficPolicy: Local, loadBalancerSourceRanges: [10.0.0.0/8], ports: [{ port: 80, nodePort: 30081 }] }',
      dns,
    ),
    yamlOf(
      'CronJob batch/v1',
      'bill',
      `spec: { schedule: "@daily", jobTemplate: { spec: { ${podTemplate('bill', 'restartPolicy: Never')} } } }`,
    ),
    yamlOf(
      'PersistentVolumeClaim',
      'data',
      'spec: { accessModes: [ReadWriteOnce], volumeName: v, resources: { requests: { storage: 1Gi } } }',
    ),
    workload('Deployment', 'web'),
    yamlOf(
      'Ingress networking.k8s.io/v1',
      'web',
      'spec: { defaultBackend: { service: { name: web, port: { number: 80 } } } }',
    ),
    yamlOf('Gadget example.com/v1', 'bucket'),
    yamlOf('Job batch/v1', 'mail', `spec: { ${podTemplate('mail', 'restartPolicy: Never')} }`),
    yamlOf(
      'Secret',
      'aws',
      `stringData: { id: ${KEY_ID}, secret: ${KEY_SECRET}, file: "id=${KEY_ID}\\nsecret=${KEY_SECRET}\\n", database: hunter2, commit: ${COMMIT} }`,
      `annotations: { kubectl.kubernetes.io/last-applied-configuration: ${btoa(KEY_ID)} }`,
    ),
    yamlOf('ConfigMap', 'aws', `data: { url: "s3://${KEY_ID}:${KEY_SECRET}@bucket" }`),
    yamlOf(
      'ServiceAccount',
      'upload',
      '',
      'annotations: { eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/a" }',
    ),
    workload('Deployment', 'dns', 'dns', '', 'registry.k8s.io/external-dns/external-dns:v0.15.0'),
    workload('DaemonSet', 'agent', 'agent', 'hostNetwork: true'),
  );

  const plan = await restore(await backUp({ namespace: 'drill', isOtherZone: true, isolated: true }));

  const restored = ['Secret drill/aws', 'ConfigMap drill/aws', 'ServiceAccount drill/upload'];
  assert.deepEqual(
    plan.created.first.toSorted(),
    [
      ...restored,
      'Namespace drill',
      'PersistentVolumeClaim drill/data',
      'Service drill/web',
      'CronJob drill/bill',
      'Deployment drill/web',
    ].toSorted(),
  );
  const objects = await Promise.all(restored.map((name) => other.get(name)));
  const values = Object.entries(fieldsAt(objects[0], 'data')).map(([key, value]) => [key, atob(value)]);
  const seen = JSON.stringify([objects, values]);
  for (const access of [KEY_ID, btoa(KEY_ID), KEY_SECRET, 'role-arn'])
    assert.ok(!seen.includes(access), access);
  const { id, database, commit } = Object.fromEntries(values);
  assert.deepEqual([id, database, commit], ['AKIAIOSFODNN7EXAMPLE', 'hunter2', COMMIT]);
  const service = await other.get('Service drill/web');
  assert.equal(valueAt(service, 'spec.type'), 'ClusterIP');
  assert.deepEqual(Object.keys(service.metadata.annotations ?? {}), ['team', 'zonewright.dev/restored-by']);
  assert.equal(valueAt(await other.get('CronJob drill/bill'), 'spec.suspend'), true);
  const claim = await other.get('PersistentVolumeClaim drill/data');
  assert.equal(fieldsAt(claim, 'spec')['volumeName'], undefined);
  assert.equal(claim.metadata.annotations?.['zonewright.dev/recreatable'], 'true');
});

test('objects of an API that the zone does not serve are skipped by name', async () => {
  await source.create(definition('Widget'));
  await fill('widgets', yamlOf('Widget example.com/v1', 'one'));
  const plan = await restore(await backUp({ namespace: 'widgets', isOtherZone: true }));
  assert.deepEqual(skippedBecause(plan, /does not serve/), ['Widget.example.com widgets/one']);
});

test('a default ServiceAccount that was patched comes back with its settings', async () => {
  const settings = { imagePullSecrets: [{ name: 'registry' }], automountServiceAccountToken: false };
  await fill('patched', yamlOf('ServiceAccount', 'default'));
  await source.patch('ServiceAccount patched/default', settings);
  const backup = await backUp({ namespace: 'patched' });
  await source.remove(['ServiceAccount patched/default']);
  const plan = await planOf(backup);
  await source.create(yamlOf('ServiceAccount', 'default'), 'patched');
  await write(backup, plan);
  assert.partialDeepStrictEqual(await source.get('ServiceAccount patched/default'), settings);
});

test('a default ServiceAccount has its settings before any workload, although Kubernetes creates it at the same time', async () => {
  const account = yamlOf('ServiceAccount', 'default', 'imagePullSecrets: [{ name: registry }]');
  await fill('overtaken', account, workload('Deployment', 'web'));
  const backup = await backUp({ namespace: 'overtaken', isOtherZone: true });
  const plan = await planOf(backup);
  const { core } = connectKubernetes(other.access.kubernetes, signal);
  const namespace = 'overtaken';
  let seenByPods: unknown;
  const beforeRequest = async (request: string) => {
    if (request.endsWith('/serviceaccounts'))
      await withMutationGuard(
        async () => {},
        () => core.createNamespacedServiceAccount({ namespace, body: { metadata: { name: 'default' } } }),
      );
    if (request.endsWith('/deployments'))
      seenByPods = (await other.get('ServiceAccount overtaken/default'))['imagePullSecrets'];
  };
  await withMutationGuard(beforeRequest, () => write(backup, plan));
  assert.deepEqual(seenByPods, [{ name: 'registry' }]);
});

test('a token waits for the default ServiceAccount, because Kubernetes would delete it', async () => {
  const ofDefault = 'annotations: { kubernetes.io/service-account.name: default }';
  await fill('early', yamlOf('Secret', 'token', 'type: kubernetes.io/service-account-token', ofDefault));
  const backup = await backUp({ namespace: 'early', isOtherZone: true });
  const plan = await planOf(backup);
  assert.deepEqual((await write(backup, plan)).failed.first, [
    'Secret early/token (its ServiceAccount "default" does not exist)',
  ]);
  await other.create(yamlOf('ServiceAccount', 'default'), 'early');
  assert.deepEqual((await restore(backup)).created.first, ['Secret early/token']);
});

test('only the approved writes are made, and the hash changes with them', async () => {
  await fill(
    'racing',
    ...['deleted', 'same'].map((name) => configMap(name, 'old')),
    yamlOf('ServiceAccount', 'default', 'imagePullSecrets: [{ name: registry }]'),
  );
  const backup = await backUp({ namespace: 'racing' });
  await source.remove(['ConfigMap racing/deleted', 'ServiceAccount racing/default']);
  const plan = await planOf(backup);
  assert.equal((await planOf(backup)).hash, plan.hash);
  await source.patch('ConfigMap racing/same', { data: { value: 'new' } });
  assert.notEqual((await planOf(backup)).hash, plan.hash);
  await source.create(configMap('deleted', 'new') + yamlOf('ServiceAccount', 'default'), 'racing');

  const { failed } = await write(backup, plan);

  assert.deepEqual(failed.first, [
    'ConfigMap racing/deleted (it was created after the plan was made, and is not overwritten)',
  ]);
  for (const name of ['deleted', 'same'])
    assert.equal(await valueOf(source, `ConfigMap racing/${name}`), 'new');
  assert.deepEqual((await source.get('ServiceAccount racing/default'))['imagePullSecrets'], [
    { name: 'registry' },
  ]);
  await assert.rejects(
    write(await backUp({ namespace: 'shop' }), plan),
    /differ from those that were planned/,
  );
});

test('a restore stops when it loses the zone lock, and the next attempt writes only the rest', async () => {
  await fill('resumed', ...Array.from({ length: 300 }, (_, at) => configMap(`map-${at}`, 'old')));
  const backup = await backUp({ namespace: 'resumed', isOtherZone: true });
  const plan = await planOf(backup);
  assert.equal(plan.created.count, 301);
  assert.ok(JSON.stringify(plan).length < 5_000);
  let allowed = 0;
  const allowing = (most: number) => async () => {
    if (allowed >= most) throw new Error('fenced');
    allowed += 1;
  };
  await assert.rejects(
    withMutationGuard(allowing(100), () => write(backup, plan, 'same.1')),
    /fenced/,
  );
  const { core } = connectKubernetes(other.access.kubernetes, signal);
  const written = async () => (await core.listNamespacedConfigMap({ namespace: 'resumed' })).items.length;
  // The last permitted requests may still be in flight.
  await untilValue(async () => (await written()) >= 99, Boolean, 120, 50);
  await other.patch('ConfigMap resumed/map-0', { data: { value: 'changed by its application' } });

  const outcome = await withMutationGuard(allowing(Infinity), () => write(backup, plan, 'same.1'));

  assert.deepEqual(outcome, { created: 301, overwritten: 0, failed: { count: 0, first: [] } });
  assert.equal(allowed, 301);
});

test('a refused object is reported without its content, and does not stop the others', async () => {
  await fill('strict', configMap('fine', '1'), yamlOf('Secret', 'db', `stringData: { value: ${PASSWORD} }`));
  const admission = 'admissionregistration.k8s.io/v1';
  await other.create(
    yamlOf(
      `ValidatingAdmissionPolicy ${admission}`,
      'quoting',
      `spec: { validations: [{ expression: "false", messageExpression: "'not ' + object.data.value" }],
      matchConstraints: { resourceRules: [{ apiGroups: [""], apiVersions: [v1], resources: [secrets], resourceNames: [db], operations: [CREATE] }] } }`,
    ) +
      yamlOf(
        `ValidatingAdmissionPolicyBinding ${admission}`,
        'quoting',
        'spec: { policyName: quoting, validationActions: [Deny] }',
      ),
  );
  const backup = await backUp({ namespace: 'strict', isOtherZone: true });
  const { type, wanted } = backup.candidates.find(({ name }) => name === 'Secret strict/db') ?? assert.fail();
  const probe = { ...wanted, metadata: { name: 'db', namespace: 'default' } };
  // The policy takes effect after a moment.
  for (let message = ''; !message.includes(btoa(PASSWORD));)
    message = await other.api.create(type, probe, { dryRun: true }).then(() => '', String);

  assert.deepEqual(await write(backup, await planOf(backup)), {
    created: 2,
    overwritten: 0,
    failed: { count: 1, first: ["Secret strict/db (422 Invalid: ValidatingAdmissionPolicy 'quoting')"] },
  });
});

test('an unknown namespace and one that is still being deleted are refused', async () => {
  await assert.rejects(backUp({ namespace: 'shpo' }), /namespace "shpo": the backup has only .*default, /);
  await fill('leaving', configMap('one', '1'));
  const backup = await backUp({ namespace: 'leaving' });
  await source.remove(['Namespace leaving'], { finish: false });
  await assert.rejects(planOf(backup), /namespace "leaving": it is still being deleted/);
  assert.deepEqual((await backUp({ namespace: 'leaving' })).candidates, []);
});

test('restores workloads with their registries mapped', async () => {
  await fill('mapped', workload('Deployment', 'web', 'web', '', 'a.test/web:1'));
  await restore(await backUp({ namespace: 'mapped', isOtherZone: true, mapRegistry: ['a.test=b.test'] }));
  const { spec } = await other.get('Deployment mapped/web');
  assert.equal(spec.template.spec.containers[0].image, 'b.test/web:1');
});

test('of two Ingresses for one host, the one that had it is the older in another zone', async () => {
  const ingress = yamlOf('Ingress networking.k8s.io/v1', 'web', 'spec: { rules: [{ host: shop.test }] }');
  for (const namespace of ['host-asked', 'host-held']) await fill(namespace, ingress);
  const backup = await backUp({ isOtherZone: true });
  const status = { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } };
  const candidates = backup.candidates
    .filter(({ name }) => / host-(asked|held)/.test(name))
    .map((one) =>
      one.name === 'Ingress host-held/web' ? { ...one, original: { ...one.original, status } } : one,
    );
  await restore({ ...backup, candidates });
  const createdAt = async (namespace: string) =>
    Date.parse(String(valueAt(await other.get(`Ingress ${namespace}/web`), 'metadata.creationTimestamp')));
  assert.ok((await createdAt('host-held')) < (await createdAt('host-asked')));
});
