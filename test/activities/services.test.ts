import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { serviceMutations } from '../../activities/service/service-mutations.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { connectToRespondingEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { sendApiServerGetRequest } from '../../activities/cloud/kubernetes/client.ts';
import { syncHostPortIngressIps } from '../../activities/cloud/kubernetes/worker-ports.ts';
import { withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { disruptionBudgetHandler } from '../../activities/service/disruption-budget-handler.ts';
import { serviceDefinitionHandler } from '../../activities/service/definition-handlers.ts';
import {
  serviceGenerationHandler,
  serviceScaleDownHandler,
  serviceDeregistrationHandler,
} from '../../activities/service/rollout-handlers.ts';
import { asReadOnlyActivities } from '../../activities/runtime/wrappers.ts';
import { serviceQueries } from '../../activities/service/service-queries.ts';
import {
  InstancePodWatch,
  listInstancePods,
  setPodsDeregistered,
} from '../../activities/service/instance-pods.ts';
import { connectKubernetesClients, readStatefulSet } from '../../activities/service/stateful-sets.ts';
import { routingDefinitionKey } from '../../domain/discovery/keys.ts';
import { INSTANCE_NUMBER_LABEL, DEREGISTERED_ANNOTATION } from '../../domain/discovery/values.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  generationLabels,
  SERVICES_NAMESPACE,
  statefulSetName,
  statefulSet,
} from '../../domain/services/kubernetes/objects.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';
import { until } from '../waiting.ts';

const BORDER = 'i-0b0';
const signal = new AbortController().signal;
const spec = parse(
  servicesSchema,
  { web: { containers: [{ name: 'web', image: 'web:1', port: 80 }] } },
  'test',
)['web']!;
const shape = servicePodSettingsOf(spec);
const version = serviceVersionOf(shape);

suite('services on a real API server and etcd', () => {
  let plane: ControlPlane;
  before(async () => {
    plane = await startControlPlane();
    await retryActivity(() =>
      inActivity(async () => (await connectToRespondingEtcdVoters(plane.access.discovery)).close()),
    );
    await retryActivity(async () => {
      try {
        await api().core.readNamespace({ name: SERVICES_NAMESPACE });
      } catch (error) {
        throw Object.assign(new Error('not ready', { cause: error }), { type: 'NotYet' });
      }
    });
  });
  after(() => plane.stop());

  const api = () => connectKubernetesClients(plane.access.kubernetes, signal);
  /** Makes each attempt poll only once. */
  const singlePoll = () => ({ ...plane.access, attemptMs: 0 });
  const queries = () => asReadOnlyActivities(serviceQueries(singlePoll()));
  const mutations = () => serviceMutations(singlePoll());
  const planOf = (service: string, generation: number, first: number, keep = 0) => ({
    service,
    generation,
    version,
    first,
    count: 2,
    keep,
    drainSeconds: 60,
    object: JSON.parse(JSON.stringify(statefulSet({ service, generation, version, first, shape }))) as never,
  });
  const generations = () =>
    handlerRunner('service-generation', serviceGenerationHandler(plane.access, SETTINGS));
  const withdrawals = () =>
    handlerRunner('service-withdrawal', serviceDeregistrationHandler(plane.access, SETTINGS));
  const shrinks = () => handlerRunner('service-shrink', serviceScaleDownHandler(singlePoll(), SETTINGS));

  /** Writes what the projector and a router would write. */
  async function route(
    service: string,
    numbers: readonly number[],
    router?: { revision?: number; draining?: object },
  ) {
    const client = await connectToRespondingEtcdVoters(plane.access.discovery);
    try {
      await client.delete().prefix(`/services/${service}/hosts/`);
      await client.put(`/services/${service}/scheme`).value('http');
      for (const number of numbers)
        await client.put(`/services/${service}/hosts/${number}`).value(`10.0.0.${number}:80`);
      const { header } = await client.put('/projector/changed').value('now').exec();
      const revision = Number(header.revision);
      await client.put(`/borders/${BORDER}`).value('{"name":"border-0"}');
      const report = { revision, drained: revision, at: new Date().toISOString(), ...router };
      await client.put(`/routers/${BORDER}`).value(JSON.stringify(report));
      return revision;
    } finally {
      client.close();
    }
  }
  async function write(key: string, value: string | undefined) {
    const client = await connectToRespondingEtcdVoters(plane.access.discovery);
    await (value === undefined ? client.delete().key(key).exec() : client.put(key).value(value).exec());
    client.close();
  }

  /** Creates the pods that the StatefulSet controller would create. */
  async function createPods(
    service: string,
    generation: number,
    numbers: readonly number[],
    isUp = true,
    nodeName?: string,
  ) {
    for (const number of numbers) {
      const name = `${statefulSetName(service, generation)}-${number}`;
      const labels = {
        ...generationLabels(service, { generation }),
        [INSTANCE_NUMBER_LABEL]: String(number),
      };
      const containers = [{ name: 'web', image: 'web:1' }];
      await api().core.createNamespacedPod({
        namespace: SERVICES_NAMESPACE,
        body: { metadata: { name, labels }, spec: { containers, ...(nodeName && { nodeName }) } },
      });
      const status = {
        phase: 'Running',
        podIP: `10.0.0.${number}`,
        podIPs: [{ ip: `10.0.0.${number}` }],
        conditions: [{ type: 'ContainersReady', status: isUp ? 'True' : 'False' }],
      };
      await api().core.patchNamespacedPodStatus({ name, namespace: SERVICES_NAMESPACE, body: { status } });
    }
  }
  /** Sets `observedGeneration`, as the StatefulSet controller would. */
  async function observe(service: string, generation: number) {
    const name = { name: statefulSetName(service, generation), namespace: SERVICES_NAMESPACE };
    const { metadata } = await api().apps.readNamespacedStatefulSet(name);
    const status = { observedGeneration: metadata?.generation ?? 0 };
    await api().apps.patchNamespacedStatefulSetStatus({ ...name, body: { status } });
  }
  /** Creates a warning event for a pod, as a kubelet would. */
  async function createEvent(pod: string, reason: string, message: string) {
    const { metadata } = await api().core.readNamespacedPod({ name: pod, namespace: SERVICES_NAMESPACE });
    const involvedObject = {
      kind: 'Pod',
      name: pod,
      namespace: SERVICES_NAMESPACE,
      uid: metadata?.uid ?? '',
    };
    await api().core.createNamespacedEvent({
      namespace: SERVICES_NAMESPACE,
      body: { metadata: { generateName: `${pod}.` }, involvedObject, reason, message, type: 'Warning' },
    });
  }
  const deletePods = async (service: string, generation: number) => {
    for (const { name } of await listInstancePods(api(), service, generation))
      await api().core.deleteNamespacedPod({ name, namespace: SERVICES_NAMESPACE, gracePeriodSeconds: 0 });
  };
  /** Scales a generation up. The activity keeps waiting, because no controller creates the pods. */
  const grow = async (service: string, generation: number, first: number, count: number) => {
    const instances = { service, generation, first, count, health: shape.health };
    await assert.rejects(
      inActivity(() => mutations()['service.grow'](instances)),
      { type: 'NotYet' },
    );
  };
  const isWithdrawn = async (service: string, generation: number) =>
    (await listInstancePods(api(), service, generation)).map((pod) => pod.isWithdrawn);

  /** How many times the API server has listed pods. */
  async function podLists(): Promise<number> {
    const { body } = await sendApiServerGetRequest(plane.access.kubernetes, '/metrics', signal);
    const counters = body.matchAll(/^apiserver_request_total\{.*resource="pods".*verb="LIST".* (\d+)$/gm);
    return [...counters].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  test('lists the pods once while it waits, however often they change', async () => {
    const numbers = [1, 2, 3, 4];
    await createPods('many', 1, numbers);
    const listsBefore = await podLists();
    const instances = { service: 'many', generation: 1, first: 1, count: 4 };
    const activity = new MockActivityEnvironment({
      scheduledTimestampMs: Date.now(),
      scheduleToCloseTimeoutMs: 60_000,
    });
    const stopped = activity.run(
      serviceQueries({ ...plane.access, attemptMs: 30_000 })['service.stopped'],
      instances,
    );
    for (const number of numbers) {
      assert.equal(await Promise.race([stopped, sleep(50, 'waiting')]), 'waiting');
      const name = `many-g1-${number}`;
      await api().core.deleteNamespacedPod({ name, namespace: SERVICES_NAMESPACE, gracePeriodSeconds: 0 });
    }
    await stopped;
    assert.equal((await podLists()) - listsBefore, 1);
  });

  test('sees the changes of pods that happen after a watch has lost its connection', async (t) => {
    const sockets: Socket[] = [];
    const proxy = createServer((client) => {
      const server = connect(Number(new URL(plane.access.kubernetes.server).port), '127.0.0.1');
      sockets.push(...[client, server].map((socket) => socket.on('error', () => {})));
      client.pipe(server).pipe(client);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const disconnect = () => sockets.forEach((socket) => socket.destroy());
    t.after(() => {
      proxy.close();
      disconnect();
    });
    const access = {
      ...plane.access.kubernetes,
      server: `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    };
    const watch = new InstancePodWatch({ access, signal: t.signal }, { service: 'cut' }, () => {});
    const sees = (count: number) =>
      until(
        `${count} pods`,
        10,
        async () => (await watch.read().catch(() => undefined))?.length === count,
        20,
      );
    await sees(0);
    await createPods('cut', 1, [1]);
    await sees(1);
    disconnect();
    await createPods('cut', 1, [2]);
    await sees(2);
  });

  test('deregisters no pod without the zone lock, skips a deleted pod, and spares a newer one of the same name', async () => {
    await createPods('marked', 1, [1, 2]);
    const pods = await listInstancePods(api(), 'marked');
    const deregister = () => setPodsDeregistered(api(), pods, 'roll');
    const fenced = () => Promise.reject(new Error('lost its lock'));
    await assert.rejects(withMutationGuard(fenced, deregister), /lost its lock/);
    assert.deepEqual(await isWithdrawn('marked', 1), [false, false]);
    await deletePods('marked', 1);
    await deregister();
    await createPods('marked', 1, [1]);
    await assert.rejects(deregister(), /uid/i);
    assert.deepEqual(await isWithdrawn('marked', 1), [false]);
  });

  test("creates a generation once, never shrinks it when growing, and leaves another operation's alone", async () => {
    const input = { owner: uniqueOwner('services/a/g1'), plan: planOf('a', 1, 1) };
    const ref = await generations().create(input);
    assert.deepEqual(await generations().create(input, { attempt: 2 }), ref);
    await grow('a', 1, 1, 2);
    await grow('a', 1, 1, 1);
    const set = await readStatefulSet(api(), 'a', 1);
    assert.deepEqual([set?.replicas, set?.first, set?.isWithdrawn], [2, 1, false]);
    const stranger = { ...input, owner: uniqueOwner('services/a/g1') };
    await assert.rejects(generations().create(stranger), { type: 'ForeignResource' });
    await generations().delete(stranger);
    assert.ok(await readStatefulSet(api(), 'a', 1));
  });

  test('deletes a generation only after others are registered and its own instances are unrouted and drained', async () => {
    const input = { owner: uniqueOwner('services/b/g2'), plan: planOf('b', 2, 3, 2) };
    await generations().create(input);
    await grow('b', 2, 3, 2);
    await createPods('b', 2, [3, 4]);
    await route('b', [1, 3, 4]);
    await assert.rejects(
      generations().delete(input),
      /waiting until 2 other instances of "b" are registered \(currently 1\)/,
    );
    assert.deepEqual(await isWithdrawn('b', 2), [false, false]);
    await route('b', [1, 2, 3, 4], { revision: 1 });
    await assert.rejects(
      generations().delete(input),
      /waiting for routers: HAProxy router of i-0b0 is at \d+, not yet/,
    );
    assert.deepEqual(await isWithdrawn('b', 2), [false, false]);
    await route('b', [1, 2, 3, 4]);
    await write('/projector/frozen/b', '{"since":"2026-01-01T00:00:00Z"}');
    await assert.rejects(generations().delete(input), /paused: "b" has lost all its registrations/);
    await write('/projector/frozen/b', undefined);
    await assert.rejects(generations().delete(input), /deregistering b-g2/);
    assert.deepEqual(await isWithdrawn('b', 2), [true, true]);
    const stillRegistered = /b-g2: still registered with HAProxy routers/;
    await assert.rejects(generations().delete(input), stillRegistered);
    // Pods that the controller creates from now on start out deregistered.
    const { spec: setSpec } = await api().apps.readNamespacedStatefulSet({
      name: 'b-g2',
      namespace: SERVICES_NAMESPACE,
    });
    assert.ok(setSpec?.template.metadata?.annotations?.[DEREGISTERED_ANNOTATION]);
    await route('b', [1, 2], { revision: 1 });
    await assert.rejects(generations().delete(input), /waiting for routers/);
    await route('b', [1, 2], { draining: { b: [3] } });
    await assert.rejects(generations().delete(input), /b-g2: draining until/);
    // A lagging agent registers an instance again, so draining starts over.
    await route('b', [1, 2, 3]);
    await assert.rejects(generations().delete(input), stillRegistered);
    await route('b', [1, 2], { draining: { b: [3] } });
    await assert.rejects(generations().delete(input), /b-g2: draining until \S+$/);
    await assert.rejects(
      generations().delete(input),
      /b-g2: draining until .*: HAProxy router of i-0b0 is at \d+, not yet/,
    );
    assert.equal((await readStatefulSet(api(), 'b', 2))?.isLeaving, false);
    await route('b', [1, 2]);
    await assert.rejects(generations().delete(input), { type: 'NotYet' });
    assert.equal((await readStatefulSet(api(), 'b', 2))?.isLeaving, true);
    await deletePods('b', 2);
  });

  test('waits for lost registrations while an instance is up, and reports none registered if all are down', async () => {
    await generations().create({ owner: uniqueOwner('services/dead/g1'), plan: planOf('dead', 1, 1) });
    await grow('dead', 1, 1, 2);
    await createPods('dead', 1, [1], false);
    await route('dead', [1, 2]);
    await write('/projector/frozen/dead', '{"since":"2026-01-01T00:00:00Z"}');
    const thawed = () => inActivity(() => queries()['service.thawed']({ service: 'dead' }));
    assert.equal((await thawed()).generations[0]?.announced, 0);
    await createPods('dead', 1, [2]);
    await assert.rejects(thawed(), /"dead" has lost all its registrations/);
    await deletePods('dead', 1);
  });

  test("ignores a registration whose address is not the pod's", async () => {
    await createPods('stolen', 1, [1, 2]);
    const instances = { service: 'stolen', generation: 1, first: 1, count: 2, atLeast: 2 };
    await route('stolen', [1, 2]);
    await write(routingDefinitionKey('stolen'), '{"scheme":"http","port":80}');
    const announced = () => inActivity(() => queries()['service.announced'](instances));
    await announced();
    await write('/services/stolen/hosts/2', '10.0.9.2:80');
    await assert.rejects(announced(), /waiting until 2 of stolen@1…2 are registered \(currently 1\)/);
    await deletePods('stolen', 1);
  });

  test('deregisters old instances only if enough others are routed, and the undo registers them again', async () => {
    await generations().create({ owner: uniqueOwner('services/c/g1'), plan: planOf('c', 1, 1) });
    await createPods('c', 1, [1, 2]);
    const plan = { service: 'c', generation: 1, first: 1, count: 2, keep: 2, announced: 2 };
    const input = { owner: uniqueOwner('services/c/g1/withdrawal'), plan };
    await route('c', [1, 2, 3]);
    await assert.rejects(withdrawals().create(input), /waiting until 2 other instances/);
    await route('c', [1, 2, 3, 4]);
    await withdrawals().create(input);
    await withdrawals().create(input);
    assert.deepEqual(await isWithdrawn('c', 1), [true, true]);
    // A retry also marks a pod that was created manually in the meantime.
    await createPods('c', 1, [9]);
    await withdrawals().create(input, { attempt: 2 });
    assert.deepEqual(await isWithdrawn('c', 1), [true, true, true]);
    // Their nodes have not seen the mark yet. Clearing it now would race with the pending deregistration.
    await assert.rejects(
      withdrawals().delete(input),
      /waiting for HAProxy routers to drop c@1, c@2 before registering them again/,
    );
    assert.deepEqual(await isWithdrawn('c', 1), [true, true, false]);
    await route('c', [3, 4]);
    await assert.rejects(
      withdrawals().delete(input),
      /waiting until 2 of c@1…2 are registered again \(currently 0;/,
    );
    assert.deepEqual(await isWithdrawn('c', 1), [false, false, false]);
    await route('c', [1, 2, 3, 4], { revision: 1 });
    await assert.rejects(withdrawals().delete(input), /waiting for routers/);
    await route('c', [1, 2, 3, 4]);
    await withdrawals().delete(input);
    assert.deepEqual(await withdrawals().describe(input), []);
    await withdrawals().delete(input);
  });

  test('refuses to stop registered instances, and the undo waits until stopped ones run again', async () => {
    await generations().create({ owner: uniqueOwner('services/d/g1'), plan: planOf('d', 1, 1) });
    await grow('d', 1, 1, 2);
    await createPods('d', 1, [1, 2]);
    await route('d', [1, 2, 3, 4]);
    const input = {
      owner: uniqueOwner('services/d/g1/stop'),
      plan: { service: 'd', generation: 1, first: 1, count: 2, up: 2 },
    };
    await assert.rejects(shrinks().create(input), /Cannot stop d@1, d@2: still registered/);
    const withdrawal = { service: 'd', generation: 1, first: 1, count: 2, keep: 2, announced: 2 };
    await withdrawals().create({ owner: uniqueOwner('services/d/g1/withdrawal'), plan: withdrawal });
    await assert.rejects(shrinks().create(input), /still registered/);
    await route('d', [3, 4]);
    await assert.rejects(shrinks().create(input), /waiting until d-g1-1, d-g1-2 start terminating/);
    assert.equal((await readStatefulSet(api(), 'd', 1))?.replicas, 0);
    await deletePods('d', 1);
    await shrinks().create(input, { attempt: 2 });
    await inActivity(() => queries()['service.stopped']({ service: 'd', generation: 1, first: 1, count: 2 }));
    await assert.rejects(
      shrinks().delete(input),
      /waiting until 2 of d@1…2 are running again \(currently 0\)/,
    );
    assert.equal((await readStatefulSet(api(), 'd', 1))?.replicas, 2);
    await createPods('d', 1, [1, 2]);
    // The controller has not observed the new replica count yet, so it may still delete these pods.
    await assert.rejects(shrinks().delete(input), /are running again \(currently 0\)/);
    await observe('d', 1);
    await shrinks().delete(input);
    assert.deepEqual(await shrinks().describe(input), []);
  });

  /** Runs `body` while the zone has a node named "dead", whose kubelet has stopped reporting. */
  async function withDeadNode(body: () => Promise<void>): Promise<void> {
    await api().core.createNode({ body: { metadata: { name: 'dead' } } });
    const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
    await api().core.patchNodeStatus({ name: 'dead', body: { status } });
    await body().finally(() => api().core.deleteNode({ name: 'dead' }));
  }
  const setPodStatus = (name: string, status: object) =>
    api().core.patchNamespacedPodStatus({ name, namespace: SERVICES_NAMESPACE, body: { status } });
  const UNSCHEDULABLE = { conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }] };
  const LATER = { age: 30_000 };
  const UNPROBED = { ...shape.health, type: 'none' } as const;
  const podNumbers = async (service: string) =>
    (await listInstancePods(api(), service)).map(({ number }) => number);

  test('registers old instances again without waiting for one on a dead node, or an unhealthy one', () =>
    withDeadNode(async () => {
      await generations().create({ owner: uniqueOwner('services/back/g1'), plan: planOf('back', 1, 1) });
      await createPods('back', 1, [1]);
      await createPods('back', 1, [2], true, 'dead');
      await createPods('back', 1, [3], false);
      await route('back', [1, 2, 3, 4]);
      const plan = { service: 'back', generation: 1, first: 1, count: 3, keep: 1, announced: 3 };
      const input = { owner: uniqueOwner('services/back/g1/withdrawal'), plan };
      await withdrawals().create(input);
      await route('back', [4]);
      await assert.rejects(withdrawals().delete(input, LATER), /waiting until 1 of back@1…3 are registered/);
      await route('back', [1, 4]);
      await withdrawals().delete(input, LATER);
    }));

  test('starts old instances again without waiting for one that has no node, or that crashes', () =>
    withDeadNode(async () => {
      await generations().create({ owner: uniqueOwner('services/again/g1'), plan: planOf('again', 1, 1) });
      const plan = { service: 'again', generation: 1, first: 1, count: 3, up: 3 };
      const input = { owner: uniqueOwner('services/again/g1/stop'), plan };
      await route('again', [4]);
      await shrinks().create(input);
      await assert.rejects(shrinks().delete(input, LATER), /waiting until 3 of again@1…3 are running/);
      await observe('again', 1);
      await createPods('again', 1, [1, 2, 3], false);
      await setPodStatus('again-g1-2', UNSCHEDULABLE);
      const crashed = { name: 'web', image: 'web:1', imageID: '', ready: false, restartCount: 1 };
      await setPodStatus('again-g1-3', { containerStatuses: [crashed] });
      // No old instance works yet, so the one that has crashed still counts.
      await assert.rejects(shrinks().delete(input, LATER), /waiting until 2 of again@1…3 are running/);
      await setPodStatus('again-g1-1', { conditions: [{ type: 'ContainersReady', status: 'True' }] });
      await shrinks().delete(input, LATER);
    }));

  test('replaces a new instance on a dead node, and only a rollback does without it', () =>
    withDeadNode(async () => {
      await generations().create({ owner: uniqueOwner('services/lost/g1'), plan: planOf('lost', 1, 1) });
      await createPods('lost', 1, [1]);
      await createPods('lost', 1, [2], true, 'dead');
      const instances = { service: 'lost', generation: 1, first: 1, count: 2, health: UNPROBED };
      const start = (despiteDeadNodes: boolean) =>
        inActivity(() => mutations()['service.grow']({ ...instances, despiteDeadNodes }), LATER);
      await assert.rejects(start(true), /waiting for 1 of 2 instances to run: not created yet/);
      assert.deepEqual(await podNumbers('lost'), [1]);
      await createPods('lost', 1, [2], false);
      await setPodStatus('lost-g1-2', UNSCHEDULABLE);
      await assert.rejects(start(false), /waiting for 1 of 2 instances to run/);
      assert.deepEqual(await start(true), { absent: 1 });
    }));

  test('replaces an unhealthy instance on request, but not its replacement', async () => {
    await generations().create({ owner: uniqueOwner('services/ill/g1'), plan: planOf('ill', 1, 1) });
    await createPods('ill', 1, [1]);
    await createPods('ill', 1, [2, 3], false);
    await sleep(1_100);
    const staying = {
      service: 'ill',
      generation: 1,
      first: 1,
      count: 2,
      health: UNPROBED,
      replacesUnhealthy: true,
    };
    const began = Date.now();
    const repair = () => inActivity(() => mutations()['service.grow'](staying), { age: Date.now() - began });
    await assert.rejects(repair(), { type: 'NotYet' });
    assert.deepEqual(await podNumbers('ill'), [1, 3]);
    await createPods('ill', 1, [2], false);
    await assert.rejects(repair(), { type: 'NotYet' });
    assert.deepEqual(await podNumbers('ill'), [1, 2, 3]);
  });

  test('reports the traces of an unfinished change, and a commit deletes a generation without instances', async () => {
    for (const generation of [1, 2])
      await generations().create({
        owner: uniqueOwner('services/left'),
        plan: planOf('left', generation, generation * 2 - 1),
      });
    await grow('left', 1, 1, 2);
    await route('left', [1, 2]);
    const look = async () => {
      const found = await inActivity(() => queries()['service.look']({ service: 'left' }));
      return [
        found.generations.length,
        found.autoscalers,
        Object.keys(found).filter((key) => key.startsWith('has')),
      ];
    };
    assert.deepEqual(await look(), [2, [], []]);
    const plan = { service: 'left', generation: 1, first: 2, count: 1, keep: 1, announced: 1 };
    await withdrawals().create({ owner: uniqueOwner('services/left/g1/withdrawal'), plan });
    await write('/services/left/traffic', '{"operation":"roll","sequence":1,"first":3,"percent":0}');
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'left-g1-paused-for-a-roll' };
    await api().autoscaling.createNamespacedHorizontalPodAutoscaler({
      namespace: SERVICES_NAMESPACE,
      body: {
        metadata: { name: 'left', labels: generationLabels('left', { generation: 1 }) },
        spec: { maxReplicas: 9, scaleTargetRef },
      },
    });
    assert.deepEqual(await look(), [
      2,
      [],
      ['hasTrafficSplit', 'hasPausedAutoscaler', 'hasDeregisteredInstances'],
    ]);
    await handlerRunner('disruption-budget', disruptionBudgetHandler(plane.access)).create({
      owner: uniqueOwner('services/left/budget'),
      plan: { service: 'left', minAvailable: 1 },
    });
    await inActivity(() => mutations()['service.settle']({ service: 'left', stopped: [], minAvailable: 1 }));
    assert.equal((await look())[0], 1);
  });

  test('restores the previous disruption budget on undo, and refuses to change a foreign one', async () => {
    const budgets = handlerRunner('disruption-budget', disruptionBudgetHandler(plane.access));
    const read = async () =>
      (await api().policy.readNamespacedPodDisruptionBudget({ name: 'e', namespace: SERVICES_NAMESPACE }))
        .spec?.minAvailable;
    const first = { owner: uniqueOwner('services/e/budget'), plan: { service: 'e', minAvailable: 5 } };
    await budgets.create(first);
    await inActivity(() => mutations()['service.settle']({ service: 'e', stopped: [], minAvailable: 5 }));
    const second = { owner: uniqueOwner('services/e/budget'), plan: { service: 'e', minAvailable: 3 } };
    await budgets.create(second);
    await budgets.create(second);
    assert.equal(await read(), 3);
    await budgets.delete(second);
    await budgets.delete(second);
    assert.equal(await read(), 5);
    const other = {
      metadata: { name: 'f' },
      spec: { minAvailable: 1, selector: { matchLabels: { a: 'b' } } },
    };
    await api().policy.createNamespacedPodDisruptionBudget({ namespace: SERVICES_NAMESPACE, body: other });
    const foreign = { owner: uniqueOwner('services/f/budget'), plan: { service: 'f', minAvailable: 3 } };
    await assert.rejects(budgets.create(foreign), { type: 'ForeignResource' });
  });

  test('does not treat an unreadable service definition as a missing one', async () => {
    await withDiscoveryEtcd(plane.access.discovery, async (client) => {
      await client.put(routingDefinitionKey('torn')).value('{"scheme":');
    });
    const describe = inActivity(() => queries()['service.look']({ service: 'torn' }));
    await assert.rejects(describe, { type: 'InvalidInput', message: /definition ".*torn"/ });
  });

  test("refuses another service's name or port, and waits until routers have loaded the definition", async () => {
    const definitions = handlerRunner('service-definition', serviceDefinitionHandler(plane.access));
    const define = (service: string, publicNames: string[], hostPort?: number) =>
      definitions.create({
        owner: uniqueOwner(`services/${service}/definition`),
        plan: {
          service,
          definition: {
            scheme: 'http',
            publicNames,
            port: 80,
            drainSeconds: 60,
            ...(hostPort ? { hostPort } : {}),
          },
        },
      });
    const reached = () => inActivity(() => queries()['service.reached']({ service: 'shop' }));
    await define('shop', ['all.example.com'], 5432);
    for (const [service, names, port, message] of [
      [
        'cart',
        ['all.example.com'],
        undefined,
        /"all\.example\.com" — expected a name other than that of service "shop"/,
      ],
      ['cart', ['shop.example.com'], undefined, /"shop\.example\.com" — expected a name other than/],
      ['cart', [], 5432, /5432 — expected a port other than that of service "shop"/],
      ['all', [], undefined, /"all" — expected a name other than that of service "shop"/],
    ] as const)
      await assert.rejects(define(service, [...names], port), { type: 'InvalidInput', message });
    await route('shop', [1]);
    await assert.rejects(
      reached(),
      /until HAProxy routers load the definition of "shop": the border agent has not written/,
    );
    const reason = 'port 5432 is that of service "old"';
    await write('/projector/problems', JSON.stringify([{ key: routingDefinitionKey('shop'), reason }]));
    await write('/services/shop/names/0', 'all.example.com');
    await assert.rejects(reached(), /the definition of "shop": port 5432 is that of service "old"/);
    await write('/services/shop/host_port', '5432');
    await reached();
  });

  test('gives a name to only one of several services that claim it concurrently', async () => {
    const definitions = handlerRunner('service-definition', serviceDefinitionHandler(plane.access));
    const names = Array.from({ length: 8 }, (_, n) => `claims-${n}`);
    const claims = names.map((service) => ({
      owner: uniqueOwner(`services/${service}/definition`),
      plan: {
        service,
        definition: { scheme: 'http' as const, publicNames: ['one.example.com'], port: 80, drainSeconds: 60 },
      },
    }));
    const ended = await Promise.allSettled(claims.map((claim) => definitions.create(claim)));
    const refused = ended.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []));
    assert.equal(refused.length, names.length - 1);
    for (const reason of refused) assert.match(reason, /expected a name other than that of service "claims-/);
    for (const claim of claims) await definitions.delete(claim);
  });

  test('restores the previous service definition on undo', async () => {
    const definitions = handlerRunner('service-definition', serviceDefinitionHandler(plane.access));
    const describe = async () =>
      (await inActivity(() => queries()['service.look']({ service: 'g' }))).definition;
    const before = { scheme: 'http' as const, publicNames: [], port: 80, drainSeconds: 60 };
    const plan = { service: 'g', definition: { ...before, publicNames: ['www.example.com'] }, before };
    const first = { owner: uniqueOwner('services/g/definition'), plan: { service: 'g', definition: before } };
    await definitions.create(first);
    assert.deepEqual(await describe(), before);
    const change = { owner: uniqueOwner('services/g/definition'), plan };
    await definitions.create(change);
    assert.deepEqual((await describe())?.publicNames, ['www.example.com']);
    await definitions.delete(change);
    assert.deepEqual(await describe(), before);
    await definitions.delete(first);
    assert.equal(await describe(), undefined);
  });

  test("opens a service's worker port on all worker nodes, including ones that join later", async () => {
    const definitions = handlerRunner('service-definition', serviceDefinitionHandler(plane.access));
    const addWorker = (name: string, address: string) =>
      api().core.createNode({
        body: { metadata: { name }, status: { addresses: [{ type: 'InternalIP', address }] } },
      });
    const ports = async () => {
      const { items } = await api().core.listNamespacedService({
        namespace: SERVICES_NAMESPACE,
        labelSelector: 'zonewright.dev/service=stats',
      });
      return items.map(({ spec: wanted, status }) => [
        wanted?.ports?.[0]?.port,
        status?.loadBalancer?.ingress?.map(({ ip }) => ip).filter((ip) => ip?.startsWith('172.31.')),
      ]);
    };
    const at = (workerPort: number) => ({
      scheme: 'tcp' as const,
      publicNames: [],
      port: 80,
      drainSeconds: 60,
      workerPort,
    });
    await addWorker('early', '172.31.0.1');
    const first = {
      owner: uniqueOwner('services/stats/definition'),
      plan: { service: 'stats', definition: at(8125) },
    };
    await definitions.create(first);
    await definitions.create(first);
    assert.deepEqual(await ports(), [[8125, ['172.31.0.1']]]);
    await addWorker('late', '172.31.0.2');
    await syncHostPortIngressIps(api());
    assert.deepEqual(await ports(), [[8125, ['172.31.0.1', '172.31.0.2']]]);
    const plan = { service: 'stats', definition: at(8126), before: at(8125) };
    const change = { owner: uniqueOwner('services/stats/definition'), plan };
    await definitions.create(change);
    assert.equal((await ports())[0]?.[0], 8126);
    await definitions.delete(change);
    assert.equal((await ports())[0]?.[0], 8125);
    await definitions.delete(first);
    assert.deepEqual(await ports(), []);
    for (const name of ['early', 'late']) await api().core.deleteNode({ name });
  });

  test('reports an image that cannot be pulled, a crashing container, and autoscalers', async () => {
    await generations().create({ owner: uniqueOwner('services/h/g1'), plan: planOf('h', 1, 1) });
    await createPods('h', 1, [1, 2], false);
    const waits = async (state: object, restartCount: number, lastState = {}) => {
      const containerStatuses = [
        { name: 'web', image: 'web:1', imageID: '', ready: false, restartCount, state, lastState },
      ];
      await api().core.patchNamespacedPodStatus({
        name: 'h-g1-1',
        namespace: SERVICES_NAMESPACE,
        body: { status: { containerStatuses } },
      });
    };
    const instancesOfH = { service: 'h', generation: 1, first: 1, count: 2 };
    const running = (age = 0) =>
      inActivity(() => mutations()['service.grow']({ ...instancesOfH, health: shape.health }), { age });
    await waits({ waiting: { reason: 'ImagePullBackOff', message: 'Back-off pulling image "web:1"' } }, 0);
    const refused = `${'x'.repeat(300)}: not found`;
    await createEvent('h-g1-1', 'Failed', `Failed to pull image "web:1": ${refused}`);
    await assert.rejects(running(), {
      type: 'NotYet',
      message: `waiting for 2 of 2 instances to run: h@1: image "web:1" cannot be pulled: ${refused}`,
    });
    await assert.rejects(running(60_000), {
      type: 'GateFailed',
      message: `h@1 cannot run: image "web:1" cannot be pulled: ${refused}`,
    });
    const lastState = { terminated: { exitCode: 127, reason: 'Error', message: 'sh: tcpsvd: not found' } };
    await waits({ waiting: { reason: 'CrashLoopBackOff', message: 'back-off' } }, 3, lastState);
    await assert.rejects(running(), {
      message:
        'h@1 cannot run: container "web" ended with 127 (no such command), 3 times: sh: tcpsvd: not found',
    });
    const scaler = {
      metadata: { name: 'h' },
      spec: { maxReplicas: 9, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'h-g1' } },
    };
    await api().autoscaling.createNamespacedHorizontalPodAutoscaler({
      namespace: SERVICES_NAMESPACE,
      body: scaler,
    });
    const found = await inActivity(() => queries()['service.look']({ service: 'h' }));
    assert.deepEqual([found.autoscalers, found.generations[0]?.count], [['h'], 2]);
  });
});
