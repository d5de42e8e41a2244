/** Undos and rollbacks that Kubernetes does not allow in full. A real API server refuses, and kubectl reads the results. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { sample } from '../sampling.ts';
import { eventually, until, untilValue } from '../waiting.ts';
import { control, waitForQuestion } from '../workflows/toy-runtime.ts';
import { TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { untilSoaking } from './hollow-service.ts';
import { claim, deployment, hook, job, object, service, workload } from './manifest-fixtures.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const labelled = (one, labels) => ({ ...one, metadata: { ...one.metadata, labels } });
const rollBack = (app, name, spec) => app.change(name, { spec, together: {}, options: { rollback: true } });
const messageOf = (error) => (error.cause ?? error).message;

/** Starts a release, lets `meanwhile` act during its soak, aborts it, and returns the operation's error. */
async function undone(app, objects, meanwhile = async () => undefined) {
  const handle = await app.start(objects, { options: { soakSeconds: 300 } });
  await untilSoaking(handle);
  await meanwhile();
  await control({ handle }, 'abort', {});
  return handle.result().then(() => assert.fail('it was committed'), messageOf);
}

/** Makes the API server refuse the requests for a resource of the application that do not satisfy `expression`. */
async function forbid(app, { resource, expression, operations = ['CREATE', 'UPDATE'] }, probe) {
  const name = `${app.namespace}-${resource}`;
  const api = 'admissionregistration.k8s.io/v1';
  const resourceRules = [{ apiGroups: ['*'], apiVersions: ['*'], operations, resources: [resource] }];
  const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': app.namespace } };
  const policy = { matchConstraints: { resourceRules, namespaceSelector }, validations: [{ expression }] };
  await app.kubectlApply([
    object('ValidatingAdmissionPolicy', name, { spec: policy }, api),
    object(
      'ValidatingAdmissionPolicyBinding',
      name,
      { spec: { policyName: name, validationActions: ['Deny'] } },
      api,
    ),
  ]);
  await eventually(() => assert.rejects(app.kubectl(...probe, '--dry-run=server'), /denied request/));
}

/** A border of 0.6.0 restores every snapshot whose label is the operation's digest, and fails if one is refused. */
async function assertClaimIsHidden(app, name) {
  const selector = `--selector=zonewright.dev/application=${name},zonewright.dev/release`;
  const { items } = JSON.parse(await app.kubectl('get', 'secrets', '-n=kube-system', selector, '-o=json'));
  const kinds = items
    .filter(({ metadata }) => /^[\da-f]{16}$/.test(metadata.labels['zonewright.dev/release']))
    .map(({ data }) => JSON.parse(gunzipSync(Buffer.from(data.snapshot, 'base64'))).ref.kind);
  assert.deepEqual([kinds.includes('ConfigMap'), kinds.includes('PersistentVolumeClaim')], [true, false]);
}

suite('what Kubernetes does not take back', { concurrency: 4 }, () => {
  for (const way of ['undo', 'rollback'])
    test(`a grown claim and a ConfigMap that has become immutable stay in the ${way}`, async () => {
      const app = new TestApplication(lab, `grown-${way}`);
      const name = `grown-${way}`;
      const version = (tag) => [
        deployment(name, { tag }),
        labelled(
          {
            ...claim('data', 'ReadWriteOnce'),
            spec: {
              ...claim('data', 'ReadWriteOnce').spec,
              storageClassName: name,
              volumeName: name,
              resources: { requests: { storage: `${tag}Gi` } },
            },
          },
          { tag },
        ),
        labelled(object('ConfigMap', 'frozen', { data: { tag }, ...(tag === '2' && { immutable: true }) }), {
          tag,
        }),
      ];
      await app.kubectlApply([
        object(
          'StorageClass',
          name,
          { provisioner: 'made.up', allowVolumeExpansion: true },
          'storage.k8s.io/v1',
        ),
      ]);
      await app.apply(version('1'));
      const { spec } = lab.recorded[name];
      const status = { phase: 'Bound', capacity: { storage: '1Gi' } };
      await app.kubectl('patch', 'pvc/data', '--subresource=status', '-p', JSON.stringify({ status }));
      const texts = [];
      if (way === 'undo') texts.push(await undone(app, version('2'), () => assertClaimIsHidden(app, name)));
      else {
        await app.apply(version('2'));
        const { text, result } = await rollBack(app, name, spec);
        texts.push(text, result.warnings.join('\n'));
      }
      for (const text of texts) {
        assert.match(text, /PersistentVolumeClaim \S+data \(spec\.resources\.requests\.storage\), because/);
        assert.match(text, /ConfigMap \S+frozen \((data, immutable|immutable, data)\), because/);
      }
      const data = await app.get('pvc', 'data');
      const frozen = await app.get('configmap', 'frozen');
      assert.deepEqual(
        [
          await app.serving(),
          data.spec.resources.requests.storage,
          data.metadata.labels,
          frozen.metadata.labels,
        ],
        [['1', '1'], '2Gi', { tag: '1' }, { tag: '1' }],
      );
    });

  test('objects that were recreated with other immutable fields get the rest of the earlier version', async () => {
    const app = new TestApplication(lab, 'recreated');
    const labels = (tag) => (tag === '1' ? { app: 'front' } : { app: 'front', tier: 'web' });
    const version = (tag) => [
      deployment('recreated', { tag, labels: labels(tag) }),
      workload('StatefulSet', 'db', {
        tag,
        spec: { serviceName: `db-${tag}`, podManagementPolicy: tag === '1' ? 'OrderedReady' : 'Parallel' },
      }),
      object('Service', 'db', {
        spec: {
          clusterIP: tag === '1' ? 'None' : undefined,
          selector: { app: 'db' },
          ports: [{ port: Number(tag) }],
        },
      }),
      object('Secret', 'typed', { type: `example.org/${tag}`, stringData: { password: `made-up-${tag}` } }),
    ];
    await app.apply(version('1'));
    const { spec } = lab.recorded['recreated'];
    await app.kubectl(
      'delete',
      'deployment/recreated',
      'statefulset/db',
      'service/db',
      'secret/typed',
      '--cascade=foreground',
    );
    await app.apply(version('2'));
    const { text, result } = await rollBack(app, 'recreated', spec);
    assert.equal(result.warnings.length, 4, text);
    assert.doesNotMatch(text, /made-up|bWFkZS11c/);
    assert.deepEqual(await app.serving(), ['1', '1', '1', '1']);
    assert.equal((await app.get('service', 'db')).spec.ports[0].port, 1);
    assert.equal(atob((await app.get('secret', 'typed')).data.password), 'made-up-1');
  });

  test('a removed API, a quota and a refused deletion do not stop a rollback', async () => {
    const app = new TestApplication(lab, 'refusing');
    const names = { plural: 'olds', kind: 'Old' };
    const versions = [
      { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
    ];
    await app.kubectlApply([
      object(
        'CustomResourceDefinition',
        'olds.example.org',
        { spec: { group: 'example.org', scope: 'Namespaced', names, versions } },
        'apiextensions.k8s.io/v1',
      ),
    ]);
    await app.kubectl('wait', 'crd/olds.example.org', '--for=condition=Established');
    await app.apply([
      deployment('refusing'),
      object('Old', 'one', {}, 'example.org/v1'),
      object('ConfigMap', 'dropped', { data: { a: '1' } }),
    ]);
    const { spec } = lab.recorded['refusing'];
    await app.apply([
      deployment('refusing', { tag: '2' }),
      service('guarded'),
      object('ServiceAccount', 'added'),
    ]);
    await app.kubectl('delete', 'crd/olds.example.org');
    await app.kubectlApply([object('ResourceQuota', 'none', { spec: { hard: { configmaps: 0 } } })]);
    await app.kubectl('wait', 'quota/none', '--for=jsonpath={.status.hard.configmaps}=0', '--timeout=60s');
    await forbid(app, { resource: 'services', expression: 'false', operations: ['DELETE'] }, [
      'delete',
      'service/guarded',
    ]);
    const { text } = await rollBack(app, 'refusing', spec);
    for (const line of [
      /stays +Old \S+one, because/,
      /stays +ConfigMap \S+dropped.*exceeded quota/,
      /stays +Service \S+guarded/,
    ])
      assert.match(text, line);
    assert.deepEqual(
      [await app.serving(), await app.names('services,serviceaccounts')],
      [['1', '1'], ['guarded']],
    );
  });

  for (const way of ['undo', 'rollback'])
    test(`the ${way} fails if a policy keeps the later pod template, and the rest goes back`, async () => {
      const app = new TestApplication(lab, `policy-${way}`);
      const name = `policy-${way}`;
      const version = (tag) => [deployment(name, { tag }), workload('StatefulSet', 'db', { tag })];
      const refuseFirstImage = () =>
        forbid(
          app,
          {
            resource: 'statefulsets',
            expression: "object.spec.template.spec.containers[0].image != 'web:1'",
          },
          ['set', 'image', 'statefulset/db', 'app=web:1'],
        );
      await app.apply(version('1'));
      const { spec } = lab.recorded[name];
      if (way === 'undo')
        assert.match(
          await undone(app, version('2'), refuseFirstImage),
          /Cannot clean up[^]*new version still runs.*StatefulSet/,
        );
      else {
        await app.apply(version('2'));
        await refuseFirstImage();
        await assert.rejects(rollBack(app, name, spec), (error) =>
          /still runs[^]*Not put back: StatefulSet/.test(messageOf(error)),
        );
      }
      assert.deepEqual(
        [await app.serving(`app=${name}`), await app.serving('app=db')],
        [
          ['1', '1'],
          ['2', '2'],
        ],
      );
    });

  test('an undo waits for a webhook that does not answer, and puts the other objects back meanwhile', async () => {
    const app = new TestApplication(lab, 'passing');
    const version = (tag) => [
      deployment('passing', { tag }),
      ...['a', 'b'].map((name) => labelled(object('ConfigMap', name, { data: { tag } }), { passing: name })),
    ];
    const webhook = {
      name: 'down.example.org',
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      clientConfig: { url: `https://127.0.0.1:${await findFreeLocalPort()}/` },
      objectSelector: { matchLabels: { passing: 'a' } },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['configmaps'] }],
    };
    await app.apply(version('1'));
    const ended = undone(app, version('2'), async () => {
      await app.kubectlApply([
        object(
          'ValidatingWebhookConfiguration',
          'down',
          { webhooks: [webhook] },
          'admissionregistration.k8s.io/v1',
        ),
      ]);
      await eventually(() =>
        assert.rejects(app.kubectl('annotate', 'configmap/a', 'x=y', '--dry-run=server')),
      );
    });
    const tagOf = async (name) => (await app.get('configmap', name)).data.tag;
    await until(
      'a alone is left',
      120,
      async () =>
        (await tagOf('a')) === '2' &&
        (await tagOf('b')) === '1' &&
        (await app.names('validatingwebhookconfigurations')).length > 0,
    );
    await app.kubectl('delete', 'validatingwebhookconfiguration/down');
    assert.doesNotMatch(await ended, /Not put back|Cannot clean up/);
    assert.equal(await tagOf('a'), '1');
  });
});

suite("a failed release's pods", { concurrency: 4 }, () => {
  const STRATEGIES = {
    rolling: {},
    partition: { rollingUpdate: { partition: 1 } },
    ondelete: { type: 'OnDelete' },
  };
  const cases = ['OrderedReady', 'Parallel', undefined].flatMap((policy) =>
    Object.keys(STRATEGIES)
      .filter((strategy) => policy !== undefined || strategy !== 'partition')
      .flatMap((strategy) => ['never-ready', '2'].map((tag) => ({ policy, strategy, tag }))),
  );
  for (const { policy, strategy, tag } of sample('workloads', cases, 4)) {
    const name = `${policy ?? 'daemons'}-${strategy}-${tag}`.toLowerCase();
    test(`are all replaced when the undo ends: ${name}`, async () => {
      const app = new TestApplication(lab, name);
      const version = (image, updateStrategy) => [
        workload(policy ? 'StatefulSet' : 'DaemonSet', name, {
          tag: image,
          spec: { podManagementPolicy: policy, updateStrategy },
        }),
      ];
      await app.apply(version('1', STRATEGIES[strategy]));
      const release = version(tag, { type: 'RollingUpdate' });
      if (tag === '2') assert.match(await undone(app, release), /^Aborted/);
      else {
        const handle = await app.start(release);
        await until('a stuck pod', 60, async () =>
          (await app.kubectl('get', 'pods', '-o=json')).includes(tag),
        );
        await control({ handle }, 'abort', {});
        assert.match(await handle.result().catch(messageOf), /^Aborted/);
      }
      assert.deepEqual(await app.serving(), ['1', '1']);
      assert.equal((await app.plan(version('1', STRATEGIES[strategy]))).hasChanges, false);
    });
  }

  test('go back before the question, and a retry brings them again', async () => {
    const app = new TestApplication(lab, 'asked');
    const version = (tag) => [
      workload('StatefulSet', 'asked', { tag }),
      object('ConfigMap', 'read', { data: { tag } }),
    ];
    await app.apply(version('1'));
    const handle = await app.start(version('late-crash'), {
      onFailure: 'ask',
      options: { soakSeconds: 300 },
    });
    const { id } = await untilValue(
      () => handle.query('explain'),
      ({ question }) => question,
      120,
      500,
    ).then(({ question }) => question);
    await eventually(async () => assert.deepEqual(await app.serving(), ['1', '1']));
    assert.equal((await app.get('configmap', 'read')).data.tag, '1');
    await control({ handle }, 'decide', { question: id, choice: 'retry' });
    await until('the retry', 60, async () => (await app.get('configmap', 'read')).data.tag !== '1');
    await control({ handle }, 'abort', {});
    await assert.rejects(handle.result());
    assert.deepEqual(await app.serving(), ['1', '1']);
  });

  const claims = {
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim('data', 'ReadWriteOnce').spec }],
  };
  for (const [onFailure, options] of [
    ['ask', { spec: claims }],
    ['keep', { spec: undefined }],
  ] as const)
    test(`keep the new version with --on-failure ${onFailure}${options.spec ? ', if they hold data' : ''}`, async () => {
      const app = new TestApplication(lab, `waits-${onFailure}`);
      const version = (tag) => [
        workload('StatefulSet', 'db', { tag, spec: { ...options.spec, replicas: 0 } }),
        object('ConfigMap', 'read', { data: { tag } }),
        deployment(app.namespace, { tag: tag === '1' ? tag : 'crash-loop' }),
      ];
      await app.apply(version('1'));
      const handle = await app.start(version('2'), { onFailure });
      if (onFailure === 'ask')
        await control({ handle }, 'decide', {
          question: (await waitForQuestion({ handle })).id,
          choice: 'keep',
        });
      await assert.rejects(handle.result());
      assert.equal((await app.get('statefulset', 'db')).spec.template.spec.containers[0].image, 'web:2');
      assert.equal((await app.get('configmap', 'read')).data.tag, '2');
    });

  test('are named if a rollback leaves them to their owner', async () => {
    const app = new TestApplication(lab, 'manual');
    const version = (tag) => [
      workload('StatefulSet', 'manual', { tag, spec: { updateStrategy: STRATEGIES.ondelete } }),
    ];
    await app.apply(version('1'));
    const { spec } = lab.recorded['manual'];
    await app.apply(version('2'));
    // kubectl can wait for ever if a new pod takes the name at once.
    await app.kubectl('delete', 'pod/manual-1', '--wait=false');
    await eventually(async () => assert.deepEqual(await app.serving(), ['1', '2']));
    await assert.rejects(rollBack(app, 'manual', spec), (error) =>
      /leaves 1 of its pods/.test(messageOf(error)),
    );
  });
});

suite('other writers', { concurrency: 4 }, () => {
  const podOf = async (app) => (await app.get('statefulset', app.namespace)).spec.template.spec;
  const patchPod = (app, spec) =>
    app.kubectl(
      'patch',
      `statefulset/${app.namespace}`,
      '--field-manager=operator',
      '-p',
      JSON.stringify({ spec: { template: { spec } } }),
    );

  test("an undo keeps the new volume that another writer's mount needs", async () => {
    const app = new TestApplication(lab, 'mounted');
    const version = (tag, ...more) => [
      workload('StatefulSet', 'mounted', {
        tag,
        pod: { volumes: [{ name: 'first', emptyDir: { sizeLimit: `${tag}Mi` } }, ...more] },
      }),
    ];
    const volumeMounts = [{ name: 'added', mountPath: '/added' }];
    await app.apply(version('1'));
    const error = await undone(app, version('2', { name: 'added', emptyDir: {} }), () =>
      patchPod(app, { containers: [{ name: 'app', volumeMounts }] }),
    );
    assert.match(
      error,
      /\(spec\.template\.spec\.volumes\.added\), because another writer's change depends on it/,
    );
    const { containers, volumes } = await podOf(app);
    assert.deepEqual(
      [containers[0].image, containers[0].volumeMounts, volumes[0].emptyDir],
      ['web:1', volumeMounts, { sizeLimit: '1Mi' }],
    );
  });

  test('an undo names the change of another writer that goes with a new container', async () => {
    const app = new TestApplication(lab, 'erased');
    await app.apply([workload('StatefulSet', 'erased')]);
    const pod = { initContainers: [{ name: 'setup', image: 'job:1' }] };
    const error = await undone(app, [workload('StatefulSet', 'erased', { pod })], () =>
      patchPod(app, { initContainers: [{ name: 'setup', env: [{ name: 'THEIRS', value: 'x' }] }] }),
    );
    assert.match(error, /removed another writer's change.*initContainers\.setup\.env/);
    assert.equal((await podOf(app)).initContainers, undefined);
  });

  test('a Service that an Ingress outside the manifests uses stays, and a port until that Ingress goes', async () => {
    const app = new TestApplication(lab, 'outside');
    const ports = (...list) =>
      object('Service', 'outside', { spec: { selector: { app: 'outside' }, ports: list } });
    const backends = [
      ['extra', { number: 80 }],
      ['outside', { number: 80 }],
      ['outside', { name: 'admin' }],
    ];
    const paths = backends.map(([name, port], at) => ({
      path: `/${at}`,
      pathType: 'Prefix',
      backend: { service: { name, port } },
    }));
    await app.apply([
      deployment('outside'),
      service('extra'),
      ports(
        { name: 'http', port: 80, targetPort: 'http' },
        { name: 'admin', port: 81 },
        { name: 'unused', port: 82 },
      ),
    ]);
    await app.kubectlApply([
      object('Ingress', 'theirs', { spec: { rules: [{ http: { paths } }] } }, 'networking.k8s.io/v1'),
    ]);
    const next = [
      deployment('outside', { tag: '2' }),
      ports({ name: 'http', port: 8000, targetPort: 'http' }),
    ];
    const state = async () => [
      await app.names('services'),
      (await app.get('service', 'outside')).spec.ports.map(({ port }) => port).toSorted(),
    ];
    const planned = await app.plan(next);
    assert.match(
      planned.text,
      /leave +Service outside\/extra, because Ingress "theirs" needs it[^]*keeps port 80, because/,
    );
    await app.apply(next, { planned });
    assert.deepEqual(await state(), [
      ['extra', 'outside'],
      [80, 8000, 81],
    ]);
    assert.equal((await app.plan(next)).hasChanges, false);
    await app.kubectl('delete', 'ingress/theirs');
    await app.apply(next);
    assert.deepEqual(await state(), [['extra', 'outside'], [8000]]);
  });
});

suite('a dead node', () => {
  const setReady = (app, node, status) =>
    app.kubectl(
      'patch',
      `node/${node}`,
      '--subresource=status',
      '-p',
      JSON.stringify({ status: { conditions: [{ type: 'Ready', status }] } }),
    );

  /** Has the node of one of two pods die during the soak of a release that changes both. Returns the operation's error. */
  async function undoneWithout(t, app, ordinal, updateStrategy) {
    const name = app.namespace;
    const apart = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: name } } };
    const pod = {
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
    };
    const version = (tag, strategy) => [
      workload('StatefulSet', name, { tag, pod, spec: { updateStrategy: strategy } }),
    ];
    await app.apply(version('1', updateStrategy));
    const handle = await app.start(version('2', { type: 'RollingUpdate' }), {
      options: { soakSeconds: 300 },
    });
    await untilSoaking(handle);
    const { nodeName } = (await app.get('pod', `${name}-${ordinal}`)).spec;
    await setReady(app, nodeName, 'Unknown');
    t.after(() => setReady(app, nodeName, 'True'));
    // An evicted pod stays until its kubelet confirms that it has stopped.
    await app.kubectl(
      'patch',
      `pod/${name}-${ordinal}`,
      '-p',
      '{"metadata":{"finalizers":["made.up/dead"]}}',
    );
    await app.kubectl('delete', `pod/${name}-${ordinal}`, '--wait=false');
    await control({ handle }, 'abort', {});
    return handle.result().then(() => assert.fail('it was committed'), messageOf);
  }

  test('an undo stops no pod that its StatefulSet would not start again, and fails', async (t) => {
    const app = new TestApplication(lab, 'lost-first');
    const error = await undoneWithout(t, app, 0, { type: 'OnDelete' });
    assert.deepEqual(await app.serving(), ['2']);
    assert.match(error, /new version still runs.*\(lost-first-1\), because .*lost-first-0/);
  });

  test('an undo replaces the pods before the lost one, and names a partition that is not back', async (t) => {
    const app = new TestApplication(lab, 'lost-last');
    const error = await undoneWithout(t, app, 1, { rollingUpdate: { partition: 1 } });
    await eventually(async () => assert.deepEqual(await app.serving(), ['1']));
    assert.match(error, /Not put back: StatefulSet \S+ \(spec\.updateStrategy\.rollingUpdate\.partition\)/);
  });
});

test("a hook's Secret outlasts a release that ends before that hook, and is otherwise replaced as a whole", async () => {
  const app = new TestApplication(lab, 'hooked');
  const version = (tag, fields, migration = '1') => [
    deployment('hooked', { tag }),
    hook(job('first', migration), 'pre-upgrade', { 'helm.sh/hook-weight': '-1' }),
    hook(object('Secret', 'key', fields), 'pre-install,pre-upgrade'),
  ];
  const dataOf = async () => (await app.get('secret', 'key'))?.data;
  const first = { data: { generated: 'YQ==' } };
  await app.apply(version('1', first));
  await app.fails(version('2', first, 'crash-loop'), /Job \S+ has failed/);
  assert.deepEqual(await dataOf(), first.data);
  await app.kubectl('patch', 'secret/key', '-p', '{"data":{"added":"YQ=="}}');
  for (const [tag, value] of Object.entries({ 3: 'Yg==', 4: 'Yw==' })) {
    await app.apply(version(tag, { data: { other: value }, immutable: true }));
    assert.deepEqual(await dataOf(), { other: value });
  }
});

test("a hook's Secret is taken over from Helm once, and not copied by every later release", async () => {
  const app = new TestApplication(lab, 'helmed');
  const key = (value) => hook(object('Secret', 'key', { stringData: { value } }), 'pre-install,pre-upgrade');
  await app.kubectlApply([key('0')], '--server-side', '--field-manager=helm');
  for (const value of ['1', '2']) await app.apply([deployment('helmed'), key(value)]);
  const selector = '--selector=zonewright.dev/previous-secret-of=helmed';
  const copies = await app.kubectl(
    'get',
    'secrets',
    '-n=kube-system',
    selector,
    '-o=jsonpath={..data.value}',
  );
  assert.equal(copies, btoa('0'));
});

test('a kept release names the partition that its way back has left at 0', async () => {
  const app = new TestApplication(lab, 'kept');
  const version = (tag, partition) => [
    workload('StatefulSet', 'kept', { tag, spec: { updateStrategy: { rollingUpdate: { partition } } } }),
  ];
  await app.apply(version('1', 1));
  const handle = await app.start(version('late-crash', 0), {
    options: { soakSeconds: 300 },
    onFailure: 'ask',
  });
  await untilSoaking(handle);
  const { id } = await waitForQuestion({ handle });
  await control({ handle }, 'decide', { question: id, choice: 'keep' });
  assert.match(await handle.result().catch(messageOf), /Not put back: .*partition.*set it to 1 again/);
  assert.equal((await app.get('statefulset', 'kept')).spec.updateStrategy.rollingUpdate.partition, 0);
});
