import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { V1Node } from '@kubernetes/client-node';
import {
  advanceEvictions,
  drainMutations,
  type DrainInput,
  type DrainResult,
} from '../../activities/node/drain-mutations.ts';
import { withDiscovery } from '../../activities/cloud/etcd/discovery.ts';
import { kubernetesErrorReason, retryAfterMs } from '../../activities/cloud/kubernetes/errors.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { podsByNode, UNROUTED_ANNOTATION } from '../../activities/cloud/kubernetes/pods.ts';
import {
  nodeCordonHandler,
  nodeHandler,
  nodeLabelsHandler,
  nodeOutOfServiceHandler,
  nodeWithdrawalHandler,
} from '../../activities/node/node-handlers.ts';
import { nodeQueries } from '../../activities/node/node-queries.ts';
import { NUMBER_LABEL, SERVICE_LABEL, WITHDRAWN_ANNOTATION } from '../../domain/discovery/values.ts';
import { OUT_OF_SERVICE } from '../../domain/resources/node-out-of-service.ts';
import { blockedKey } from '../../domain/zone/kubernetes/drain.ts';
import { makeClusterRules } from './cluster-rules.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { DRAIN_CASES } from './drain-cases.ts';
import { addPod, layOut } from './drained-node.ts';
import { effectRunner, inActivity, SETTINGS, someOwner, untilSettled } from './run-effect.ts';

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
    uid = await untilSettled(async () => (await makeNode()).metadata?.uid ?? '').catch(async () => {
      throw new Error('The API server takes no node');
    });
    await makeClusterRules(access());
    await untilSettled(() => protectedFromEviction());
  });
  after(() => plane.stop());

  const access = () => plane.access.kubernetes;
  const api = () => connectKubernetes(access(), signal);
  const checks = () => nodeQueries(access());
  const makeNode = async (): Promise<V1Node> => {
    try {
      const spec = { providerID: `aws:///us-east-1a/${INSTANCE}` };
      return await api().core.createNode({ body: { metadata: { name: NODE }, spec } });
    } catch {
      throw Object.assign(new Error('not yet'), { type: 'NotYet' });
    }
  };
  const readNode = () => api().core.readNode({ name: NODE });

  test('only the Node object of the very instance is waited for and deleted', async () => {
    const node = effectRunner('node', nodeHandler(access(), SETTINGS));
    const input = { owner: someOwner('node'), plan };
    assert.deepEqual(await node.create(input), { id: uid });
    const other = { ...input, plan: { ...plan, instanceId: 'i-0fffffffffffffff0' } };
    await assert.rejects(node.create(other), { type: 'ForeignResource' });
    await node.delete(other);
    assert.equal((await readNode()).metadata?.uid, uid);
    const absent = { ...input, plan: { node: 'i-0a.worker.zone.local', instanceId: 'i-0a' } };
    await assert.rejects(node.create(absent), /waiting for node "i-0a.worker.zone.local" to register/);
    await node.delete(absent);
  });

  test('a cordon is undone by who made it, and leaves a node cordoned that was so before', async () => {
    const cordon = effectRunner('node-cordon', nodeCordonHandler(access(), SETTINGS));
    const mine = { owner: someOwner('cordon'), plan };
    const theirs = { owner: someOwner('cordon'), plan };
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

  test('labels are set and taken away once, and an undo restores what was there', async () => {
    const effect = effectRunner('node-labels', nodeLabelsHandler(access(), SETTINGS));
    const keys = ['example.com/a', 'example.com/b'];
    const now = () => inActivity(() => checks()['node.labels']({ ...plan, keys }));
    const byHand = (value: string) =>
      api().core.patchNode({ name: NODE, body: { metadata: { labels: { 'example.com/b': value } } } });
    await byHand('there');
    const [labels, before_] = [{ 'example.com/a': 'new', 'example.com/b': null }, await now()];
    assert.deepEqual(before_, { 'example.com/a': null, 'example.com/b': 'there' });
    const input = { owner: someOwner('labels'), plan: { ...plan, labels, before: before_ } };
    const ref = await effect.create(input);
    assert.deepEqual(await effect.create(input), ref);
    assert.deepEqual(await now(), labels);
    await effect.delete({ ...input, known: ref });
    await effect.delete({ ...input, known: ref });
    assert.deepEqual(await now(), before_);

    await byHand('changed');
    await assert.rejects(effect.create(input), {
      type: 'ForeignResource',
      message: /somebody else has labelled it/,
    });
    await effect.delete({ ...input, known: ref });
    assert.equal((await now())['example.com/b'], 'changed');
    const malformed = {
      ...plan,
      labels: { 'example.com/a': 'not a value' },
      before: { 'example.com/a': null },
    };
    await assert.rejects(effect.create({ ...input, plan: malformed }), /a valid label must be/i);
  });

  test('an out-of-service taint comes and goes, beside the others', async () => {
    const off = effectRunner('node-out-of-service', nodeOutOfServiceHandler(access(), SETTINGS));
    const input = { owner: someOwner('off'), plan };
    const taints = async () => (await readNode()).spec?.taints?.map(({ key }) => key) ?? [];
    const others = await taints();
    await off.create(input);
    await off.create(input);
    assert.deepEqual((await taints()).toSorted(), [...others, OUT_OF_SERVICE].toSorted());
    await off.delete(input);
    await off.delete(input);
    assert.deepEqual(await taints(), others);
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

  suite('what becomes of a pod when', () => {
    for (const [at, one] of DRAIN_CASES.entries())
      test(one.when, async () => {
        const { namespace: own, ...there } = await layOut(api(), at, one);
        const seen = await inActivity(() => checks()['node.look'](there));
        const { skipBudgets = false, cordonedAt = new Date().toISOString() } = one;
        const drained = await drain({ ...there, skipBudgets, cordonedAt });
        const left = (await api().core.listNamespacedPod({ namespace: own })).items;
        const why = new Map(drained.blocked.map(({ pod, because }) => [pod.split('/')[1], because]));
        for (const [name, fate] of Object.entries(one.then)) {
          const pod = left.find(({ metadata }) => metadata?.name === name);
          const isEnding = pod?.metadata?.deletionTimestamp !== undefined && drained.state === 'left';
          const became = !pod ? 'gone' : (why.get(name) ?? (isEnding ? 'ending' : 'untouched'));
          assert.ok(became === fate || (one.unforeseen && became.includes(fate)), `${name}: ${became}`);
          if (became === 'ending') assert.ok(Date.parse(drained.until ?? '') > Date.now());
        }
        // The plan has said the same, word for word, before anything was asked of the API server.
        if (!one.unforeseen && !skipBudgets) assert.deepEqual(seen.blocked, drained.blocked);
      });
  });

  test('an API server that has too much to do is no budget: each pod gets its turn', async () => {
    const pods = Object.fromEntries(Array.from({ length: 6 }, (_, at) => [`web-${at}`, {}]));
    const there = await layOut(api(), 900, { when: '', pods, then: {} });
    const { core } = connectKubernetes(plane.asSomebody, signal);
    const body = { metadata: { name: 'web-0' } };
    const eviction = { name: 'web-0', namespace: 'case-900', body, dryRun: 'All' };
    const ask = () => core.createNamespacedPodEviction(eviction).catch((error: unknown) => error);
    const refusal = await untilSettled(async () => {
      const answers = await Promise.all(Object.keys(pods).map(ask));
      const refused = answers.find((answer) => answer instanceof Error);
      if (refused !== undefined) return refused;
      throw Object.assign(new Error('it took them all'), { type: 'NotYet' });
    });
    assert.match(kubernetesErrorReason(refusal), /^429: Too many requests/);
    assert.ok(retryAfterMs(refusal) >= 1_000);
    await untilSettled(async () => {
      const { state, blocked } = await drain(there, { as: plane.asSomebody });
      for (const { because } of blocked) assert.match(because, /^429: /);
      if (state !== 'empty') throw Object.assign(new Error(state), { type: 'NotYet' });
    });
  });

  test('a pod that took the name of another since is not touched; one that is gone blocks nothing', async () => {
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

  test('a drain answers when other pods than known are blocked, and otherwise waits', async () => {
    const there = await layOut(api(), 901, { when: '', pods: { web: {} }, budgets: { b: {} }, then: {} });
    const unknown = { ready: false, blocked: '' };
    await assert.rejects(
      drain({ ...there, known: unknown }),
      /waiting for 1 pod to .*The disruption budget b/,
    );
    const told = await drain({ ...there, known: unknown }, { age: 30_000 });
    const known = { ready: false, blocked: blockedKey(told.blocked) };
    await assert.rejects(drain({ ...there, known }, { age: 30_000 }), { type: 'NotYet' });
    const gone = { state: 'gone', ready: false, blocked: [] };
    assert.deepEqual(await drain({ ...there, uid: 'of-another' }), gone);
  });

  test('a node is empty once its kubelet has unmounted the volumes of the pods that left', async () => {
    const there = await layOut(api(), 910, { when: '', pods: {}, then: {} });
    const reports = (ready: string, volumesInUse: string[]) =>
      api().core.patchNodeStatus({
        name: there.node,
        body: { status: { conditions: [{ type: 'Ready', status: ready }], volumesInUse } },
      });
    const waits = () => drain({ ...there, known: { ready: true, blocked: '' } });
    await reports('True', ['vol-1']);
    await assert.rejects(waits(), /to unmount vol-1/);
    assert.equal((await drain(there)).state, 'empty', 'not past the deadline');
    await reports('Unknown', ['vol-1']);
    assert.equal((await waits()).state, 'empty', 'nor for a kubelet that says nothing');
    await reports('True', []);
    assert.equal((await waits()).state, 'empty');
    await reports('True', ['vol-1']);
    const place = { ...there, name: 'log' };
    await addPod(api(), place, { controller: 'DaemonSet', claim: 'logs' });
    assert.equal((await waits()).state, 'empty', 'nor for that of a pod which stays');
  });

  suite('an instance of a service', () => {
    const SERVICE = { [SERVICE_LABEL]: 'web' };
    const numbered = (number: number) => ({ ...SERVICE, [NUMBER_LABEL]: String(number) });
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
      pods: Object.fromEntries([1, 2, 3].map((number) => [`web-${number}`, { labels: numbered(number) }])),
    };
    /** What projector and router would write; the router is as far as it says, else up to date. */
    async function route(hosts: readonly number[], drainSeconds: number, drained?: number): Promise<number> {
      return withDiscovery(plane.access.discovery, async (client) => {
        const definition = { scheme: 'http', port: 80, drainSeconds };
        await client.put('/definitions/web').value(JSON.stringify(definition));
        await client.delete().prefix('/services/web/hosts/');
        await client.put('/services/web/scheme').value('http');
        for (const host of hosts) await client.put(`/services/web/hosts/${host}`).value(`10.0.0.${host}:80`);
        const { header } = await client.put('/projector/changed').value('now').exec();
        const revision = Number(header.revision);
        await client.put('/borders/i-0b0').value('{"name":"border-0"}');
        const report = { revision, drained: drained ?? revision, at: new Date().toISOString() };
        await client.put('/routers/i-0b0').value(JSON.stringify(report));
        return revision;
      });
    }
    test('is seen on its node, beside what else runs there, however many pages the pods are', async () => {
      const others = { job: { phase: 'Succeeded' }, dns: { controller: 'DaemonSet' } };
      const { node } = await layOut(api(), 904, { ...three, pods: { ...three.pods, ...others } });
      const seen = await inActivity(() => checks()['nodes.look']({}));
      const mine = seen.find((one) => one.node === node);
      assert.equal(mine?.pods, 4);
      assert.deepEqual(
        mine.instances.map(({ instance, ready }) => [instance, ready]),
        [1, 2, 3].map((number) => [`web@${number}`, true]),
      );
      assert.equal(mine.unready, 'it has not reported yet');
      const names = async (page?: number) =>
        ((await podsByNode(api(), page)).get(node) ?? []).map(({ pod }) => pod);
      assert.deepEqual(await names(2), await names());
    });

    const why = ({ blocked }: DrainResult) => blocked.map(({ pod, by }) => `${pod.split('/')[1]} ${by}`);
    const podsOf = async (own: string) => (await api().core.listNamespacedPod({ namespace: own })).items;

    test('goes once routers have forgotten it and nobody needs it, or its time is over', async () => {
      const { namespace: own, ...there } = await layOut(api(), 902, three);
      await route([1, 2, 3], 300);
      // The budget is told late that one is withdrawn: no second one follows.
      for (const reason of [/just been withdrawn/, /still announced/]) {
        const drained = await drain(there);
        assert.deepEqual(why(drained), ['web-1 routers', 'web-2 eviction', 'web-3 eviction']);
        assert.match(drained.blocked[0]?.because ?? '', reason);
        assert.match(drained.blocked[1]?.because ?? '', /web needs 2 healthy pods and has 2 currently/);
      }
      // A request of minutes is in flight: a process of the router still has its connection.
      const before = await route([2, 3], 300, 1);
      const draining = await drain(there);
      assert.deepEqual(why(draining), ['web-2 eviction', 'web-3 eviction']);
      assert.ok(Date.parse(draining.until ?? '') > Date.now() + 290_000);
      assert.equal((await drain(there)).until, draining.until);
      assert.equal((await podsOf(own)).length, 3);
      await route([2, 3], 300, before);
      await drain(there);
      assert.deepEqual(
        (await podsOf(own)).map(({ metadata }) => metadata?.name),
        ['web-2', 'web-3'],
      );
    });

    test('is announced again when the removal is given up, and withdrawn anew by the next', async () => {
      const { namespace: own, ...there } = await layOut(api(), 903, three);
      await route([1, 2, 3], 0);
      const withdrawal = effectRunner('node-withdrawal', nodeWithdrawalHandler(access()));
      const owner = someOwner('withdrawal');
      const input = { owner, plan: { node: there.node, instanceId: there.instanceId } };
      await withdrawal.create(input);
      const notes = async () =>
        (await podsOf(own)).flatMap(({ metadata }) => Object.keys(metadata?.annotations ?? {}));
      await drain({ ...there, operation: owner.operation });
      await route([2, 3], 0, 1);
      await drain({ ...there, operation: owner.operation });
      assert.deepEqual(await notes(), [UNROUTED_ANNOTATION, WITHDRAWN_ANNOTATION]);
      await withdrawal.delete(input);
      await withdrawal.delete(input);
      assert.deepEqual(await notes(), []);
      // Its connections may take no time at all: it goes although the router is not done.
      await drain(there);
      await drain(there);
      await drain(there);
      assert.equal((await podsOf(own)).length, 2);
    });
  });

  /** Resolves once the policy is in force, which the server says a moment after it has taken it. */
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
