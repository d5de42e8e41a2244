/** Releases in a cluster where autoscalers, operators and people write too. kubectl writes, and reads the results. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import { nodeRouterReportKey } from '../../domain/discovery/keys.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { control, waitForQuestion } from '../workflows/toy-runtime.ts';
import { abort, published, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';
import { annotated, application, autoscaler, deployment, hook, job, object } from './manifest-fixtures.ts';

/** By application: what happens after each of its activities on the border. */
const writers = new Map();
let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
  lab.afterActivity = async (activity, input) => writers.get(input?.release?.application)?.(activity);
});
after(() => lab.close());

const FULL = { strategy: { rollingUpdate: { maxSurge: '100%' } } };
const RECREATE = { strategy: { type: 'Recreate' } };
const soaking = { options: { soakSeconds: 300 } };
const reading = (name) => ({ envFrom: [{ secretRef: { name } }] });
const secret = (name) => object('Secret', name, { stringData: { password: 'made-up' } });
const workload = (kind, name, options) => ({
  ...deployment(name, { ...options, spec: { replicas: kind === 'DaemonSet' ? undefined : 1 } }),
  kind,
});
const countIdOf = async (name) =>
  (await readServiceRouting(lab.zone.access.discovery, name)).traffic?.countAs;
const untilServing = (app, tags, selector) =>
  until(`pods ${tags}`, 60, async () => (await app.serving(selector)).join('') === tags);

suite('capacity', { concurrency: 4 }, () => {
  for (const step of ['start', 'shift', 'handOver'])
    test(`an autoscaler that goes from one pod to four after application.${step} keeps its pods`, async () => {
      const name = `grown-${step.toLowerCase()}`;
      const app = new TestApplication(lab, name);
      const more = published(name);
      const version = (tag) => [
        ...application(name, { tag, spec: { replicas: undefined } }),
        autoscaler(name, 1),
      ];
      await app.apply(version('1'), { more });
      writers.set(name, async (activity) => {
        if (activity !== `application.${step}`) return;
        writers.delete(name);
        await app.kubectl('scale', `deployment/${name}`, '--replicas=4');
      });
      const handle = await app.start(version('2'), {
        more,
        options: { soakSeconds: step === 'handOver' ? 0 : 12 },
      });
      if (step !== 'handOver') {
        await untilSoaking(handle);
        await untilServing(app, '11112');
        await until(
          'old pods to get requests',
          30,
          async () => (await new HollowService(lab, name).answers(5))[1] >= 3,
        );
        assert.match(
          (await handle.result()).checks.find(({ check }) => check === 'soak').note,
          /all pods got an equal share/,
        );
      }
      await handle.result();
      assert.deepEqual(await app.serving(), ['2', '2', '2', '2']);
    });

  for (const [name, spec] of Object.entries({
    full: FULL,
    partial: {},
    direct: { strategy: { type: 'Recreate' } },
  }))
    test(`a restart and a scaling with kubectl during the soak stay (${name})`, async () => {
      const app = new TestApplication(lab, name);
      const more = published(name);
      await app.apply(application(name, { spec }), { more });
      const handle = await app.start(application(name, { tag: '2', spec }), {
        more,
        options: { soakSeconds: 6 },
      });
      await untilSoaking(handle);
      await app.kubectl('rollout', 'restart', `deployment/${name}`);
      if (name !== 'full') await app.kubectl('scale', `deployment/${name}`, '--replicas=3');
      await handle.result();
      await untilServing(app, name === 'full' ? '22' : '222');
    });

  test("the error guard counts the pods of another writer's restart", async (t) => {
    const app = new TestApplication(lab, 'restarted');
    const more = published('restarted', { strategy: { synthetic_requests: false } });
    await app.apply(application('restarted', { spec: RECREATE }), { more });
    const next = application('restarted', { tag: '2', spec: RECREATE });
    const handle = await app.start(next, { more, options: { soakSeconds: 20 } });
    await untilSoaking(handle);
    await app.kubectl('rollout', 'restart', 'deployment/restarted');
    await app.kubectl('rollout', 'status', 'deployment/restarted');
    await sleep(2_000);
    const load = app.load('restarted');
    t.after(() => load.stop());
    const { checks } = await handle.result();
    assert.ok(checks.find(({ check }) => check === 'error guard').requests > 20);
  });

  test('in a retry without a trial, the routers count before the new pods are awaited', async () => {
    const app = new TestApplication(lab, 'recounted');
    const more = published('recounted');
    const counted = [];
    await app.apply(application('recounted', { spec: RECREATE }), { more });
    writers.set('recounted', async (activity) => {
      if (activity === 'application.start') counted.push(await countIdOf('recounted'));
    });
    const next = application('recounted', { tag: 'late-crash', spec: RECREATE });
    const handle = await app.start(next, { ...soaking, more, onFailure: 'ask' });
    const { id } = await waitForQuestion({ handle });
    await control({ handle }, 'decide', { question: id, choice: 'retry' });
    await until('the retry', 60, async () => counted.length > 1);
    await abort(handle);
    assert.match(counted.join(), /recounted 0,.*recounted 1/);
  });

  test('a trial has all pods if its Service leaves the old ones, unless maxSurge or a Job needs the room', async () => {
    const app = new TestApplication(lab, 'alone');
    const version = (tag, { selector = {}, port = {}, containerPort = 8080, strategy } = {}) => [
      deployment('alone', {
        tag,
        labels: { app: 'alone', tag },
        container: { ports: [{ name: 'http', containerPort }] },
        spec: { replicas: 4, strategy, selector: { matchLabels: { app: 'alone' } } },
      }),
      object('Service', 'alone', {
        spec: { selector: { app: 'alone', ...selector }, ports: [{ port: 80, targetPort: 'http', ...port }] },
      }),
    ];
    await app.apply(version('1'));
    for (const [change, size] of [
      [{ selector: { tag: '2' } }, 4],
      [{ port: { targetPort: 9090 }, containerPort: 9090 }, 4],
      [{ containerPort: 9090 }, 1],
      [{ port: { targetPort: 8080 } }, 1],
      [{ selector: { tag: '2' }, strategy: { rollingUpdate: { maxSurge: 2 } } }, 2],
    ])
      assert.match((await app.plan(version('2', change))).text, new RegExp(`a trial of ${Number(size)} pod`));
    for (const [other, size] of [
      [job('beside'), 1],
      [hook(job('after'), 'post-upgrade'), 1],
      [hook(job('before'), 'pre-upgrade,post-install'), 4],
    ]) {
      const { text } = await app.plan([...version('2', { selector: { tag: '2' } }), other]);
      assert.match(text, new RegExp(`a trial of ${Number(size)} pod`));
    }
  });

  test('without a revision history, a restart fails no release, but another image does', async () => {
    const app = new TestApplication(lab, 'forgetful');
    const more = published('forgetful');
    const version = (tag) => application('forgetful', { tag, spec: { revisionHistoryLimit: 0 } });
    await app.apply(version('1'), { more });
    writers.set('forgetful', async (activity) => {
      if (activity === 'application.shift') await app.kubectl('rollout', 'restart', 'deployment/forgetful');
      if (activity === 'application.handOver')
        await until('one ReplicaSet', 60, async () => (await app.list('replicasets')).length === 1);
    });
    await app.apply(version('2'), { more, options: { soakSeconds: 1 } });
    await untilServing(app, '22');
    writers.set('forgetful', async (activity) => {
      if (activity !== 'application.handOver') return;
      await app.kubectl('set', 'image', 'deployment/forgetful', 'app=web:1');
      await untilServing(app, '11');
      await until('one ReplicaSet', 60, async () => (await app.list('replicasets')).length === 1);
    });
    await app.fails(version('3'), /Another writer .* to web:1/, { more });
  });

  test('without a revision history, a soak notices another image after its ReplicaSet is gone', async () => {
    const app = new TestApplication(lab, 'traceless');
    const spec = { revisionHistoryLimit: 0, strategy: { type: 'Recreate' } };
    await app.apply([deployment('traceless', { spec })]);
    const handle = await app.start([deployment('traceless', { tag: '2', spec })], soaking);
    await untilSoaking(handle);
    const replaced = async (...command: string[]): Promise<void> => {
      const [before] = await app.list('replicasets');
      await app.kubectl(...command);
      await until('another ReplicaSet alone', 60, async () =>
        (await app.list('replicasets')).every(({ metadata }) => metadata.name !== before.metadata.name),
      );
    };
    await replaced('rollout', 'restart', 'deployment/traceless');
    await replaced('set', 'image', 'deployment/traceless', 'app=web:3');
    await assert.rejects(handle.result(), ({ cause }) => /Another writer .* to web:3/.test(cause.message));
  });

  test("an image that a person sets during the soak is not committed as the release's, and stays", async () => {
    const app = new TestApplication(lab, 'hotfix');
    const spec = { strategy: { type: 'Recreate' } };
    await app.apply([deployment('hotfix', { spec })]);
    const handle = await app.start([deployment('hotfix', { tag: '2', spec })], soaking);
    await untilSoaking(handle);
    await app.kubectl('set', 'image', 'deployment/hotfix', 'app=web:3');
    await assert.rejects(handle.result(), ({ cause }) => /Another writer .* to web:3/.test(cause.message));
    await untilServing(app, '33');
  });
});

suite('checks', { concurrency: 4 }, () => {
  for (const kind of ['StatefulSet', 'DaemonSet'])
    test(`a ${kind} that crashes in the soak goes back, also if no service changes`, async () => {
      const app = new TestApplication(lab, kind.toLowerCase());
      const version = (tag) => [deployment(app.namespace), workload(kind, 'db', { tag })];
      await app.apply(version('1'));
      await app.fails(version('late-crash'), /of \w+ \w+\/db did not stay healthy.*simulated crash/, soaking);
      await untilServing(app, kind === 'DaemonSet' ? '11' : '1', 'app=db');
      const { checks } = await app.apply(version('2'), { options: { soakSeconds: 1 } });
      assert.deepEqual(checks, [{ service: `${kind} ${app.namespace}/db`, check: 'soak' }]);
    });

  test('the pods that were checked stay, also if the release empties a map', async () => {
    const app = new TestApplication(lab, 'emptied');
    for (const securityContext of [{ runAsUser: 1000 }, {}])
      await app.apply([deployment('emptied', { container: { securityContext } })]);
    assert.equal((await app.list('replicasets')).length, 2);
  });

  test('a template that changed during a pause is tried when the pause ends', async () => {
    const app = new TestApplication(lab, 'paused');
    await app.apply([deployment('paused')]);
    await app.apply([deployment('paused', { tag: 'late-crash', spec: { paused: true } })]);
    await app.fails([deployment('paused', { tag: 'late-crash' })], /did not stay healthy/, soaking);
    await untilServing(app, '11');
  });

  test('a failed trial stops before the question, also in a takeover from kubectl, and a retry starts it again', async () => {
    const app = new TestApplication(lab, 'stopped');
    await app.kubectlApply(application('stopped'));
    const handle = await app.start(application('stopped', { tag: 'late-crash' }), {
      ...soaking,
      onFailure: 'ask',
    });
    const { id } = await waitForQuestion({ handle });
    await until('the trial to stop', 30, async () => (await app.list('pods')).length === 2);
    assert.equal((await app.list('configmaps', 'zonewright.dev/logs-of=stopped')).length, 1);
    await control({ handle }, 'decide', { question: id, choice: 'retry' });
    await untilServing(app, '11late-crash');
    await abort(handle);
  });

  test('post-upgrade hooks run before the checks, unless the service asks for the other order', async () => {
    const app = new TestApplication(lab, 'post');
    const more = { post: { strategy: { post_upgrade_hooks: 'after-checks' } } };
    const version = (tag, name) => [deployment('post', { tag }), hook(job(name), 'post-upgrade')];
    await app.apply([deployment('post')]);
    assert.match((await app.plan(version('2', 'any'))).text, /they run before the checks/);
    assert.match((await app.plan(version('2', 'any'), { more })).text, /they run after all checks/);
    await app.fails(version('crash-loop', 'early'), /cannot run/);
    await app.fails(version('crash-loop', 'never'), /cannot run/, { more });
    await app.apply(version('2', 'late'), { more });
    assert.deepEqual(await app.names('jobs'), ['early', 'late']);
  });
});

suite('objects', { concurrency: 4 }, () => {
  for (const [name, ports, during, routed] of [
    [
      'added',
      [
        { name: 'http', port: 80 },
        { name: 'rpc', port: 81 },
      ],
      [80, 81],
      81,
    ],
    ['moved', [{ port: 81 }], [80, 81], 80],
  ] as const)
    test(`a Service has its ${name} port before the new pods are ready, and its Ingress names an open port`, async () => {
      const app = new TestApplication(lab, name);
      const version = (tag, some) => [
        deployment(name, { tag }),
        object('Service', name, { spec: { selector: { app: name }, ports: some } }),
        object(
          'Ingress',
          name,
          { spec: { defaultBackend: { service: { name, port: { number: some.at(-1).port } } } } },
          'networking.k8s.io/v1',
        ),
      ];
      const look = async () => [
        (await app.get('service', name)).spec.ports.map(({ port }) => port),
        (await app.get('ingress', name)).spec.defaultBackend.service.port.number,
      ];
      await app.apply(version('1', [{ port: 80 }]));
      let seen;
      writers.set(name, async (activity) => activity === 'application.start' && (seen = await look()));
      const handle = await app.start(version('crash-loop', ports), { onFailure: 'ask' });
      await waitForQuestion({ handle });
      assert.deepEqual(
        [seen, await look()],
        [
          [during, routed],
          [[80], 80],
        ],
      );
      await abort(handle);
      await app.apply(version('2', ports));
      assert.deepEqual(await look(), [ports.map(({ port }) => port), 81]);
      assert.equal((await app.plan(version('2', ports))).hasChanges, false);
    });

  test('an undo keeps what others have added, changed and removed, and what their pods need', async () => {
    const app = new TestApplication(lab, 'undone');
    const version = (tag) => [
      deployment('undone', { tag }),
      annotated(object('Secret', 'keys'), { tag }),
      object('ConfigMap', 'settings', { data: { ours: tag, edited: tag, [`only-${tag}`]: 'x' } }),
    ];
    const write = (kind, name, data) =>
      app.kubectl('patch', kind, name, '--field-manager=operator', '-p', JSON.stringify({ data }));
    await app.apply(version('1'));
    await write('secret', 'keys', { first: btoa('1') });
    const handle = await app.start(
      [...version('2'), secret('borrowed'), secret('marked'), secret('unused')],
      soaking,
    );
    await untilSoaking(handle);
    await write('secret', 'keys', { first: null, second: btoa('2') });
    await write('configmap', 'settings', { edited: 'theirs' });
    await app.kubectl('annotate', 'secret', 'marked', 'helm.sh/resource-policy=keep');
    await app.kubectlApply([deployment('neighbour', { container: reading('borrowed') })]);
    await abort(handle);
    const { metadata, data } = await app.get('secret', 'keys');
    assert.deepEqual([metadata.annotations, data], [{ tag: '1' }, { second: btoa('2') }]);
    assert.deepEqual((await app.get('configmap', 'settings')).data, {
      ours: '1',
      edited: 'theirs',
      'only-1': 'x',
    });
    assert.deepEqual(await app.names('secrets'), ['borrowed', 'keys', 'marked']);
  });

  test('a part of the manifests is refused, and a commit and "service rm" keep what is needed or marked', async () => {
    const app = new TestApplication(lab, 'pruned');
    const [web, service, map, own] = application('pruned');
    const database = [workload('StatefulSet', 'db', { container: reading('db') }), secret('db')];
    await app.apply([web, service, map, own, ...database, secret('late'), secret('unused')]);
    const refusal = /Secret pruned\/pruned: .* Deployment "pruned" needs it.*--only/;
    await assert.rejects(app.plan([web, service, map]), refusal);
    await app.kubectl('annotate', 'secret', 'pruned', 'helm.sh/resource-policy=keep');
    await assert.rejects(app.plan([web, map]), refusal);
    const planned = await app.plan([web, service, map]);
    assert.match(planned.text, /leave +Secret pruned\/db, because StatefulSet "db" needs it/);
    writers.set('pruned', () => app.kubectlApply([deployment('neighbour', { container: reading('late') })]));
    await app.apply([], { planned });
    writers.delete('pruned');
    await app.kubectl('annotate', 'configmap', 'pruned', 'helm.sh/resource-policy=keep');
    await app.apply([], { prune: true });
    assert.deepEqual(await app.names('secrets,configmaps,services'), ['db', 'late', 'pruned', 'pruned']);
  });

  test('a failed first installation keeps the password of its database, and can be corrected', async () => {
    const app = new TestApplication(lab, 'first');
    const version = (tag) => [
      deployment('first'),
      workload('StatefulSet', 'db', { tag, container: reading('db') }),
      secret('db'),
    ];
    await app.fails(version('never-ready'), /may hold data.*StatefulSet first\/db/, {
      options: { giveUpSeconds: 10 },
    });
    assert.deepEqual(await app.names('deployments,secrets'), ['db']);
    await app.apply(version('2'));
    assert.deepEqual(await app.serving('app=db'), ['2']);
  });

  test("a plan warns of references that exist nowhere, and of another application's object", async () => {
    const app = new TestApplication(lab, 'warned');
    const shared = (owner) => object('ConfigMap', 'shared', { data: { owner } });
    await app.apply([deployment('owner'), shared('one')]);
    const envFrom = [{ secretRef: { name: 'typo' } }, { secretRef: { name: 'extra', optional: true } }];
    const { lines } = await app.plan([deployment('warned', { container: { envFrom } }), shared('other')], {
      only: ['warned'],
    });
    assert.deepEqual(
      lines.filter((line) => line.startsWith('note')),
      [
        'note: ConfigMap warned/shared also belongs to application "owner", and this release overwrites it',
        'note: Deployment warned/warned needs Secret warned/typo, which exists neither in the manifests nor in the cluster',
      ],
    );
  });
});

test('the result says that the soak of a workload without pods has judged nothing', async () => {
  const idle = { ...deployment('idle', { spec: { replicas: 0 } }), kind: 'StatefulSet' };
  const objects = [deployment('unjudged'), idle, workload('StatefulSet', 'busy')];
  const { checks } = await new TestApplication(lab, 'unjudged').apply(objects, {
    options: { soakSeconds: 1 },
  });
  assert.deepEqual(
    checks.filter(({ note }) => note).map(({ service }) => service),
    ['StatefulSet unjudged/idle'],
  );
});

test("another workload's outage does not excuse lasting failures through a worker node's router", async () => {
  const app = new TestApplication(lab, 'inner');
  const more = { ...published('inner'), ...published('beside') };
  const container = { readinessProbe: { httpGet: { path: '/healthz', port: 8080 } } };
  const version = (tag) =>
    ['inner', 'beside'].map((name) => deployment(name, { tag, container, spec: RECREATE }));
  await app.apply(version('1'), { more });
  const key = nodeRouterReportKey('made-up');
  const done = new AbortController();
  const reporting = withDiscoveryEtcd(lab.zone.access.discovery, async (client) => {
    const earlier = { requests: 500, failed: 0 };
    const none = { requests: 0, failed: 0 };
    for (let failed = 0; !done.signal.aborted; failed += 5, await sleep(200)) {
      const counts = {
        [await countIdOf('inner')]: { earlier, old: none, next: { requests: failed, failed } },
        [await countIdOf('beside')]: { earlier, old: none, next: { requests: failed, failed: 0 } },
      };
      const report = { revision: 1e9, drained: 1e9, draining: {}, unreached: {}, at: new Date(), counts };
      await client.put(key).value(JSON.stringify(report));
    }
    await client.delete().key(key);
  });
  await app
    .fails(version('2'), /inner.zone.local\/ through the routers of worker nodes failed 100/, {
      more,
      options: { soakSeconds: 3 },
    })
    .finally(() => (done.abort(), reporting));
});
