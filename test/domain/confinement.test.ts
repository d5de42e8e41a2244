/** Each setting that a confined rule allows or refuses, according to docs/services/pipelines.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { claimsOf, reachOfObjects } from '../../domain/approvals/confined-objects.ts';
import { inspectComparison, inspectRelease, widestReach } from '../../domain/approvals/confined-release.ts';

const object = (apiVersion, kind, more = {}) => ({ apiVersion, kind, metadata: { name: 'x' }, ...more });
const template = (pod, container) => ({
  spec: { containers: [{ name: 'job', image: 'job:1', ...container }], ...pod },
});
const job = (pod, container) => object('batch/v1', 'Job', { spec: { template: template(pod, container) } });
const secured = (securityContext) => job({}, { securityContext });
const service = (spec) => object('v1', 'Service', { spec });

function reach(before, after, { namespace = 'shop', rules = {} } = {}) {
  const bundle = (objects) => objects.map((content) => ({ content, namespace }));
  return widestReach(
    reachOfObjects(bundle(before), bundle(after), { namespaces: ['shop'], sharedNamespaces: [], rules }),
  );
}

test('a release may add and remove the kinds that grant nothing', () => {
  const kinds = {
    v1: ['ConfigMap', 'Secret', 'Service'],
    'apps/v1': ['Deployment', 'StatefulSet'],
    'batch/v1': ['Job', 'CronJob'],
    'autoscaling/v1': ['HorizontalPodAutoscaler'],
    'autoscaling/v2': ['HorizontalPodAutoscaler'],
    'policy/v1': ['PodDisruptionBudget'],
  };
  for (const [apiVersion, names] of Object.entries(kinds))
    for (const kind of names) {
      const own = [{ ...job(), metadata: { name: 'own' } }];
      const spec = kind.endsWith('Autoscaler') ? { scaleTargetRef: { kind: 'Job', name: 'own' } } : undefined;
      const objects = [...own, object(apiVersion, kind, { spec })];
      assert.deepEqual(reach(own, objects), { beyondImages: `writes ${kind} "x"`, beyondService: undefined });
      assert.deepEqual(reach(objects, own), {
        beyondImages: `removes ${kind} "x"`,
        beyondService: undefined,
      });
    }
});

for (const [setting, one] of Object.entries({
  appArmorProfile: secured({ appArmorProfile: { type: 'Localhost', localhostProfile: 'x' } }),
  ephemeralContainers: job({ ephemeralContainers: [{ name: 'debug' }] }),
  externalIPs: service({ externalIPs: ['192.0.2.1'] }),
  externalName: service({ externalName: 'bank.example.com' }),
  host: job({}, { livenessProbe: { httpGet: { host: '192.0.2.1', port: 80 } } }),
  hostIPC: job({ hostIPC: true }),
  hostNetwork: job({ hostNetwork: true }),
  hostPID: job({ hostPID: true }),
  hostPort: job({}, { ports: [{ containerPort: 80, hostPort: 80 }] }),
  nodeName: job({ nodeName: 'director-0' }),
  priorityClassName: job({ priorityClassName: 'system-node-critical' }),
  privileged: secured({ privileged: true }),
  procMount: secured({ procMount: 'Unmasked' }),
  resourceClaims: job({ resourceClaims: [{ name: 'gpu' }] }),
  runtimeClassName: job({ runtimeClassName: 'other' }),
  seLinuxOptions: secured({ seLinuxOptions: { type: 'spc_t' } }),
  serviceAccount: job({ serviceAccount: 'operator' }),
  serviceAccountName: job({ serviceAccountName: 'operator' }),
  sysctls: job({ securityContext: { sysctls: [{ name: 'kernel.msgmax', value: '1' }] } }),
  tolerations: job({ tolerations: [{ operator: 'Exists' }] }),
  volumeClaimTemplates: object('apps/v1', 'StatefulSet', { spec: { volumeClaimTemplates: [{}] } }),
  'type: "LoadBalancer"': service({ type: 'LoadBalancer' }),
  'type: "Localhost"': secured({ seccompProfile: { type: 'Localhost' } }),
}))
  test(`a release cannot add ${setting}`, () =>
    assert.match(reach([], [one]).beyondService, new RegExp(`with [\\w.]*\\b${setting}([:. ]|$)`)));

test('a release cannot add a label or annotation of zonewright, AWS or AppArmor', () => {
  for (const field of ['labels', 'annotations']) {
    const refusal = (key) =>
      reach([], [object('v1', 'Secret', { metadata: { name: 'x', [field]: { [key]: 'x' } } })]).beyondService;
    for (const key of [
      'zonewright.dev/service',
      'eks.amazonaws.com/role-arn',
      'container.apparmor.security.beta.kubernetes.io/job',
    ])
      assert.ok(refusal(key), key);
    for (const key of ['app.kubernetes.io/name', 'host', 'zonewright.dev/versioned-copy'])
      assert.ok(!refusal(key), key);
  }
});

test('ordinary volumes and settings that restrict a pod are no privileges', () => {
  const volumes = [
    'configMap',
    'downwardAPI',
    'emptyDir',
    'image',
    'persistentVolumeClaim',
    'projected',
    'secret',
  ].map((name) => ({ name, [name]: name.endsWith('Claim') ? { claimName: 'x' } : {} }));
  for (const one of [
    job({ volumes }),
    secured({ privileged: false, capabilities: { drop: ['ALL'] } }),
    service({ type: 'ClusterIP' }),
  ])
    assert.equal(reach([], [one]).beyondService, undefined);
});

test("a pod's hardening can grow, and a new workload or container must have it too", () => {
  const hardening = {
    runAsNonRoot: true,
    runAsUser: 1000,
    capabilities: { drop: ['ALL'] },
    seccompProfile: { type: 'RuntimeDefault' },
  };
  const hardened = secured(hardening);
  const renamed = (one) => ({ ...one, metadata: { name: 'other' } });
  assert.equal(reach([job()], [hardened]).beyondService, undefined);
  assert.equal(
    reach([hardened], [renamed(secured({ ...hardening, runAsUser: 2000 }))]).beyondService,
    undefined,
  );
  for (const key of Object.keys(hardening)) {
    const securityContext = { ...hardening, [key]: undefined };
    for (const weaker of [
      secured(securityContext),
      renamed(secured(securityContext)),
      job({}, { name: 'other', securityContext }),
    ])
      assert.match(reach([hardened], [weaker]).beyondService, new RegExp(`without securityContext.${key}`));
  }
  for (const one of [job(), renamed(job())])
    assert.match(
      reach([job({ serviceAccountName: 'shop' })], [one]).beyondService,
      /without spec.serviceAccountName/,
    );
});

test('an object cannot borrow what another object was granted', () => {
  for (const [granted, ...plain] of [
    [service({ type: 'LoadBalancer' })],
    [job({ serviceAccountName: 'operator' }), job()],
  ]) {
    const other = { ...granted, metadata: { name: 'other' } };
    assert.match(reach([other, ...plain], [other, granted]).beyondService, /"x" with spec/);
  }
});

test('a disruption budget must let a node be drained', () => {
  const web = object('apps/v1', 'Deployment', { spec: { replicas: 2, template: template() } });
  const refusal = (spec) =>
    reach([web], [web, object('policy/v1', 'PodDisruptionBudget', { spec })]).beyondService;
  for (const spec of [
    { maxUnavailable: 0 },
    { maxUnavailable: '0%' },
    { minAvailable: 2 },
    { minAvailable: '51%' },
  ])
    assert.match(refusal(spec), /no disruption/);
  for (const spec of [{ maxUnavailable: '1%' }, { minAvailable: 1 }, { minAvailable: '50%' }])
    assert.equal(refusal(spec), undefined);
});

test("a refusal does not quote a Secret's data", () => {
  assert.equal(
    reach([], [object('v1', 'Secret', { stringdata: { password: 'secret' } })]).beyondService,
    'writes Secret "x" with stringdata',
  );
});

test('a host path that was granted for reading cannot be mounted for writing', () => {
  const mounting = (readOnly) =>
    job(
      { volumes: [{ name: 'host', hostPath: { path: '/srv' } }] },
      { volumeMounts: [{ name: 'host', mountPath: '/srv', readOnly }] },
    );
  assert.match(reach([mounting(true)], [mounting(false)]).beyondService, /a writable mount of \/srv/);
});

test("a workload does not inherit the privileges of an administrator's DaemonSet", () => {
  const tolerant = job({ tolerations: [{ operator: 'Exists' }] });
  const daemons = { ...tolerant, apiVersion: 'apps/v1', kind: 'DaemonSet' };
  assert.match(reach([daemons], [daemons, tolerant]).beyondService, /with spec.tolerations/);
});

test('only the image of a container or an init container counts as an image', () => {
  const initialized = (image) => job({ initContainers: [{ name: 'init', image }] });
  assert.equal(reach([initialized('a')], [initialized('b')]).beyondImages, undefined);
  const settings = (image) => object('v1', 'ConfigMap', { data: { image } });
  assert.ok(reach([settings('a')], [settings('b')]).beyondImages);
});

test("a changed pod template must be readable and follow the zone's rules", () => {
  const spec = { template: {} };
  for (const one of [
    object('batch/v1', 'Job', { spec }),
    object('batch/v1', 'CronJob', { spec: { jobTemplate: { spec } } }),
  ])
    assert.match(reach([], [one]).beyondService, /cannot be checked/);
  assert.match(
    reach([job({ hostPID: true })], [job({ hostPID: true }, { image: 'job:2' })]).beyondService,
    /but the zone expects/,
  );
  assert.match(reach([], [job()], { namespace: 'bank' }).beyondService, /in namespace "bank"/);
});

const zoneWith = (specs) => ({
  recorded: Object.fromEntries(Object.entries(specs).map(([name, spec]) => [name, { spec }])),
});
const plain = (more, container) => ({ containers: [{ name: 'web', image: 'web:1', ...container }], ...more });
const deployed = (from) =>
  plain({
    from: {
      application: 'shop',
      name: 'web',
      namespace: 'shop',
      bundle: 'old',
      objects: [],
      template: template(),
      ...from,
    },
  });
const release = (before, after, { others, ...request } = {}) =>
  inspectRelease(zoneWith({ ...(before && { web: before }), ...others }), {
    specs: [['web', after]],
    applications: [before?.from?.application ?? []].flat(),
    ...request,
  });
const servicesOf = ({ services }) => services.map((one) => one.service).join();

test('a release may change the keys that affect only its service', () => {
  const keys = ['num_instances', 'one_per_node', 'min_available', 'health', 'drain_seconds'].map((key) =>
    plain({ [key]: 1 }),
  );
  const containerKeys = ['args', 'environment', 'resources'].map((key) => plain({}, { [key]: 1 }));
  for (const spec of [...keys, ...containerKeys]) {
    const { beyondImages, beyondService } = release(plain(), spec);
    assert.ok(beyondImages && !beyondService, JSON.stringify(spec));
  }
  assert.equal(release(deployed(), deployed({ replicas: 2 })).beyondService, undefined);
});

test('other versions of the same secrets, and the move of manifests to a services file, count as images only', () => {
  const using = (version) => plain({ secrets: [{ name: 'password', version }] });
  for (const { beyondImages, beyondService } of [
    release(using(1), using(2)),
    release(deployed({ isSuperseded: true }), deployed({ bundle: 'new', isInServicesFile: true })),
    release(deployed({ overridesReplicas: true }), deployed({})),
    release(
      ...['a', 'b'].map((digest) =>
        deployed({ objects: [{ apiVersion: 'v1', kind: 'Secret', namespace: 'shop', name: 'key', digest }] }),
      ),
    ),
  ])
    assert.deepEqual([beyondImages, beyondService], [undefined, undefined]);
});

test('a release cannot create or remove a service, or lock another application', () => {
  assert.equal(release(undefined, plain()).beyondService, 'creates service "web"');
  assert.equal(release(plain(), undefined).beyondService, 'removes service "web"');
  assert.match(release(plain(), plain(), { applications: ['bank'] }).beyondService, /does not lock exactly/);
});

test('the manifests of a service of 0.4.0 must stay as they are', () => {
  for (const older of [{ application: undefined }, { isTemplateOnly: true }])
    for (const change of [{ bundle: 'new' }, { replicas: 2 }])
      assert.ok(release(deployed(older), deployed({ ...older, ...change })).beyondService);
});

test("a service's summary of its manifests cannot gain a privilege or change the bundle to compare with", () => {
  assert.match(
    release(deployed(), deployed({ template: template({ hostPID: true }) })).beyondService,
    /with spec.hostPID/,
  );
  const superseded = deployed({ isSuperseded: true });
  assert.match(release(deployed(), superseded).beyondService, /as superseded/);
  assert.equal(release(superseded, superseded).beyondService, undefined);
});

test('a service cannot claim an object that its removal would take from others', () => {
  const mayClaim = (apiVersion, kind, { keep, namespace = 'shop' } = {}) =>
    !release(
      deployed({ namespace }),
      deployed({ namespace, objects: [{ apiVersion, kind, name: 'x', namespace, keep }] }),
    ).beyondService;
  assert.ok(
    mayClaim('v1', 'Secret') &&
      mayClaim('v1', 'ServiceAccount') &&
      mayClaim('v1', 'PersistentVolumeClaim', { keep: true }),
  );
  assert.ok(!mayClaim('v1', 'PersistentVolumeClaim'));
  assert.ok(!mayClaim('iam.example.com/v1', 'ServiceAccount'));
  assert.ok(!mayClaim('v1', 'Secret', { namespace: 'default' }));
});

const others = {
  api: deployed({ name: 'api' }),
  bank: deployed({ application: 'bank', namespace: 'bank' }),
  hello: plain(),
};

test('a release that applies a bundle touches all services of its application, and no others', () => {
  assert.equal(servicesOf(release(deployed(), deployed(), { others })), 'web');
  const again = release(deployed(), deployed(), { others, isApply: true });
  assert.deepEqual([servicesOf(again), again.bundles], ['web,api', [{ bundle: 'old' }]]);
  const changed = release(deployed(), deployed({ bundle: 'new' }), { others });
  assert.deepEqual([servicesOf(changed), changed.bundles[0].replaces.sharedNamespaces], ['web,api', []]);
  const older = deployed({ application: undefined });
  assert.equal(servicesOf(release(older, older, { others, isApply: true })), 'web');
});

test('new manifests are compared with the latest committed manifests', () => {
  const wanted = deployed({ bundle: 'new' });
  assert.equal(
    release(deployed({ bundle: 'oldest', isSuperseded: true }), wanted, { others }).bundles[0].replaces
      .bundle,
    'old',
  );
  const kept = { recorded: { web: { spec: wanted, committed: { spec: deployed() } } } };
  assert.equal(
    inspectRelease(kept, { specs: [['web', wanted]], applications: ['shop'] }).bundles[0].replaces.bundle,
    'old',
  );
});

const WEB = { service: 'web', name: 'web', namespace: 'shop' };
const comparison = (change) =>
  inspectComparison(zoneWith({ web: deployed(), ...others }), {
    application: 'shop',
    bundle: 'old',
    scope: 'deployments',
    deployments: [WEB],
    removed: [],
    formerObjects: [],
    ...change,
  });

test("a plan can show only the application's own Deployments", () => {
  assert.equal(comparison({}).beyondService, undefined);
  for (const change of [
    { application: 'bank' },
    { deployments: [{ ...WEB, name: 'x' }] },
    { deployments: [{ ...WEB, namespace: 'bank' }] },
  ])
    assert.match(comparison(change).beyondService, /adds Deployment/);
  for (const change of [{ removed: [{}] }, { formerObjects: [{}] }])
    assert.match(comparison(change).beyondService, /removes or converts/);
});

test('a plan concerns the whole application, unless its Deployments keep their manifests', () => {
  const extent = (change) => [servicesOf(comparison(change)), comparison(change).bundles.length];
  assert.deepEqual(extent({}), ['web', 0]);
  for (const change of [{ scope: 'all' }, { bundle: 'new' }, { deployments: [] }])
    assert.deepEqual(extent(change), ['web,api', 1]);
  assert.deepEqual(extent({ bundle: undefined }), ['web,api', 0]);
  assert.deepEqual(extent({ deployments: [WEB, { service: 'hello' }] }), ['web,hello,api', 1]);
});

const named = (name, one) => ({ ...one, metadata: { name } });
const labelled = (name, labels, spec = {}) =>
  named(
    name,
    object('apps/v1', 'Deployment', { spec: { template: { ...template(), metadata: { labels } }, ...spec } }),
  );
const annotated = (one, key, value = 'x') => ({
  ...one,
  metadata: { name: 'x', annotations: { [key]: value } },
});
const allows = (before, after) => reach(before, after).beyondService === undefined;
const bundled = (content, more = {}) => ({ content, namespace: 'shop', role: 'object', ...more });

test('descriptive annotations of Kubernetes are free, and those that controllers act on are not', () => {
  const free = [
    'cluster-autoscaler.kubernetes.io/safe-to-evict',
    'config.kubernetes.io/origin',
    'deployment.kubernetes.io/revision',
    'kubectl.kubernetes.io/default-container',
    'kubernetes.io/change-cause',
    'kubernetes.io/description',
    'kubernetes.io/name',
    'service.kubernetes.io/topology-mode',
  ];
  const keys = [...free, 'kueue.x-k8s.io/queue-name', 'elbv2.k8s.aws/pod-readiness-gate-inject'];
  assert.deepEqual(
    keys.filter((key) => allows([], [annotated(service({}), key)])),
    free,
  );
});

test("a release may spell out Kubernetes' defaults, and give up access", () => {
  for (const one of [
    job({ hostNetwork: false, serviceAccountName: 'default', serviceAccount: '' }),
    job({ schedulerName: 'default-scheduler', nodeName: null }),
    job({ automountServiceAccountToken: false, hostUsers: false }),
    secured({ allowPrivilegeEscalation: false }),
    service({ clusterIP: '' }),
    service({ clusterIP: 'None' }),
  ])
    assert.equal(reach([], [one]).beyondService, undefined);
});

test('a value of the wrong type is protected', () => {
  assert.ok(!allows([], [service({ ports: [80] })]));
});

test('a Service that is reachable from outside keeps its ports, but other fields can change', () => {
  for (const exposure of [{ type: 'NodePort' }, { externalIPs: ['192.0.2.1'] }]) {
    const at = (port) => [service({ ...exposure, ports: [{ port: 80, ...port }] })];
    assert.deepEqual(
      [{ protocol: 'TCP' }, { protocol: 'UDP' }, { port: 22 }].map((port) => allows(at(), at(port))),
      [true, false, false],
    );
  }
});

test("a new workload needs its model's confinement, but not its toleration", () => {
  const mayOmit = (...models) => allows(models, [...models, named('new', job())]);
  const profile = { type: 'Localhost', localhostProfile: 'strict' };
  const sandboxed = job({ runtimeClassName: 'gvisor' });
  for (const model of [
    sandboxed,
    secured({ appArmorProfile: profile }),
    secured({ seccompProfile: profile }),
    secured({ seLinuxOptions: { level: 's0:c1' } }),
  ])
    assert.ok(!mayOmit(model), JSON.stringify(model));
  assert.ok(mayOmit(job({ tolerations: [{ operator: 'Exists' }] })));
  assert.ok(mayOmit(secured({ privileged: true })));
  assert.ok(mayOmit(sandboxed, named('plain', job())), 'one model is enough');
});

test("a chart's version labels and its pods' checksums count as images, and only in their places", () => {
  const isImageOnly = (of) => reach([of('1')], [of('2')]).beyondImages === undefined;
  const inPod = (key) => (value) =>
    object('batch/v1', 'Job', {
      spec: { template: { ...template(), metadata: { annotations: { [key]: value } } } },
    });
  for (const key of ['app.kubernetes.io/version', 'helm.sh/chart', 'chart']) {
    assert.ok(isImageOnly((value) => labelled('web', { [key]: value })));
    assert.ok(!isImageOnly(inPod(key)));
  }
  assert.ok(isImageOnly(inPod('checksum/config')));
  assert.ok(!isImageOnly((value) => annotated(job(), 'checksum/config', value)));
});

test('a workload cannot drop its pod template', () => {
  assert.ok(!allows([job()], [object('batch/v1', 'Job', { spec: {} })]));
});

const autoscaler = (kind, name, minReplicas = 3) =>
  object('autoscaling/v2', 'HorizontalPodAutoscaler', {
    spec: { scaleTargetRef: { kind, name }, minReplicas },
  });
const budget = (app, spec) =>
  object('policy/v1', 'PodDisruptionBudget', { spec: { selector: { matchLabels: { app } }, ...spec } });
const workloads = ['web', 'api'].map((app) => labelled(app, { app }));
const mayAdd = (...objects) => allows(workloads, [...workloads, ...objects]);

test("an autoscaler or a budget must be for one of the application's workloads", () => {
  assert.ok(mayAdd(autoscaler('Deployment', 'web')));
  assert.ok(!mayAdd(autoscaler('Deployment', 'bank')));
  assert.ok(!mayAdd(autoscaler('StatefulSet', 'web')));
  assert.ok(!mayAdd(budget('bank', { maxUnavailable: 1 })));
});

test("a budget is judged by its autoscaler's minimum, and only if its spec changes", () => {
  const strict = budget('web', { minAvailable: 2 });
  assert.deepEqual([mayAdd(strict), mayAdd(strict, autoscaler('Deployment', 'web'))], [false, true]);
  assert.ok(allows([...workloads, strict], [...workloads, annotated(strict, 'team')]));
  assert.ok(!allows([...workloads, budget('web', { maxUnavailable: 1 })], [...workloads, strict]));
});

test('the cluster is asked about each new object, except a versioned copy', () => {
  const claimed = (kind, name, role) => claimsOf([], [bundled(named(name, object('v1', kind)), { role })]);
  assert.equal(claimed('Secret', 'key-0123456789', 'copy'), undefined);
  for (const [kind, name, role] of [
    ['Secret', 'key-0123456789', 'object'],
    ['Secret', 'key', 'copy'],
    ['Service', 'key-0123456789', 'copy'],
  ])
    assert.deepEqual(claimed(kind, name, role), {
      objects: [{ apiVersion: 'v1', kind, name, namespace: 'shop' }],
      pods: [],
    });
});

test('the cluster is asked about pod labels that neither the predecessor nor a model in the namespace has', () => {
  const committed = [
    ...workloads.map((one) => bundled(one)),
    bundled(labelled('db', { app: 'db' }), { namespace: 'bank' }),
  ];
  const modelsOf = (name, labels) =>
    claimsOf(committed, [bundled(labelled(name, labels))])?.pods.flatMap(({ models }) =>
      models.map(({ app }) => app),
    );
  assert.equal(modelsOf('web', { app: 'web', chart: 'shop-2' }), undefined);
  assert.deepEqual(modelsOf('web', { app: 'api' }), ['web']);
  assert.deepEqual(modelsOf('new', { app: 'api' }), []);
  assert.deepEqual(modelsOf('new', { app: 'db' }), ['web', 'api']);
});

const chartRecord = (revision, values) => ({
  ...named('zonewright-chart-shop', object('v1', 'Secret')),
  type: 'zonewright.dev/chart-release',
  data: { revision: btoa(revision), ...(values && { values: btoa(JSON.stringify(values)) }) },
});

test("a chart's next revision counts as images only, unless it keeps values for a later release", () => {
  const changeTo = (record) => reach([chartRecord('1', { replicas: 2 })], [record]).beyondImages;
  for (const values of [undefined, {}]) assert.equal(changeTo(chartRecord('2', values)), undefined);
  for (const record of [
    chartRecord('2', { replicas: 3 }),
    // The API server merges stringData into data.
    { ...chartRecord('2'), stringData: { values: '{"replicas":3}' } },
  ])
    assert.equal(changeTo(record), 'writes Secret "zonewright-chart-shop"');
});

test("a Secret counts as a chart's revision only if it has been nothing else", () => {
  const record = chartRecord('1');
  const next = chartRecord('2');
  const plainSecret = { ...record, type: 'Opaque' };
  for (const [before, after] of [
    [[], next],
    [[plainSecret], next],
    [[record], plainSecret],
    // A hook can have the name of another object.
    [[record, plainSecret], next],
  ])
    assert.equal(reach(before, [after]).beyondImages, 'writes Secret "zonewright-chart-shop"');
});
