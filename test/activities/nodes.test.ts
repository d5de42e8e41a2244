import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { V1Node } from '@kubernetes/client-node';
import { drainMutations, type DrainInput, type DrainResult } from '../../activities/node/drain-mutations.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { kubernetesErrorReason, retryAfterMs } from '../../activities/cloud/kubernetes/errors.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { podsByNode, UNROUTED_ANNOTATION } from '../../activities/cloud/kubernetes/pods.ts';
import {
  nodeAdmissionHandler,
  nodeCordonHandler,
  nodeHandler,
  nodeLabelsHandler,
  nodeOutOfServiceHandler,
  nodeDeregistrationHandler,
} from '../../activities/node/node-handlers.ts';
import { readClusterSnapshot } from '../../activities/autoscaling/snapshot.ts';
import { nodeQueries } from '../../activities/node/node-queries.ts';
import {
  INSTANCE_NUMBER_LABEL,
  SERVICE_LABEL,
  DEREGISTERED_ANNOTATION,
} from '../../domain/discovery/values.ts';
import { OUT_OF_SERVICE_TAINT } from '../../domain/resources/node-out-of-service.ts';
import { blockedPodsFingerprint } from '../../domain/zone/kubernetes/drain.ts';
import { createEvictionRules } from './eviction-rules.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { DRAIN_CASES } from './drain-cases.ts';
import { addPod, createDrainCase } from './drained-node.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';
import { advanceEvictions } from '../../activities/node/evictions.ts';

const INSTANCE = 'i-0123456789abcdef0';
const NODE = `${INSTANCE}.worker.zone.local`;
const plan = { node: NODE, instanceId: INSTANCE };
const namespace = 'default';
const signal = new AbortController().signal;

suite('draining a node', () => {
  let plane: ControlPlane;
  let uid = '';
  before(async () => {
    plane = await startControlPlane();
    uid = await retryActivity(async () => (await createNode()).metadata?.uid ?? '').catch(async () => {
      throw new Error('The API server did not accept the node');
    });
    await createEvictionRules(access());
    await retryActivity(() => protectedFromEviction());
  });
  after(() => plane.stop());

  const access = () => plane.access.kubernetes;
  const api = () => connectKubernetes(access(), signal);
  const checks = () => nodeQueries(access());
  const createNode = async (): Promise<V1Node> => {
    try {
      const spec = { providerID: `aws:///us-east-1a/${INSTANCE}` };
      return await api().core.createNode({ body: { metadata: { name: NODE }, spec } });
    } catch {
      throw Object.assign(new Error('not yet'), { type: 'NotYet' });
    }
  };
  const readNode = () => api().core.readNode({ name: NODE });

  test('waits for and deletes only the Node object of the planned instance', async () => {
    const node = handlerRunner('node', nodeHandler(access(), SETTINGS));
    const input = { owner: uniqueOwner('node'), plan };
    assert.deepEqual(await node.create(input), { id: uid });
    const other = { ...input, plan: { ...plan, instanceId: 'i-0fffffffffffffff0' } };
    await assert.rejects(node.create(other), { type: 'ForeignResource' });
    await node.delete(other);
    assert.equal((await readNode()).metadata?.uid, uid);
    const absent = { ...input, plan: { node: 'i-0a.worker.zone.local', instanceId: 'i-0a' } };
    await assert.rejects(node.create(absent), /waiting for node "i-0a.worker.zone.local" to register/);
    await node.delete(absent);
  });

  test('undoes only its own cordon, and leaves an already cordoned node cordoned', async () => {
    const cordon = handlerRunner('node-cordon', nodeCordonHandler(access(), SETTINGS));
    const mine = { owner: uniqueOwner('cordon'), plan };
    const theirs = { owner: uniqueOwner('cordon'), plan };
    const isCordoned = async () => (await readNode()).spec?.unschedulable === true;
    await cordon.create(mine);
    await cordon.create(mine);
    assert.equal(await isCordoned(), true);
    await cordon.delete(theirs);
    assert.equal(await isCordoned(), true);
    await cordon.delete(mine);
    await cordon.delete(mine);
    assert.equal(await isCordoned(), false);
    await api().core.patchNode({ name: NODE, body: { spec: { unschedulable: true } } });
    await cordon.create(mine);
    await cordon.delete(mine);
    assert.equal(await isCordoned(), true);
    await api().core.patchNode({ name: NODE, body: { spec: { unschedulable: null } } });
  });

  test('admitting a restored node lifts the cordon of an operation that has ended', async () => {
    await handlerRunner('node-cordon', nodeCordonHandler(access(), SETTINGS)).create({
      owner: uniqueOwner('cordon'),
      plan,
    });
    const admission = handlerRunner('node-admission', nodeAdmissionHandler(access(), SETTINGS));
    await admission.create({ owner: uniqueOwner('admission'), plan: { ...plan, labels: {} } });
    assert.equal((await readNode()).spec.unschedulable, undefined);
  });

  test('sets and removes labels idempotently, and the undo restores the previous values', async () => {
    const labelsRunner = handlerRunner('node-labels', nodeLabelsHandler(access(), SETTINGS));
    const keys = ['example.com/a', 'example.com/b'];
    const now = () => inActivity(() => checks()['node.labels']({ ...plan, keys }));
    const byHand = (value: string) =>
      api().core.patchNode({ name: NODE, body: { metadata: { labels: { 'example.com/b': value } } } });
    await byHand('there');
    const labels = { 'example.com/a': 'new', 'example.com/b': null };
    const before_ = await now();
    assert.deepEqual(before_, { 'example.com/a': null, 'example.com/b': 'there' });
    const input = { owner: uniqueOwner('labels'), plan: { ...plan, labels, before: before_ } };
    const ref = await labelsRunner.create(input);
    assert.deepEqual(await labelsRunner.create(input), ref);
    assert.deepEqual(await now(), labels);
    await labelsRunner.delete({ ...input, known: ref });
    await labelsRunner.delete({ ...input, known: ref });
    assert.deepEqual(await now(), before_);

    await byHand('changed');
    await assert.rejects(labelsRunner.create(input), {
      type: 'ForeignResource',
      message: /its labels were changed outside this operation/,
    });
    await labelsRunner.delete({ ...input, known: ref });
    assert.equal((await now())['example.com/b'], 'changed');
    const malformed = {
      ...plan,
      labels: { 'example.com/a': 'not a value' },
      before: { 'example.com/a': null },
    };
    await assert.rejects(labelsRunner.create({ ...input, plan: malformed }), /a valid label must be/i);
  });

  test('adds and removes the out-of-service taint without changing other taints', async () => {
    const off = handlerRunner('node-out-of-service', nodeOutOfServiceHandler(access(), SETTINGS));
    const input = { owner: uniqueOwner('off'), plan };
    const taints = async () => (await readNode()).spec?.taints?.map(({ key }) => key) ?? [];
    const others = await taints();
    await off.create(input);
    await off.create(input);
    assert.deepEqual((await taints()).toSorted(), [...others, OUT_OF_SERVICE_TAINT].toSorted());
    await off.delete(input);
    await off.delete(input);
    assert.deepEqual(await taints(), others);
  });

  test('counts the host path of a pod that is on no node, or that a Deployment lacks, as data', async () => {
    const spec = {
      volumes: [{ name: 'db', hostPath: { path: '/data/db' } }],
      containers: [{ name: 'db', image: 'db', volumeMounts: [{ name: 'db', mountPath: '/db' }] }],
    };
    const metadata = { name: 'db' };
    const labels = { app: 'db' };
    const held = async () =>
      (await inActivity(() => checks()['node.look'](plan))).data?.map(({ what }) => what);
    const expected = ['host path /data/db of default/db (its pod is on no node)'];
    await api().core.createNamespacedPod({ namespace, body: { metadata, spec } });
    assert.deepEqual(await held(), expected);
    await api().core.deleteNamespacedPod({ namespace, name: 'db', gracePeriodSeconds: 0 });
    const template = { metadata: { labels }, spec };
    await api().apps.createNamespacedDeployment({
      namespace,
      body: { metadata, spec: { selector: { matchLabels: labels }, template } },
    });
    assert.deepEqual(await held(), expected);
    const body = { spec: { template: { spec: { nodeSelector: { pool: 'other' } } } } };
    await api().apps.patchNamespacedDeployment({ namespace, name: 'db', body });
    assert.equal(await held(), undefined);
    await api().apps.deleteNamespacedDeployment({ namespace, name: 'db' });
  });

  const drain = (changes: Partial<DrainInput> = {}, { age = 0, as = plane.access.kubernetes } = {}) =>
    inActivity(
      () =>
        drainMutations({ ...plane.access, kubernetes: as })['node.drain']({
          ...plan,
          uid,
          operation: 'remove-it.1',
          cordonedAt: new Date().toISOString(),
          ...changes,
        }),
      { age },
    );

  /** A ready node with these pods, and why a scale-down would keep it. */
  async function readyNode(at: number, pods = {}) {
    const { namespace: own, ...target } = await createDrainCase(api(), at, { when: '', pods, then: {} });
    const status = { conditions: [{ type: 'Ready', status: 'True' }] };
    await api().core.patchNodeStatus({ name: target.node, body: { status } });
    const whyStays = async () =>
      (await readClusterSnapshot(api())).nodes.find(({ instanceId }) => instanceId === target.instanceId)
        ?.staysBecause;
    return { own, target, whyStays };
  }

  test('counts the host path of an idle workload as data of the only node that it selects', async () => {
    const { own, target, whyStays } = await readyNode(800);
    const label = (name: string, role: string | null) =>
      api().core.patchNode({ name, body: { metadata: { labels: { role } } } });
    const held = async (node = target) =>
      (await inActivity(() => checks()['node.look'](node))).data?.length ?? 0;
    const labels = { app: 'db' };
    const volumes = [{ name: 'db', hostPath: { path: '/data/db' } }];
    const containers = [{ name: 'db', image: 'db', volumeMounts: [{ name: 'db', mountPath: '/db' }] }];
    const pod = { volumes, containers, nodeSelector: { role: 'db' } };
    const spec = {
      replicas: 0,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
    };
    const jobTemplate = { spec: { template: { spec: { ...pod, restartPolicy: 'Never' } } } };
    const named = <S>(one: S) => ({ namespace: own, body: { metadata: { name: 'db' }, spec: one } });
    await api().apps.createNamespacedDeployment(named(spec));
    await api().apps.createNamespacedStatefulSet(named(spec));
    await api().batch.createNamespacedCronJob(named({ schedule: '@daily', jobTemplate }));
    await label(target.node, 'db');
    assert.deepEqual([await held(), await held({ ...plan, uid })], [3, 0]);
    assert.match((await whyStays()) ?? '', /holds the host path \/data\/db of case-800\/db/);
    await label(NODE, 'db');
    assert.deepEqual([await held(), await whyStays()], [0, undefined]);
    await Promise.all([label(NODE, null), label(target.node, null)]);
  });

  test('a scale-down spares the only ready pod of a workload, unless it is safe to evict', async () => {
    const { own, target, whyStays } = await readyNode(801, { db: { controller: 'StatefulSet' } });
    const scaleDown = () => drain({ ...target, scaleDownSince: new Date().toISOString() });
    const only = /it has the only ready pod of StatefulSet case-801\/owner/;
    assert.match((await whyStays()) ?? '', only);
    await assert.rejects(scaleDown(), only);
    await addPod(api(), { namespace: own, node: 'elsewhere', name: 'db-1' }, { controller: 'StatefulSet' });
    assert.equal(await whyStays(), undefined);
    await api().core.deleteNamespacedPod({ namespace: own, name: 'db-1' });
    const annotations = { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'true' };
    await api().core.patchNamespacedPod({ namespace: own, name: 'db', body: { metadata: { annotations } } });
    assert.equal(await whyStays(), undefined);
    await scaleDown();
    assert.deepEqual((await api().core.listNamespacedPod({ namespace: own })).items, []);
  });

  suite('has the expected outcome when', () => {
    for (const [at, one] of DRAIN_CASES.entries())
      test(one.when, async () => {
        const { namespace: own, ...target } = await createDrainCase(api(), at, one);
        const seen = await inActivity(() => checks()['node.look'](target));
        const { skipBudgets = false, cordonedAt = new Date().toISOString() } = one;
        const drained = await drain({ ...target, skipBudgets, cordonedAt });
        const left = (await api().core.listNamespacedPod({ namespace: own })).items;
        const blockers = new Map(drained.blocked.map(({ pod, because }) => [pod.split('/')[1], because]));
        for (const [name, expected] of Object.entries(one.then)) {
          const pod = left.find(({ metadata }) => metadata?.name === name);
          const isEnding = pod?.metadata?.deletionTimestamp !== undefined && drained.state === 'left';
          const actual = !pod ? 'gone' : (blockers.get(name) ?? (isEnding ? 'ending' : 'untouched'));
          assert.ok(
            actual === expected || (one.unforeseen && actual.includes(expected)),
            `${name}: ${actual}`,
          );
          if (actual === 'ending') assert.ok(Date.parse(drained.until ?? '') > Date.now());
        }
        // The plan must have predicted exactly the same blocked pods and reasons.
        if (!one.unforeseen && !skipBudgets) assert.deepEqual(seen.blocked, drained.blocked);
      });
  });

  test('retries evictions that the API server throttles, and does not blame a disruption budget', async () => {
    const pods = Object.fromEntries(Array.from({ length: 6 }, (_, at) => [`web-${at}`, {}]));
    const target = await createDrainCase(api(), 900, { when: '', pods, then: {} });
    const { core } = connectKubernetes(plane.asUnprivileged, signal);
    const body = { metadata: { name: 'web-0' } };
    const eviction = { name: 'web-0', namespace: 'case-900', body, dryRun: 'All' };
    const dryRunEviction = () => core.createNamespacedPodEviction(eviction).catch((error: unknown) => error);
    const refusal = await retryActivity(async () => {
      const answers = await Promise.all(Object.keys(pods).map(dryRunEviction));
      const refused = answers.find((answer) => answer instanceof Error);
      if (refused !== undefined) return refused;
      throw Object.assign(new Error('no eviction was throttled'), { type: 'NotYet' });
    });
    assert.match(kubernetesErrorReason(refusal), /^429: Too many requests/);
    assert.ok(retryAfterMs(refusal) >= 1_000);
    await retryActivity(async () => {
      const { state, blocked } = await drain(target, { as: plane.asUnprivileged });
      for (const { because } of blocked) assert.match(because, /^429: /);
      if (state !== 'empty') throw Object.assign(new Error(state), { type: 'NotYet' });
    });
  });

  test('does not evict a new pod with the same name, and is not blocked by a deleted pod', async () => {
    const place = { namespace, node: NODE, name: 'again' };
    await addPod(api(), place, {});
    const first = await api().core.readNamespacedPod(place);
    await api().core.deleteNamespacedPod(place);
    const evict = () =>
      inActivity(() => advanceEvictions(plane.access, [first], { operation: 'it' }, signal));
    assert.deepEqual(await evict(), [{}]);
    await addPod(api(), place, {});
    const [left] = await evict();
    assert.match(left?.blocked?.because ?? '', /UID in (the )?precondition/i);
    assert.notEqual((await api().core.readNamespacedPod(place)).metadata?.uid, first.metadata?.uid);
    await api().core.deleteNamespacedPod(place);
  });

  test('returns when the set of blocked pods changes, and otherwise keeps waiting', async () => {
    const target = await createDrainCase(api(), 901, {
      when: '',
      pods: { web: {} },
      budgets: { b: {} },
      then: {},
    });
    const unknown = { ready: false, blocked: '' };
    await assert.rejects(
      drain({ ...target, known: unknown }),
      /waiting for 1 pod to .*The disruption budget b/,
    );
    const result = await drain({ ...target, known: unknown }, { age: 30_000 });
    const known = { ready: false, blocked: blockedPodsFingerprint(result.blocked) };
    await assert.rejects(drain({ ...target, known }, { age: 30_000 }), { type: 'NotYet' });
    const gone = { state: 'gone', ready: false, blocked: [] };
    assert.deepEqual(await drain({ ...target, uid: 'of-another' }), gone);
  });

  test('treats a node as empty once the kubelet has unmounted the volumes of evicted pods', async () => {
    const target = await createDrainCase(api(), 910, { when: '', pods: {}, then: {} });
    const reports = (ready: string, volumesInUse: string[]) =>
      api().core.patchNodeStatus({
        name: target.node,
        body: { status: { conditions: [{ type: 'Ready', status: ready }], volumesInUse } },
      });
    const waits = () => drain({ ...target, known: { ready: true, blocked: '' } });
    await reports('True', ['vol-1']);
    await assert.rejects(waits(), /to unmount vol-1/);
    assert.equal((await drain(target)).state, 'empty', 'does not wait past the deadline');
    await reports('Unknown', ['vol-1']);
    assert.equal((await waits()).state, 'empty', 'does not wait for an unresponsive kubelet');
    await reports('True', []);
    assert.equal((await waits()).state, 'empty');
    await reports('True', ['vol-1']);
    const place = { ...target, name: 'log' };
    await addPod(api(), place, { controller: 'DaemonSet', claim: 'logs' });
    assert.equal((await waits()).state, 'empty', 'does not wait for the volume of a DaemonSet pod');
  });

  suite('a service instance', () => {
    const SERVICE = { [SERVICE_LABEL]: 'web' };
    const numbered = (number: number) => ({
      controller: 'StatefulSet',
      labels: { ...SERVICE, [INSTANCE_NUMBER_LABEL]: String(number) },
    });
    const budgets = {
      web: {
        spec: { selector: { matchLabels: SERVICE }, unhealthyPodEvictionPolicy: 'AlwaysAllow' },
        status: { disruptionsAllowed: 1, currentHealthy: 3, desiredHealthy: 2, expectedPods: 3 },
      },
    };
    const three = {
      when: '',
      budgets,
      then: {},
      pods: Object.fromEntries([1, 2, 3].map((number) => [`web-${number}`, numbered(number)])),
    };
    /** Writes what the projector and a router would. `draining` has the instances to which the router still has connections. */
    async function route(
      hosts: readonly number[],
      drainSeconds: number,
      draining: number[] = [],
    ): Promise<void> {
      return withDiscoveryEtcd(plane.access.discovery, async (client) => {
        const definition = { scheme: 'http', port: 80, drainSeconds };
        await client.put('/definitions/web').value(JSON.stringify(definition));
        await client.delete().prefix('/services/web/hosts/');
        await client.put('/services/web/scheme').value('http');
        for (const host of hosts) await client.put(`/services/web/hosts/${host}`).value(`10.0.0.${host}:80`);
        const { header } = await client.put('/projector/changed').value('now').exec();
        const revision = Number(header.revision);
        await client.put('/borders/i-0b0').value('{"name":"border-0"}');
        const report = {
          revision,
          drained: revision,
          draining: { web: draining },
          at: new Date().toISOString(),
        };
        await client.put('/routers/i-0b0').value(JSON.stringify(report));
      });
    }
    test("is listed with the node's other pods, regardless of page size", async () => {
      const others = { job: { phase: 'Succeeded' }, dns: { controller: 'DaemonSet' } };
      const { node } = await createInstances(904, others);
      const seen = await inActivity(() => checks()['nodes.look']({}));
      const mine = seen.find((one) => one.node === node);
      assert.equal(mine?.pods, 4);
      assert.deepEqual(
        mine.instances.map(({ instance, ready }) => [instance, ready]),
        [1, 2, 3].map((number) => [`web@${number}`, true]),
      );
      assert.equal(mine.unready, 'the kubelet has not reported yet');
      const names = async (page?: number) =>
        ((await podsByNode(api(), page)).get(node) ?? []).map(({ pod }) => pod);
      assert.deepEqual(await names(2), await names());
    });

    const blockers = ({ blocked }: DrainResult) => blocked.map(({ pod, by }) => `${pod.split('/')[1]} ${by}`);
    const podsOf = async (own: string) =>
      (await api().core.listNamespacedPod({ namespace: own, labelSelector: SERVICE_LABEL })).items;

    /** Replaces the instances of an earlier test: services have only one namespace. */
    async function createInstances(at: number, others = {}) {
      await api().core.deleteCollectionNamespacedPod({ namespace, labelSelector: SERVICE_LABEL });
      await api().policy.deleteCollectionNamespacedPodDisruptionBudget({ namespace });
      return createDrainCase(api(), at, { ...three, pods: { ...three.pods, ...others } }, namespace);
    }

    test('in another namespace is an ordinary pod with copied labels', async () => {
      const pods = { 'web-1': numbered(1) };
      const { namespace: own, ...target } = await createDrainCase(api(), 905, {
        ...three,
        budgets: {},
        pods,
      });
      await route([1], 300);
      assert.deepEqual(blockers(await drain(target)), []);
      assert.deepEqual(await podsOf(own), []);
    });

    test('is evicted once routers have dropped it and its connections have closed', async () => {
      const { namespace: own, ...target } = await createInstances(902);
      await route([1, 2, 3], 300);
      // The budget's status lags behind the deregistration, but no second instance may be deregistered.
      for (const reason of [/just been deregistered/, /still registered/]) {
        const drained = await drain(target);
        assert.deepEqual(blockers(drained), ['web-1 routers', 'web-2 eviction', 'web-3 eviction']);
        assert.match(drained.blocked[0]?.because ?? '', reason);
        assert.match(drained.blocked[1]?.because ?? '', /web needs 2 healthy pods and has 2 currently/);
      }
      // A long request is in flight: a router process still has its connection open.
      await route([2, 3], 300, [1]);
      const draining = await drain(target);
      assert.deepEqual(blockers(draining), ['web-2 eviction', 'web-3 eviction']);
      assert.ok(Date.parse(draining.until ?? '') > Date.now() + 290_000);
      assert.equal((await drain(target)).until, draining.until);
      assert.equal((await podsOf(own)).length, 3);
      await route([2, 3], 300);
      await drain(target);
      assert.deepEqual(
        (await podsOf(own)).map(({ metadata }) => metadata?.name),
        ['web-2', 'web-3'],
      );
    });

    test('is registered again if the removal is undone, and deregistered by the next removal', async () => {
      const { namespace: own, ...target } = await createInstances(903);
      await route([1, 2, 3], 0);
      const withdrawal = handlerRunner('node-withdrawal', nodeDeregistrationHandler(access()));
      const owner = uniqueOwner('withdrawal');
      const input = { owner, plan: { node: target.node, instanceId: target.instanceId } };
      await withdrawal.create(input);
      const annotationKeys = async () =>
        (await podsOf(own)).flatMap(({ metadata }) => Object.keys(metadata?.annotations ?? {}));
      await drain({ ...target, operation: owner.operation });
      await route([2, 3], 0, [1]);
      await drain({ ...target, operation: owner.operation });
      assert.deepEqual(await annotationKeys(), [UNROUTED_ANNOTATION, DEREGISTERED_ANNOTATION]);
      await withdrawal.delete(input);
      await withdrawal.delete(input);
      assert.deepEqual(await annotationKeys(), []);
      // With a drain time of 0, the pod is evicted although the router has not finished.
      await drain(target);
      await drain(target);
      await drain(target);
      assert.equal((await podsOf(own)).length, 2);
    });
  });

  /** Throws NotYet until the admission policy is enforced, which happens shortly after it is created. */
  async function protectedFromEviction(): Promise<void> {
    const body = { metadata: { name: 'protected' }, deleteOptions: { dryRun: ['All'] } };
    const eviction = { name: 'protected', namespace, body, dryRun: 'All' };
    const refusal: unknown = await api()
      .core.createNamespacedPodEviction(eviction)
      .catch((error: unknown) => error);
    if (!kubernetesErrorReason(refusal).includes('it is protected'))
      throw Object.assign(new Error('not yet'), { type: 'NotYet' });
  }
});
