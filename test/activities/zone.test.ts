import { V1MicroTime, type V1Node } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, suite, test } from 'node:test';
import { etcdHealthMutations } from '../../activities/etcd/member-mutations.ts';
import { kubernetesObjectQueries } from '../../activities/zone/initial-resource-queries.ts';
import { controlPlaneQueries } from '../../activities/node/control-plane-queries.ts';
import { probePodMutations } from '../../activities/node/probe-pod-mutations.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { nodeAdmissionHandler } from '../../activities/node/node-handlers.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';
import { labelsForTaints, taintText } from '../../domain/machines/taints.ts';
import { generationLabels } from '../../domain/services/kubernetes/objects.ts';
import { applyPlacement } from '../../activities/cloud/kubernetes/placements.ts';
import { patchStatefulSet } from '../../activities/service/stateful-sets.ts';

const INSTANCE = 'i-0123456789abcdef0';
const NODE = `${INSTANCE}.worker.zone.local`;
const signal = new AbortController().signal;

suite("activities of a zone's Temporal worker", () => {
  let plane: ControlPlane;
  before(async () => {
    plane = await startControlPlane();
  });
  after(() => plane.stop());

  const api = () => connectKubernetes(plane.access.kubernetes, signal);
  const checks = () => controlPlaneQueries(plane.access.kubernetes);

  test('waits until etcd returns a written value and has the expected number of members', async () => {
    const health = (members?: number) =>
      inActivity(() =>
        etcdHealthMutations(plane.access.etcd)['etcd.health'](members === undefined ? {} : { members }),
      );
    const { members } = await retryActivity(() => health(1));
    assert.deepEqual(
      members.map(({ name, isLearner }) => [name, isLearner]),
      [['director-0', false]],
    );
    assert.deepEqual(await health(), { members });
    await assert.rejects(health(3), /1 of 3 have started/);
    const unreachable = { ...plane.access.etcd, endpoints: ['https://127.0.0.1:1'] };
    await assert.rejects(
      inActivity(() => etcdHealthMutations(unreachable)['etcd.health']({})),
      { type: 'NotYet' },
    );
  });

  test('waits for the API server, and fails with a retryable error if it is unreachable', async () => {
    const ready = (access = plane.access.kubernetes) =>
      inActivity(() => controlPlaneQueries(access)['apiserver.ready']({}));
    await retryActivity(() => ready());
    const unreachable = { ...plane.access.kubernetes, server: 'https://127.0.0.1:1' };
    await assert.rejects(ready(unreachable), { type: 'CloudUnavailable' });
  });

  test('waits until the controller manager and the scheduler have live leaders', async () => {
    const ready = () => inActivity(() => checks()['components.ready']({}));
    await assert.rejects(ready(), /waiting for a leader of kube-controller-manager, kube-scheduler/);
    const lease = (name: string, age: number) => ({
      metadata: { name },
      spec: { holderIdentity: `${name}-0`, renewTime: new V1MicroTime(new Date(Date.now() - age)) },
    });
    const put = (name: string, age: number) =>
      api().coordination.createNamespacedLease({ namespace: 'kube-system', body: lease(name, age) });
    await put('kube-controller-manager', 1_000);
    await put('kube-scheduler', 60_000);
    await assert.rejects(ready(), /waiting for a leader of kube-scheduler$/);
    await api().coordination.deleteNamespacedLease({ name: 'kube-scheduler', namespace: 'kube-system' });
    await put('kube-scheduler', 1_000);
    assert.deepEqual(await ready(), {
      'kube-controller-manager': 'kube-controller-manager-0',
      'kube-scheduler': 'kube-scheduler-0',
    });
    await assert.rejects(
      inActivity(() => checks()['components.ready']({ instanceId: INSTANCE })),
      /waiting for a leader of kube-controller-manager, kube-scheduler$/,
    );
  });

  test('admits a node once it is ready, and only if it belongs to the planned instance', async () => {
    const handler = nodeAdmissionHandler(plane.access.kubernetes, SETTINGS);
    const admission = handlerRunner('node-admission', handler);
    const plan = { node: NODE, instanceId: INSTANCE, labels: { 'zonewright.dev/pool': 'general' } };
    const input = { owner: uniqueOwner('admission'), plan };
    const ready = () => inActivity(() => checks()['node.ready']({ instanceId: INSTANCE }));
    await assert.rejects(admission.create(input), /waiting for node ".*" to register/);
    await assert.rejects(ready(), /waiting for node "i-0123456789abcdef0" to register/);
    const other = { key: 'example.com/gpu', effect: 'NoSchedule' };
    const body: V1Node = {
      metadata: { name: NODE },
      spec: {
        providerID: `aws:///us-east-1a/${INSTANCE}`,
        taints: [{ key: JOINING_TAINT, effect: 'NoSchedule' }, other],
      },
    };
    await api().core.createNode({ body });
    await assert.rejects(admission.create(input), /to be ready: the kubelet has not reported yet/);
    await report('False', 'KubeletNotReady', 'cni plugin not initialized');
    await assert.rejects(ready(), /KubeletNotReady: cni plugin not initialized/);
    await report('True', 'KubeletReady', 'kubelet is posting ready status');
    const ref = await admission.create(input);
    assert.deepEqual(await admission.create(input), ref);
    assert.deepEqual(await ready(), { node: NODE, uid: ref.id });
    const admitted = await api().core.readNode({ name: NODE });
    assert.equal(admitted.metadata?.labels?.['zonewright.dev/pool'], 'general');
    assert.deepEqual(taintsOf(admitted), [other.key]);
    const stranger = { ...input, plan: { ...plan, instanceId: 'i-0fffffffffffffff0' } };
    await assert.rejects(admission.create(stranger), { type: 'ForeignResource' });
    await admission.delete(stranger);
    assert.equal((await admission.describe(input)).length, 1);
    await admission.delete(input);
    await admission.delete(input);
    const taken = await api().core.readNode({ name: NODE });
    assert.deepEqual(taintsOf(taken), [other.key, JOINING_TAINT]);
    assert.equal(taken.metadata?.labels?.['zonewright.dev/pool'], undefined);
    await api().core.deleteNode({ name: NODE });
    await admission.delete(input);
  });

  test("a service tolerates the taints of its nodes' pool, and no others", async () => {
    const own = { key: 'dedicated', value: 'batch', effect: 'NoExecute' };
    const taints = [own, { key: 'maintenance', effect: 'NoSchedule' }];
    await api().core.createNode({
      body: { metadata: { name: NODE, labels: labelsForTaints([own]) }, spec: { taints } },
    });
    const labels = generationLabels('batch', { generation: 1 });
    const template = { metadata: { labels }, spec: { containers: [{ name: 'a', image: 'a' }] } };
    const tolerationsAfter = async (name, change) => {
      const body = { metadata: { name, labels }, spec: { selector: { matchLabels: labels }, template } };
      await api().apps.createNamespacedStatefulSet({ namespace: 'default', body });
      await change();
      return (
        await api().apps.readNamespacedStatefulSet({ namespace: 'default', name })
      ).spec.template.spec.tolerations.map(taintText);
    };
    const place = () => applyPlacement(api(), 'batch', { group: 'batch', nodes: { 'worker-0': INSTANCE } });
    const grow = () =>
      patchStatefulSet(api(), { name: 'batch-g2', namespace: 'default', replicas: 1 }, { replicas: 2 });
    assert.deepEqual(await tolerationsAfter('batch-g1', place), ['dedicated=batch:NoExecute']);
    assert.deepEqual(await tolerationsAfter('batch-g2', grow), ['dedicated=batch:NoExecute']);
    await api().core.deleteNode({ name: NODE });
  });

  test('requires the probe pod to return its nonce and to resolve DNS names', async () => {
    const [server, port] = await serve();
    const check = probePodMutations(plane.access.kubernetes, port);
    const names = ['border-0.example.com'];
    const probe = () => inActivity(() => check['pod.answers']({ name: 'health-1', names }));
    try {
      await assert.rejects(probe(), /waiting for pod "health-1" to be scheduled/);
      await assert.rejects(probe(), /waiting for pod "health-1" to run: it is being prepared/);
      const { metadata } = await api().core.readNamespacedPod({ name: 'health-1', namespace: 'default' });
      await api().core.patchNamespacedPodStatus({
        name: 'health-1',
        namespace: 'default',
        body: { status: { phase: 'Running', podIP: '127.0.0.1', podIPs: [{ ip: '127.0.0.1' }] } },
      });
      await assert.rejects(probe(), /did not return the expected nonce/);
      podResponse = metadata?.annotations?.['zonewright.dev/nonce'] ?? '';
      assert.equal(podResponse.length, 64);
      const unknown = /to resolve kubernetes.default.svc.cluster.local: .* can't find .*: NXDOMAIN$/;
      await assert.rejects(probe(), unknown);
      known.push('kubernetes.default.svc.cluster.local.');
      await assert.rejects(probe(), /to resolve border-0.example.com: /);
      known.push('border-0.example.com.');
      const answer = { pod: 'health-1', node: '', address: '127.0.0.1' };
      assert.deepEqual(await probe(), answer);
      assert.deepEqual(await probe(), answer);
      await inActivity(() => check['pod.remove']({ name: 'health-1' }));
      await inActivity(() => check['pod.remove']({ name: 'health-1' }));
      await assert.rejects(probe(), { type: 'NotYet' });
    } finally {
      server.close();
    }
  });

  test('names a webhook that keeps the probe pod out, and skips the pod for a watch', async () => {
    const objects = createKubernetesObjectClient(plane.access.kubernetes, new AbortController().signal);
    const hook = {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingWebhookConfiguration',
      metadata: { name: 'policy' },
      webhooks: [
        {
          name: 'policy.example.com',
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          clientConfig: { service: { name: 'policy', namespace: 'default' } },
          rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
        },
      ],
    };
    const check = probePodMutations(plane.access.kubernetes);
    const probe = (name, more) => inActivity(() => check['pod.answers']({ name, ...more }));
    await objects.create(hook);
    try {
      let nth = 0;
      const skipped = await retryActivity(() => probe(`hooked-${nth++}`, { unlessWebhookIsDown: true }));
      assert.equal(skipped.skippedBecause, 'failed calling webhook "policy.example.com"');
      await assert.rejects(
        probe('hooked'),
        ({ message, cause }) => message.includes('policy.example.com') && !cause,
      );
    } finally {
      await objects.remove({ ...hook, name: 'policy' });
    }
  });

  test('waits until objects of any kind are ready', async () => {
    const client = createKubernetesObjectClient(plane.access.kubernetes, new AbortController().signal);
    const queries = kubernetesObjectQueries(plane.access.kubernetes);
    const names = { plural: 'widgets', singular: 'widget', kind: 'Widget', listKind: 'WidgetList' };
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    const versions = [{ name: 'v1', served: true, storage: true, schema }];
    const selector = { matchLabels: { app: 'a' } };
    const containers = [{ name: 'a', image: 'a' }];
    const template = { metadata: { labels: selector.matchLabels }, spec: { containers } };
    const objects = [
      {
        apiVersion: 'apiextensions.k8s.io/v1',
        kind: 'CustomResourceDefinition',
        metadata: { name: 'widgets.example.com' },
        spec: { group: 'example.com', scope: 'Cluster', names, versions },
      },
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'a' }, spec: { selector, template } },
    ];
    const awaited = await Promise.all(objects.map((object) => client.apply(object, 'default')));
    const ready = () => inActivity(() => queries['objects.ready']({ objects: awaited }));
    await assert.rejects(ready(), /Deployment a: no controller has seen it yet/);
    const report = (status: object) =>
      api().apps.patchNamespacedDeploymentStatus({ name: 'a', namespace: 'default', body: { status } });
    await report({ observedGeneration: 1, replicas: 1, updatedReplicas: 1 });
    await assert.rejects(ready(), /Deployment a: 0 of 1 pods are available/);
    await report({ availableReplicas: 1, readyReplicas: 1 });
    assert.deepEqual(await retryActivity(ready), { ready: 2 });
    const checkMissing = (apiVersion: string, kind: string) =>
      inActivity(() => queries['objects.ready']({ objects: [{ apiVersion, kind, name: 'gone' }] }));
    // A finished Job may have been deleted automatically.
    assert.deepEqual(await checkMissing('batch/v1', 'Job'), { ready: 1 });
    await assert.rejects(
      checkMissing('apps/v1', 'Deployment'),
      /waiting for Deployment gone: it does not exist/,
    );
  });

  let podResponse = 'something else';
  const known: string[] = [];
  /** Mimics the output of busybox nslookup. */
  const lookUp = (name: string): string =>
    `Server:\t\t10.96.0.10\nAddress:\t10.96.0.10:53\n\n${known.includes(name) ? `Name:\t${name}\nAddress: 10.96.0.1` : `** server can't find ${name}: NXDOMAIN`}\n\n`;
  async function serve(): Promise<[Server, number]> {
    const server = createServer(({ url = '' }, response) => {
      const name = /^\/cgi-bin\/resolve\?(.*)$/.exec(url)?.[1];
      response.end(name === undefined ? `${podResponse}\n` : lookUp(name));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    return [server, (server.address() as AddressInfo).port];
  }

  const report = (status: string, reason: string, message: string) =>
    api().core.patchNodeStatus({
      name: NODE,
      body: { status: { conditions: [{ type: 'Ready', status, reason, message }] } },
    });
});

/** Returns a node's taint keys, except those that Kubernetes itself adds. */
const taintsOf = (node: V1Node): string[] =>
  (node.spec?.taints ?? [])
    .map(({ key }) => key)
    .filter((key) => !key.startsWith('node.kubernetes.io/'))
    .toSorted();
