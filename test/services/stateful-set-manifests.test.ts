/** Services from Kubernetes manifests in a zone with an older image, with a real API server, controllers, agents and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { listServicePods, summarizePod } from '../../activities/cloud/kubernetes/pods.ts';
import { readLiveObject } from '../../activities/compat/stateful-set-manifests/applied-objects.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until, deadlineMs } from '../waiting.ts';
import { control, waitForQuestion } from '../workflows/toy-runtime.ts';
import { ServiceHarness, ZONE } from './harness.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';
import {
  application,
  autoscaler,
  claim,
  deployment,
  mounting,
  object,
  readAsStatefulSets,
} from './manifest-fixtures.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const apis = () => connectKubernetes(lab.zone.access.kubernetes, AbortSignal.timeout(deadlineMs(60)));
const api = () =>
  createKubernetesObjectClient(lab.zone.access.kubernetes, AbortSignal.timeout(deadlineMs(60)), {
    manager: 'kubectl',
  });
const get = (namespace, kind, name, apiVersion = 'v1') =>
  readLiveObject(api(), { apiVersion, kind, name, namespace });
const options = (soakSeconds = 0) => rollOptionsSchema.parse({ soakSeconds });
const servicesOf = (namespace, objects) => readAsStatefulSets(objects, { namespace, texts: lab.bundles });

async function apply(namespace, objects) {
  const services = await servicesOf(namespace, objects);
  const handle = await lab.apply(services, options(), false, Object.keys(services));
  await handle.result();
  return handle;
}
const remove = async (name) => (await lab.apply({}, options(), true, [name])).result();

/** Starts a roll that soaks until it is ended. Each test's service is named like its namespace. */
async function startRoll(name, objects) {
  const { [name]: spec } = await servicesOf(name, objects);
  return lab.change({ service: name, spec, options: options(300) }, { onFailure: 'ask' });
}

async function abort(handle) {
  await control({ handle }, 'abort', {});
  await assert.rejects(handle.result(), ({ cause }) => /Aborted/.test(cause.message));
}

const podsIn = async (namespace) =>
  (await apis().core.listNamespacedPod({ namespace })).items.filter(
    ({ metadata }) => !metadata.deletionTimestamp,
  );
const namesOf = (items) => items.map(({ metadata }) => metadata.name);
const configMapsIn = async (namespace) =>
  namesOf((await apis().core.listNamespacedConfigMap({ namespace })).items);

/** The pods that the Service would send requests to. Loopback addresses get no EndpointSlice. */
async function endpointsOf(name) {
  const { spec } = await get(name, 'Service', name);
  return (await podsIn(name)).filter(
    ({ metadata, status }) =>
      Object.entries(spec.selector).every(([key, value]) => metadata.labels[key] === value) &&
      status.conditions?.some((one) => one.type === 'Ready' && one.status === 'True'),
  );
}

async function configurationOf({ metadata: { namespace }, spec }) {
  const [{ configMapRef }, { secretRef }] = spec.containers[0].envFrom;
  const [map, secret] = [
    await get(namespace, 'ConfigMap', configMapRef.name),
    await get(namespace, 'Secret', secretRef.name),
  ];
  return `${map.data.colour} ${atob(secret.data.password)}`;
}
const served = async (name) => [
  ...new Set(await Promise.all((await endpointsOf(name)).map(configurationOf))),
];

suite('services from manifests', { concurrency: 4 }, () => {
  test('a changed configuration rolls the service, and a rollback brings the old one back', async () => {
    await apply('config', application('config'));
    const { spec } = lab.recorded['config'];
    const handle = await apply(
      'config',
      application('config', { colour: 'green', password: 'second-password' }),
    );
    assert.deepEqual(await served('config'), ['green second-password']);
    assert.equal((await configMapsIn('config')).length, 2, 'the original and one copy');
    const payloads = [];
    const collect = (value) =>
      value instanceof Uint8Array
        ? payloads.push(Buffer.from(value).toString())
        : value instanceof Object && Object.values(value).forEach(collect);
    collect(await handle.fetchHistory());
    assert.match(payloads.join(), /secretRef/);
    for (const secret of ['first-password', 'second-password'])
      assert.ok(!payloads.join().includes(secret) && !payloads.join().includes(btoa(secret)));

    await (await lab.change({ service: 'config', spec, options: options() })).result();
    assert.deepEqual(await served('config'), ['blue first-password']);
    assert.equal((await get('config', 'ConfigMap', 'config')).data.colour, 'blue');
  });

  test('a bad release leaves the Service before the user answers, and its objects are undone', async () => {
    await apply('bad', application('bad'));
    await api().apply(object('ConfigMap', 'by-hand', { data: { a: 'b' } }), 'bad');
    const maps = await configMapsIn('bad');
    const more = ['added', 'by-hand'].map((name) => object('ConfigMap', name, { data: { a: 'b' } }));
    const handle = await startRoll('bad', [
      ...application('bad', { tag: 'late-crash', colour: 'red' }),
      ...more,
    ]);
    const { id } = await waitForQuestion({ handle });
    await sleep(2_000);
    assert.deepEqual(await served('bad'), ['blue first-password']);
    await control({ handle }, 'decide', { question: id, choice: 'retry' });
    await until('the retry', 60, async () => (await served('bad')).includes('red first-password'));
    await control({ handle }, 'abort', {});
    await assert.rejects(handle.result());
    assert.deepEqual(await configMapsIn('bad'), maps);
    assert.equal((await get('bad', 'ConfigMap', 'bad')).data.colour, 'blue');
    assert.deepEqual(namesOf(await podsIn('bad')), ['bad-g1-1', 'bad-g1-2']);
  });

  test('a Service whose selector changes has endpoints throughout a roll and its abort', async () => {
    await apply('selector', application('selector', { labels: { version: 'one' } }));
    await until('the endpoints', 30, async () => (await endpointsOf('selector')).length === 2);
    const [seen, done] = [new Set(), new AbortController()];
    const look = async () => namesOf(await endpointsOf('selector')).join();
    const watching = (async () => {
      // A look reads the Service and the pods at different times.
      for (; !done.signal.aborted; await sleep(100)) seen.add((await look()) || (await look()));
    })();
    try {
      const handle = await startRoll('selector', application('selector', { labels: { version: 'two' } }));
      await untilSoaking(handle);
      assert.equal(await look(), 'selector-g2-3,selector-g2-4');
      await abort(handle);
    } finally {
      done.abort();
      await watching;
    }
    assert.equal(await look(), 'selector-g1-1,selector-g1-2');
    assert.ok(!seen.has(''));
  });

  test('an autoscaler scales each version, and a roll keeps the instances that it added', async () => {
    const objects = (tag, least) => [deployment('scaled', { tag }), autoscaler('scaled', least)];
    const target = async () =>
      (await get('scaled', 'HorizontalPodAutoscaler', 'scaled', 'autoscaling/v2')).spec.scaleTargetRef.name;
    await apply('scaled', objects('1', 1));
    await apply('scaled', objects('1', 3));
    await until('the autoscaler', 60, async () => (await podsIn('scaled')).length === 3);
    const handle = await startRoll('scaled', objects('2', 1));
    await untilSoaking(handle);
    assert.equal(await get('scaled', 'StatefulSet', await target(), 'apps/v1'), undefined);
    await abort(handle);
    assert.equal(await target(), 'scaled-g1');
    await apply('scaled', objects('2', 1));
    assert.deepEqual(namesOf(await podsIn('scaled')), ['scaled-g2-4', 'scaled-g2-5', 'scaled-g2-6']);
    assert.equal(await target(), 'scaled-g2');
    await remove('scaled');
    assert.deepEqual(await podsIn('scaled'), []);
  });

  test('the API server refuses a bad object before any service starts', async () => {
    const refused = async (objects, pattern) => {
      await assert.rejects(apply('refused', [deployment('a-valid'), ...objects]), ({ cause }) => {
        assert.match(cause.message, pattern);
        return !cause.message.includes('hunter2');
      });
    };
    await refused([deployment('typo', { container: { livenesProbe: {} } })], /unknown field.*livenesProbe/);
    await refused(
      [object('Secret', 'tls', { type: 'kubernetes.io/tls', stringData: { hunter: 'hunter2' } })],
      /Secret "tls".*422/,
    );
    await refused([object('Widget', 'one', {}, 'example.test/v1')], /does not serve this kind/);
    await refused([deployment('lost', { pod: { serviceAccountName: 'absent' } })], /ServiceAccount "absent"/);
    assert.equal(await get('', 'Namespace', 'refused'), undefined);
    await api().apply(object('Namespace', 'refused'), '');
    await api().apply(claim('disk', 'ReadWriteOnce'), 'refused');
    await refused([deployment('disk', { pod: mounting('disk') })], /cannot share a ReadWriteOnce/);
    await refused([object('ConfigMap', 'typo', { dta: {} })], /ConfigMap "typo".*dta/);
    assert.deepEqual(await podsIn('refused'), []);
  });

  test('a plan has the API server validate its pod templates', async () => {
    const services = await servicesOf('planned', [
      deployment('good', { pod: { priorityClassName: 'later' } }),
      deployment('port', { container: { ports: [{ containerPort: 99_999 }] } }),
      deployment('typo', { pod: { nodeSelecter: {} } }),
    ]);
    const args = [{ zone: ZONE, deployments: Object.values(services).map(({ from }) => from) }];
    const [good, port, typo] = await lab.client.workflow.execute('LookAtPodTemplates', {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: 'look',
      args,
    });
    assert.deepEqual(good, { exists: false });
    assert.match(port.refusal, /99999/);
    assert.match(typo.refusal, /nodeSelecter/);
  });

  test('the last service deletes shared objects, but never data; pods need no port; a changed Job is replaced', async () => {
    const job = (image) =>
      object(
        'Job',
        'migrate',
        { spec: { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'job', image }] } } } },
        'batch/v1',
      );
    const objects = [
      deployment('one'),
      deployment('two', { container: { ports: [] } }),
      object('ConfigMap', 'both', { data: { a: 'b' } }),
      claim('data', 'ReadWriteMany'),
    ];
    await apply('shared', [...objects, job('job:1')]);
    const servicePods = async () =>
      namesOf(await podsIn('shared')).filter((name) => !name.startsWith('migrate-'));
    const pods = await servicePods();
    await apply('shared', [...objects, job('job:2')]);
    assert.equal(
      (await get('shared', 'Job', 'migrate', 'batch/v1')).spec.template.spec.containers[0].image,
      'job:2',
    );
    assert.deepEqual(await servicePods(), pods);
    await remove('one');
    assert.deepEqual(await configMapsIn('shared'), ['both']);
    await remove('two');
    assert.deepEqual(await configMapsIn('shared'), []);
    assert.equal(
      await get('shared', 'RoleBinding', 'zonewright:border', 'rbac.authorization.k8s.io/v1'),
      undefined,
    );
    assert.equal(
      (await get('shared', 'PersistentVolumeClaim', 'data')).metadata.deletionTimestamp,
      undefined,
    );
  });

  test('a copy of the pods in another namespace does not join the service', async () => {
    await apply('original', [deployment('original')]);
    const { spec } = await get('original', 'StatefulSet', 'original-g1', 'apps/v1');
    await api().apply(object('Namespace', 'copy'), '');
    await api().apply(
      object(
        'StatefulSet',
        'original-g1',
        { spec: { ...spec, replicas: 1, ordinals: { start: 9 } } },
        'apps/v1',
      ),
      'copy',
    );
    await until('the copy', 30, async () => (await podsIn('copy'))[0]?.status.podIP !== undefined);
    await sleep(2_000);
    assert.deepEqual(
      [...(await readServiceRouting(lab.zone.access.discovery, 'original')).hosts.keys()],
      [1, 2],
    );
    const drained = (await listServicePods(apis()))
      .map(summarizePod)
      .filter(({ service }) => service === 'original');
    assert.deepEqual(
      drained.map(({ pod }) => pod),
      ['original/original-g1-1', 'original/original-g1-2'],
    );
  });

  test('a service changes from containers to manifests and back, without a failed request', async (t) => {
    const web = new HollowService(lab, 'moved');
    await web.deploy('1');
    const { spec: first } = lab.recorded['moved'];
    const load = web.load(10);
    t.after(() => load.stop());
    const limits = { strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } };
    const { moved } = await servicesOf('default', application('moved', { tag: '2', spec: limits }));
    const budget = () => get('default', 'PodDisruptionBudget', 'moved', 'policy/v1');
    await (
      await lab.change({
        service: 'moved',
        spec: { ...moved, public_endpoints: first.public_endpoints },
        options: options(),
      })
    ).result();
    assert.deepEqual([await web.answers(4), await budget()], [{ 2: 4 }, undefined]);
    await (await lab.change({ service: 'moved', spec: first, options: options() })).result();
    assert.deepEqual([await web.answers(4), await get('default', 'Secret', 'moved')], [{ 1: 4 }, undefined]);
    assert.ok(await budget());
    assert.equal((await load.stop()).failed, 0);
  });

  test(
    'without any surge, the only pod stops before its successor starts',
    { timeout: deadlineMs(90) },
    async () => {
      const spec = { replicas: 1, strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } };
      await apply('single', [deployment('single', { spec })]);
      await apply('single', [deployment('single', { spec, tag: '2' })]);
      assert.deepEqual(namesOf(await podsIn('single')), ['single-g2-2']);
    },
  );
});
