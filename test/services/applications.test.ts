/** Applications as real Deployments, with a real API server, controllers, agents and HAProxy. kubectl reads the results. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withContainerImages } from '../../planning/services/read-services.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { control, waitForQuestion } from '../workflows/toy-runtime.ts';
import { abort, published, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';
import {
  annotated,
  application,
  autoscaler,
  claim,
  deployment,
  hook,
  job,
  mounting,
  object,
  service,
} from './manifest-fixtures.ts';
import { runStoredServices } from './stateful-set-services.ts';
import { mapImagesOfServices } from '../../domain/recovery/service-images.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const limits = (maxSurge, maxUnavailable = 0) => ({
  strategy: { rollingUpdate: { maxSurge, maxUnavailable } },
});
const FULL = limits('100%');
const soaking = { options: { soakSeconds: 300 } };
const uidsOf = (objects) => objects.map(({ metadata }) => metadata.uid).toSorted();
const database = (version) => ({
  ...deployment('db', { tag: version }),
  kind: 'StatefulSet',
  spec: { ...deployment('db', { tag: version }).spec, replicas: 1, serviceName: 'db' },
});
const imageOf = (workload) => workload.spec.template.spec.containers[0].image;

async function withoutFailedRequest(app, name, body) {
  const load = app.load(name);
  await body().catch(async (error) => (await load.stop(), Promise.reject(error)));
  const { sent, failed } = await load.stop();
  assert.deepEqual([sent > 0, failed], [true, 0]);
}

suite('the rollout of a Deployment', { concurrency: 4 }, () => {
  test('a trial runs beside the untouched Deployment, which then adopts its pods', async () => {
    const app = new TestApplication(lab, 'trial');
    const version = (tag) => application('trial', { tag, spec: FULL });
    const more = published('trial');
    await app.apply(version('1'), { more });
    await withoutFailedRequest(app, 'trial', async () => {
      const { spec } = await app.get('deployment', 'trial');
      const handle = await app.start(version('2'), { more, options: { soakSeconds: 8 } });
      await untilSoaking(handle);
      assert.deepEqual((await app.get('deployment', 'trial')).spec, spec);
      await until(
        'the old pods to leave the Service',
        30,
        async () => (await app.serving()).join() === '2,2',
      );
      const tried = (await app.list('pods')).filter((pod) => pod.spec.containers[0].image === 'web:2');
      assert.deepEqual((await handle.result()).rolled, ['2 pods of trial']);
      assert.deepEqual(uidsOf(await app.list('pods')), uidsOf(tried));
      // The same template again has an empty ReplicaSet in the Deployment's history.
      await app.apply(version('1'), { more });
      assert.equal((await app.list('replicasets')).length, 2);
      await app.kubectl('rollout', 'undo', 'deployment/trial');
      await app.kubectl('rollout', 'status', 'deployment/trial', '--timeout=60s');
    });
    assert.deepEqual(await app.serving(), ['2', '2']);
  });

  test('a trial is as large as maxSurge allows, and Kubernetes replaces the rest', async () => {
    const app = new TestApplication(lab, 'surge');
    const version = (tag) => [deployment('surge', { tag, spec: { replicas: 4, ...limits(1) } })];
    const more = published('surge');
    await app.apply(version('1'), { more });
    await withoutFailedRequest(app, 'surge', async () => {
      const planned = await app.plan(version('2'), { more, options: { soakSeconds: 5 } });
      assert.match(
        planned.text,
        /image: "web:1" → "web:2"[^]*a trial of 1 pod runs first.*replaces the other 3/,
      );
      const handle = await app.start([], { planned });
      await untilSoaking(handle);
      assert.deepEqual(await app.serving(), ['1', '1', '1', '1', '2']);
      await handle.result();
    });
    assert.deepEqual(await app.serving(), ['2', '2', '2', '2']);
  });

  test('an installation, a trial and a scale-up start in batches, and a bad first batch is the last', async (t) => {
    const app = new TestApplication(lab, 'batched');
    const sizes = [];
    lab.afterActivity = async (activity, input) => {
      const release = input?.release;
      if (!/^application\.(start|ready)$/.test(activity) || release.application !== 'batched') return;
      const set = await app.get('replicaset', `batched-${release.live.deployments[0].hash}`);
      if (activity === 'application.ready' || release.live.deployments[0].method === 'trial')
        sizes.push(set.spec.replicas);
    };
    t.after(() => (lab.afterActivity = async () => undefined));
    const steps = () => [...new Set(sizes.splice(0))];
    const version = (tag, replicas) => [deployment('batched', { tag, spec: { replicas } })];
    await app.apply(version('1', 3), { options: { batch: 2 } });
    assert.deepEqual(steps(), [2, 3]);
    await app.apply(version('1', 5), { options: { batch: 1 } });
    assert.deepEqual(steps(), [4, 5]);
    const more = { batched: { strategy: { batch: '40%', canary: { instances: 1, pause_seconds: 1 } } } };
    await app.apply(version('2', 5), { more });
    assert.deepEqual(steps(), [1, 3, 5]);
    const planned = await app.plan(version('3', 5), { options: { batch: 3 } });
    assert.match(planned.text, /batches +up to 3, then 5 of 5 pods/);
    await app.apply([], { planned });
    assert.deepEqual(steps(), [3, 5]);
    await app.fails(version('crash-loop', 5), /cannot run/, { options: { batch: 1 } });
    assert.deepEqual([steps(), (await app.serving()).join('')], [[1], '33333']);
  });

  test('a trial whose pods keep crashing is deleted, with the objects that came with it', async () => {
    const app = new TestApplication(lab, 'crashing');
    const version = (tag) => application('crashing', { tag, spec: FULL });
    await app.apply(version('1'));
    const pods = await app.list('pods');
    await app.fails(
      [...version('crash-loop'), object('ServiceAccount', 'added')],
      /cannot run: .*\(everything was undone\)/,
    );
    await until('the trial to go', 30, async () => (await app.list('pods')).length === pods.length);
    assert.deepEqual(uidsOf(await app.list('pods')), uidsOf(pods));
    assert.equal(await app.get('serviceaccount', 'added'), undefined);
  });

  test('if the last of three Deployments is bad, all go back before the user answers', async () => {
    const app = new TestApplication(lab, 'three');
    const version = (tags, colour) =>
      ['one', 'two', 'zed'].flatMap((name, at) => application(name, { tag: tags[at], colour, spec: FULL }));
    await app.apply(version(['1', '1', '1']));
    const pods = await app.list('pods');
    const maps = await app.names('configmaps');
    const bad = [
      ...version(['2', '2', 'late-crash'], 'red'),
      object('ConfigMap', 'added', { data: { a: 'b' } }),
    ];
    const handle = await app.start(bad, { ...soaking, onFailure: 'ask' });
    const { id, text } = await waitForQuestion({ handle });
    assert.match(text, /zed@\d+ did not stay healthy/);
    await until('the old pods alone', 20, async () => (await app.serving()).join('') === '111111');
    await control({ handle }, 'decide', { question: id, choice: 'retry' });
    await until('the retry', 60, async () => (await app.serving()).includes('2'));
    await abort(handle);
    await until('the trials to go', 30, async () => (await app.list('pods')).length === 6);
    assert.deepEqual([uidsOf(await app.list('pods')), await app.names('configmaps')], [uidsOf(pods), maps]);
    assert.equal((await app.get('configmap', 'one')).data.colour, 'blue');
    assert.equal((await app.plan(version(['1', '1', '1']))).hasChanges, false);
  });

  test('failed requests stop a release, and a canary gets its share', async () => {
    const app = new TestApplication(lab, 'guard');
    const version = (tag) => [deployment('guard', { tag, spec: { replicas: 4 } })];
    const web = new HollowService(lab, 'guard');
    await app.apply(version('1'), { more: published('guard') });
    const load = app.load('guard', 50);
    await app
      .fails(version('errors'), /failed 100\.0%/, { more: published('guard'), ...soaking })
      .finally(() => load.stop());
    assert.deepEqual(await web.answers(8), { 1: 8 });
    const handle = await app.start(version('2'), {
      more: published('guard', { strategy: { canary: { traffic_percent: [10] } } }),
    });
    const { id } = await waitForQuestion({ handle });
    const { 2: next } = await web.answers(200);
    assert.ok(next >= 10 && next <= 30, `${next} of 200`);
    await control({ handle }, 'decide', { question: id, choice: 'continue' });
    await handle.result();
    assert.deepEqual(await web.answers(8), { 2: 8 });
  });

  test('Kubernetes rolls what cannot run twice, and a failure puts the earlier template back', async () => {
    const app = new TestApplication(lab, 'recreate');
    const version = (tag, more = {}) => [
      deployment('recreate', { tag, spec: { strategy: { type: 'Recreate' }, ...more } }),
    ];
    await app.apply(version('1'));
    assert.match(
      (await app.plan(version('2'))).text,
      /by Kubernetes, without a trial, because its strategy is Recreate/,
    );
    await app.apply(version('2'));
    await app.fails(version('crash-loop'), /cannot run: container "app" ended[^]*simulated crash/);
    assert.deepEqual(await app.serving(), ['2', '2']);
    await app.apply(version('3', { replicas: 0 }));
    assert.deepEqual([await app.serving(), imageOf(await app.get('deployment', 'recreate'))], [[], 'web:3']);
    const disk = [deployment('recreate', { pod: mounting('disk') }), claim('disk', 'ReadWriteOnce')];
    assert.match(
      (await app.plan(disk)).text,
      /claim "disk" is ReadWriteOnce[^]*will get no volume: the zone has no default StorageClass/,
    );
  });

  test('failed requests stop a roll by Kubernetes before it has replaced every pod', async () => {
    const app = new TestApplication(lab, 'inplace');
    const more = published('inplace');
    const version = (tag, minReadySeconds) => [
      deployment('inplace', { tag, spec: { ...limits(0, 1), replicas: 4, minReadySeconds } }),
    ];
    await app.apply(version('1', 0), { more });
    const before = uidsOf(await app.list('pods'));
    const load = app.load('inplace', 50);
    await app.fails(version('errors', 60), /failed 100\.0%/, { more }).finally(() => load.stop());
    assert.deepEqual(await app.serving(), ['1', '1', '1', '1']);
    assert.equal(uidsOf(await app.list('pods')).filter((uid) => before.includes(uid)).length, 3);
  });

  test('where a trial finds no room, Kubernetes makes some', async () => {
    const app = new TestApplication(lab, 'room');
    const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'room' } } };
    const pod = { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } };
    const version = (tag) => [deployment('room', { tag, pod, spec: limits(1, 1) })];
    await runStoredServices(lab, 'room');
    await app.apply(version('1'));
    assert.match(
      (await app.plan(version('2'))).text,
      /without a trial, because its pods cannot share a node/,
    );
    await app.apply(version('2'));
    assert.deepEqual(await app.serving(), ['2', '2']);
    // The scheduler takes minutes to retry a pod that only another pod's anti-affinity has kept out, so start afresh.
    await app.kubectl('delete', 'deployment', 'room', '--cascade=foreground');
    // The nodes have 100 CPUs each, which no plan looks at.
    const large = (tag) => [
      deployment('room', { tag, container: { resources: { requests: { cpu: 60 } } }, spec: limits(1, 1) }),
    ];
    for (const tag of ['2', '3']) {
      await app.apply(large(tag));
      assert.deepEqual(await app.serving(), [tag, tag]);
    }
  });

  test('no old pod stops before a new one has been ready for minReadySeconds', async () => {
    const app = new TestApplication(lab, 'ready');
    await app.apply([deployment('ready', { spec: limits(1) })]);
    const pods = await app.list('pods');
    await app.fails(
      [deployment('ready', { tag: 'late-crash', spec: { ...limits(1), minReadySeconds: 20 } })],
      /simulated crash/,
    );
    assert.deepEqual(uidsOf(await app.list('pods')), uidsOf(pods));
  });

  test('no change of who controls the count loses a pod', async () => {
    const app = new TestApplication(lab, 'count');
    const count = async () => (await app.get('deployment', 'count')).spec.replicas;
    const unset = (tag) => deployment('count', { tag, spec: { replicas: undefined, ...limits(1) } });
    await app.kubectlApply([deployment('count', { spec: { replicas: 3 } })]);
    await app.apply([unset('1'), autoscaler('count', 1)]);
    assert.equal(await count(), 3);
    const planned = await app.plan([
      deployment('count', { tag: '2', spec: limits(1) }),
      autoscaler('count', 1),
    ]);
    await app.kubectl('scale', 'deployment/count', '--replicas=5');
    await app.apply([], { planned });
    assert.deepEqual((await app.serving()).join(''), '22222');
    await app.apply([unset('2')]);
    assert.deepEqual([await count(), await app.names('hpa')], [5, []]);
    await app.apply([unset('2')], { inheritedCounts: { count: 6 } });
    assert.equal(await count(), 6);
  });

  test('a Service whose selector changes has endpoints throughout a release and its abort', async () => {
    const app = new TestApplication(lab, 'selector');
    const version = (tag) => [
      deployment('selector', {
        tag,
        labels: { app: 'selector', tag },
        spec: { ...FULL, selector: { matchLabels: { app: 'selector' } } },
      }),
      service('selector', { tag }),
    ];
    await app.apply(version('1'));
    const look = async () =>
      (await app.serving(`tag=${(await app.get('service', 'selector')).spec.selector.tag}`)).join();
    const seen = new Set();
    const done = new AbortController();
    const watching = (async () => {
      // A look reads the Service and the pods at different times.
      for (; !done.signal.aborted; await sleep(100)) seen.add((await look()) || (await look()));
    })();
    try {
      const handle = await app.start(version('2'), soaking);
      await untilSoaking(handle);
      assert.equal(await look(), '2,2');
      await abort(handle);
    } finally {
      done.abort();
      await watching;
    }
    assert.deepEqual([await look(), seen.has('')], ['1,1', false]);
  });

  test('the next release ends what a terminated one has left', async () => {
    const app = new TestApplication(lab, 'left');
    const version = (tag) => application('left', { tag, spec: FULL });
    const more = published('left');
    await app.apply(version('1'), { more });
    const handle = await app.start(version('2'), { more, ...soaking });
    await untilSoaking(handle);
    await handle.terminate();
    await withoutFailedRequest(app, 'left', () => app.apply(version('1'), { more }));
    await until('the trial to go', 30, async () => (await app.list('pods')).length === 2);
    assert.deepEqual([await app.serving(), lab.recorded['left'].committed], [['1', '1'], undefined]);
    assert.equal(
      await app.kubectl(
        'get',
        'secrets',
        '-n',
        'kube-system',
        '-l',
        'zonewright.dev/application=left',
        '-o=name',
      ),
      '',
    );
  });
});

suite('the objects of an application', { concurrency: 4 }, () => {
  test('hooks run in their phase and order, and a failed migration stops the release with its log', async () => {
    const app = new TestApplication(lab, 'hooks');
    const version = (tag, migration = tag) => [
      deployment('hooks', { tag }),
      hook(job('seed', tag), 'pre-install'),
      hook(job('a-second', tag), 'pre-upgrade', {
        'helm.sh/hook-weight': '2',
        'helm.sh/hook-delete-policy': 'hook-succeeded',
      }),
      hook(job('migrate', migration, { ttlSecondsAfterFinished: 0 }), 'pre-upgrade', {
        'helm.sh/hook-weight': '-1',
      }),
    ];
    const jobs = async () => (await app.list('jobs')).map((one) => `${one.metadata.name} ${imageOf(one)}`);
    await app.apply(version('1'));
    assert.deepEqual(await jobs(), ['seed job:1']);
    await app.fails(
      version('2', 'crash-loop'),
      /Job hooks\/migrate has failed[^]*simulated crash[^]*does not undo/,
    );
    assert.deepEqual(
      [await jobs(), (await app.list('replicasets')).length],
      [['migrate job:crash-loop', 'seed job:1'], 1],
    );
    await app.apply(version('2'));
    assert.deepEqual(await jobs(), ['migrate job:2', 'seed job:1']);
    assert.equal((await app.plan(version('2'))).hasChanges, false);
  });

  test('an abort does not stop a migration', async () => {
    const app = new TestApplication(lab, 'slow');
    await app.apply([deployment('slow')]);
    const handle = await app.start([
      deployment('slow', { tag: '2' }),
      hook(job('migrate', 'slow-start'), 'pre-upgrade'),
    ]);
    await until(
      'the migration',
      30,
      async () => (await app.list('pods', 'job-name'))[0]?.status.phase === 'Running',
    );
    await abort(handle);
    await app.kubectl('wait', 'job/migrate', '--for=condition=Complete', '--timeout=60s');
  });

  test('a Job and a StatefulSet are waited for, and a bad one is put back', async () => {
    const app = new TestApplication(lab, 'others');
    await app.apply([deployment('others'), database('15'), job('load')]);
    assert.deepEqual(
      [await app.serving('app=db'), (await app.get('job', 'load')).status.succeeded],
      [['15'], 1],
    );
    await app.kubectl('delete', 'job', 'load');
    await app.fails(
      [deployment('others', { tag: '2' }), database('never-ready'), job('load')],
      /StatefulSet others\/db/,
      { options: { giveUpSeconds: 8 } },
    );
    await until('the database', 30, async () => (await app.serving()).join() === '1,1,15');
    assert.deepEqual(await app.names('jobs'), []);
    await app.fails(
      [deployment('others'), database('15'), job('load', 'crash-loop')],
      /Job others\/load has failed/,
    );
    await app.apply([deployment('others'), database('15'), job('load', '2')]);
  });

  test('the same file repairs what was deleted or edited, and other commands change only their Deployment', async () => {
    const app = new TestApplication(lab, 'repair');
    const version = (db) => [...application('front'), deployment('jobs'), database(db)];
    await app.apply(version('15'));
    await app.kubectl('delete', 'service,configmap', '--all');
    await app.kubectl('patch', 'secret', 'front', '-p', '{"stringData":{"password":"rotated"}}');
    const { text } = await app.plan(version('15'));
    assert.match(
      text,
      /create +ConfigMap repair\/front, ConfigMap repair\/front-\w+, Service repair\/front\n +update +Secret repair\/front\n +data.password: changed\n/,
    );
    await app.apply(version('16'), { only: ['front'] });
    assert.deepEqual([await app.names('services'), (await app.names('configmaps')).length], [['front'], 2]);
    await app.kubectl('patch', 'secret', 'front', '-p', '{"stringData":{"password":"rotated"}}');
    const { spec } = lab.recorded['jobs'];
    await app.change('jobs', { spec: { ...spec, from: { ...spec.from, replicas: 3 } } });
    const before = uidsOf(await app.list('pods', 'app=front'));
    const { handle } = await app.change('front', { restart: true });
    assert.notDeepEqual(uidsOf(await app.list('pods', 'app=front')), before);
    await app.change('front', { spec: withContainerImages('front', lab.recorded['front'].spec, ['web:2']) });
    assert.deepEqual(
      [(await app.serving()).join(), atob((await app.get('secret', 'front')).data.password)],
      ['1,1,1,16,2,2', 'rotated'],
    );
    const payloads = [];
    const collect = (value) =>
      value instanceof Uint8Array
        ? payloads.push(Buffer.from(value).toString())
        : value instanceof Object && Object.values(value).forEach(collect);
    collect(await handle.fetchHistory());
    assert.match(payloads.join(), /secretRef/);
    for (const secret of ['first-password', 'rotated'])
      assert.doesNotMatch(payloads.join() + text, new RegExp(`${secret}|${btoa(secret)}`));
  });

  test('only the plan that was approved runs', async () => {
    const app = new TestApplication(lab, 'approved');
    await app.apply(application('approved'));
    const planned = await app.plan(application('approved', { tag: '2' }));
    await app.kubectl('delete', 'service', 'approved');
    await app.fails([], /review the plan again/, { planned });
  });

  test('applications have the same names in two namespaces, are released at once, and prune only their own', async () => {
    const blue = new TestApplication(lab, 'blue');
    const green = new TestApplication(lab, 'green');
    const shared = object('ClusterRole', 'shared', {}, 'rbac.authorization.k8s.io/v1');
    const objects = (tag) => [
      ...application('shop', { tag }),
      deployment('extra'),
      claim('data', 'ReadWriteMany'),
      shared,
    ];
    await blue.apply(objects('1'));
    const handle = await blue.start(objects('2'), soaking);
    await untilSoaking(handle);
    assert.deepEqual((await green.apply(objects('1'))).rolled, [
      '2 pods of extra-green',
      '2 pods of shop-green',
    ]);
    await abort(handle);
    assert.deepEqual((await green.apply([deployment('shop')])).left, ['extra-green']);
    assert.match(
      (await green.plan([deployment('shop')], { prune: true })).text,
      /delete +Secret green\/shop, ConfigMap green\/shop, Service green\/shop\n +leave +PersistentVolumeClaim green\/data/,
    );
    await green.apply([], { prune: true });
    assert.deepEqual(await green.names('deployments,replicasets,pods,services,configmaps,secrets,pvc'), [
      'data',
    ]);
    assert.deepEqual(
      [(await blue.serving()).length, await blue.names('clusterroles', '!kubernetes.io/bootstrapping')],
      [4, ['shared']],
    );
  });

  test('fields that kubectl applied go, as the plan has said', async () => {
    const app = new TestApplication(lab, 'taken');
    const ports = (...numbers) =>
      object('Service', 'taken', {
        spec: { selector: { app: 'taken' }, ports: numbers.map((port, at) => ({ name: `p${at}`, port })) },
      });
    const env = { env: [{ name: 'OLD', value: 'x' }] };
    await app.kubectlApply([
      deployment('taken', { container: env }),
      ports(80, 90),
      annotated(object('ServiceAccount', 'taken'), { role: 'admin' }),
    ]);
    await app.kubectl('label', 'service', 'taken', 'by=hand');
    const objects = [deployment('taken'), ports(81), object('ServiceAccount', 'taken')];
    const { text } = await app.plan(objects);
    for (const line of [
      /annotations.role: "admin" → \(not set\)/,
      /ports.p0.port: 80 → 81/,
      /ports.p1: .* → \(not set\)/,
      /app.env: .*OLD.* → \(not set\)/,
    ])
      assert.match(text, line);
    assert.doesNotMatch(text, /labels.by|clusterIP|dnsPolicy/);
    await app.apply(objects);
    const { metadata, spec } = await app.get('service', 'taken');
    assert.deepEqual([metadata.labels, spec.ports.map(({ port }) => port)], [{ by: 'hand' }, [81]]);
    assert.deepEqual(
      [(await app.list('replicasets')).length, (await app.plan(objects)).hasChanges],
      [2, false],
    );
  });

  test('a plan says what nothing will serve, warns of new passwords, and refuses what the API server refuses', async () => {
    const app = new TestApplication(lab, 'notes');
    const secret = (password) => ({
      ...object('Secret', 'db', { stringData: { password } }),
      metadata: { name: 'db', labels: { 'helm.sh/chart': 'db-1' } },
    });
    await app.apply([deployment('notes'), secret('one')]);
    const ingress = object(
      'Ingress',
      'web',
      { spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } } },
      'networking.k8s.io/v1',
    );
    const balancer = object('Service', 'web', { spec: { type: 'LoadBalancer', ports: [{ port: 80 }] } });
    const { text } = await app.plan([deployment('notes'), secret('two'), ingress, balancer]);
    for (const note of [
      /new values for password in Secret notes\/db/,
      /Ingress notes\/web will get no requests/,
      /Service notes\/web will get no address/,
    ])
      assert.match(text, note);
    const refused = (objects, pattern) =>
      assert.rejects(
        app.plan([deployment('notes'), ...objects]),
        ({ message }) => (assert.match(message, pattern), !message.includes('hunter2')),
      );
    await refused([deployment('typo', { container: { livenesProbe: {} } })], /unknown field.*livenesProbe/);
    await refused(
      [object('Secret', 'tls', { type: 'kubernetes.io/tls', stringData: { hunter: 'hunter2' } })],
      /Secret notes\/tls.*422/,
    );
    await refused([object('Widget', 'one', {}, 'example.test/v1')], /does not serve this kind/);
    await refused(
      [{ ...database('1'), spec: deployment('db', { pod: { hostNetwork: true } }).spec }],
      /without access to their node/,
    );
  });

  test('a custom resource can use a field that its definition gets in the same release', async () => {
    const app = new TestApplication(lab, 'custom');
    const version = (spec) => {
      const properties = Object.fromEntries(Object.keys(spec).map((key) => [key, { type: 'string' }]));
      const schema = {
        openAPIV3Schema: { type: 'object', properties: { spec: { type: 'object', properties } } },
      };
      const definition = {
        group: 'custom.test',
        scope: 'Namespaced',
        names: { kind: 'Gadget', plural: 'gadgets' },
        versions: [{ name: 'v1', served: true, storage: true, schema }],
      };
      return [
        object('Gadget', 'one', { spec }, 'custom.test/v1'),
        object(
          'CustomResourceDefinition',
          'gadgets.custom.test',
          { spec: definition },
          'apiextensions.k8s.io/v1',
        ),
        deployment('custom'),
      ];
    };
    await app.apply(version({ a: '1' }));
    await app.apply(version({ a: '1', b: '2' }));
    assert.deepEqual((await app.get('gadgets.custom.test', 'one')).spec, { a: '1', b: '2' });
  });

  test('an annotation turns a versioned copy off', async () => {
    const app = new TestApplication(lab, 'direct');
    const version = (colour) =>
      application('direct', { colour }).map((one) =>
        one.kind === 'ConfigMap' ? annotated(one, { 'zonewright.dev/versioned-copy': 'false' }) : one,
      );
    await app.apply(version('blue'));
    assert.deepEqual((await app.apply(version('red'))).adjusted, ['direct']);
    assert.deepEqual(await app.names('configmaps'), ['direct']);
  });

  test('a service changes from containers to a Deployment and back, without a failed request', async () => {
    const app = new TestApplication(lab, 'default');
    const web = new HollowService(lab, 'moved');
    await web.deploy('1');
    await withoutFailedRequest(app, 'moved', async () => {
      await app.apply([deployment('moved', { tag: '2' })], { more: published('moved') });
      assert.deepEqual([await web.answers(4), await app.names('pdb,statefulsets')], [{ 2: 4 }, []]);
      await web.deploy('3');
    });
    assert.deepEqual([await web.answers(4), await app.names('deployments')], [{ 3: 4 }, []]);
  });
});

suite('after a recovery', () => {
  test('mapped registries apply to all workloads, also after a scale and a rollback', async () => {
    const app = new TestApplication(lab, 'mapped');
    const objects = [deployment('mapped'), database('1')];
    const images = async () => (await app.list('deployments,statefulsets')).map(imageOf);
    const copies = ['copies.test/web:1', 'copies.test/web:1'];
    const more = mapImagesOfServices(await app.services(objects), ['web=copies.test/web']);
    await app.apply(objects, { more });
    const { spec } = lab.recorded.mapped;
    await app.change('mapped', { spec: { ...spec, num_instances: 1, from: { ...spec.from, replicas: 1 } } });
    assert.deepEqual(await images(), copies);
    await app.apply(objects);
    assert.deepEqual(await images(), ['web:1', 'web:1']);
    await app.change('mapped', { spec, options: { rollback: true } });
    assert.deepEqual(await images(), copies);
  });
});
