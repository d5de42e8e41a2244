/** The failover agent, with its own rights, against Kubernetes' real controllers and scheduler. No kubelet runs. */
import assert from 'node:assert/strict';
import type { V1StatefulSet } from '@kubernetes/client-node';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { applyPlacement } from '../../activities/cloud/kubernetes/placements.ts';
import type { KubernetesApis } from '../../activities/cloud/kubernetes/pods.ts';
import { chooseReplacementNodes } from '../../activities/node/successors.ts';
import { failoverRbacFile } from '../../agents/configs/failover.ts';
import { runFailover } from '../../agents/failover/controller.ts';
import { KubernetesApi } from '../../agents/host/kubernetes.ts';
import { parse } from '../../domain/input/parse.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { servicePodSettingsOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { ADMINISTRATOR, LocalServers } from '../../sandbox/hollow-zone/local-servers.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { deadlineMs, until } from '../waiting.ts';

const namespace = 'default';
const UNREACHABLE = 'node.kubernetes.io/unreachable';
const nodeOf = (slot: number): string => `i-${slot}.worker.zone.local`;

suite('the instances of an unreachable node', { timeout: deadlineMs(240) }, () => {
  const stopping = new AbortController();
  let servers: LocalServers;
  let cluster: KubernetesApis;
  let agents: Promise<unknown> | undefined;
  const uids = new Map<string, string | undefined>();

  const podOf = (service: string) => cluster.core.readNamespacedPod({ namespace, name: `${service}-g1-1` });
  const isUnchanged = async (service: string) => (await podOf(service)).metadata?.uid === uids.get(service);
  const nodesOf = async (service: string): Promise<(string | undefined)[]> => {
    const { items } = await cluster.core.listNode({
      labelSelector: `service.node-restriction.kubernetes.io/${service}`,
    });
    return items.map(({ metadata }) => metadata?.name);
  };

  /** Does what the node lifecycle controller does. */
  async function setReady(slot: number, status: 'True' | 'Unknown'): Promise<void> {
    const name = nodeOf(slot);
    const capacity = { cpu: slot === 1 ? '0' : '4', memory: '4Gi', pods: '100' };
    await cluster.core.patchNodeStatus({
      name,
      body: { status: { capacity, allocatable: capacity, conditions: [{ type: 'Ready', status }] } },
    });
    const taints =
      status === 'True' ? null : ['NoSchedule', 'NoExecute'].map((effect) => ({ key: UNREACHABLE, effect }));
    await cluster.core.patchNode({ name, body: { spec: { taints } } });
  }

  /** Starts one instance on the first node. */
  async function start(
    service: string,
    tolerationSeconds: number,
    volumes: object = {},
    isOurs = true,
  ): Promise<void> {
    const containers = [{ name: 'web', image: 'web:1', port: 8080, volumes, resources: { cpu: '100m' } }];
    const spec = parse(
      servicesSchema,
      { [service]: { num_instances: 1, public_endpoints: [], containers } },
      'the test',
    )[service]!;
    const object = statefulSet({
      service,
      generation: 1,
      version: 'v',
      first: 1,
      shape: servicePodSettingsOf(spec),
    });
    const body = JSON.parse(JSON.stringify(object)) as V1StatefulSet;
    body.spec!.replicas = 1;
    Object.assign(body.spec!.template.spec!, {
      tolerations: [{ key: UNREACHABLE, operator: 'Exists', effect: 'NoExecute', tolerationSeconds }],
      ...(isOurs ? {} : { readinessGates: [] }),
    });
    await applyPlacement(cluster, service, { group: 'all', nodes: { 'worker-0': 'i-0' } });
    await cluster.apps.createNamespacedStatefulSet({ namespace, body });
    await until(
      `${service} to be scheduled`,
      60,
      async () => (await podOf(service)).spec?.nodeName === nodeOf(0),
    );
    uids.set(service, (await podOf(service)).metadata?.uid);
  }

  before(async () => {
    servers = await LocalServers.create();
    const access = await servers.startApiServer(await servers.startEtcd('etcd'));
    const kubeconfigOf = (name: string, subject: { commonName: string }): string => {
      const { caFile, certFile, keyFile } = servers.issue(name, subject);
      const path = join(servers.folder, `${name}.kubeconfig`);
      const config = {
        clusters: [{ name, cluster: { server: access.server, 'certificate-authority': caFile } }],
        users: [{ name, user: { 'client-certificate': certFile, 'client-key': keyFile } }],
        contexts: [{ name, context: { cluster: name, user: name } }],
        'current-context': name,
      };
      writeFileSync(path, JSON.stringify(config));
      return path;
    };
    const admin = `--kubeconfig=${kubeconfigOf('admin', ADMINISTRATOR)}`;
    cluster = connectKubernetes(access, stopping.signal);
    await servers.whenReady(() => cluster.core.readNamespace({ name: namespace }));
    execFileSync(await obtainToolByName('kubectl'), [admin, 'create', '--validate=false', '-f', '-'], {
      input: failoverRbacFile().text,
    });
    const options = [admin, '--leader-elect=false', '--secure-port=0'];
    await servers.run('kube-controller-manager', [
      ...options,
      // The DaemonSet controller creates the index of pods by node, which the eviction controller reads.
      '--controllers=statefulset-controller,taint-eviction-controller,daemonset-controller',
    ]);
    await servers.run('kube-scheduler', options);
    for (const slot of [0, 1, 2]) {
      const labels = { 'kubernetes.io/hostname': nodeOf(slot), 'zonewright.dev/slot': String(slot) };
      await cluster.core.createNode({ body: { metadata: { name: nodeOf(slot), labels } } });
      await setReady(slot, 'True');
    }
    await start('web', 1, { '/srv/config': '/config', '/srv/scratch/web': '/cache:rw' });
    await start('patient', 3_600);
    await start('database', 1, { '/srv/database': '/data:rw' });
    await start('foreign', 1, {}, false);
    // One for each of two directors.
    const kubeconfig = kubeconfigOf('failover', { commonName: 'system:kube-controller-manager' });
    agents = Promise.all([1, 2].map(() => runFailover(new KubernetesApi(kubeconfig), stopping.signal)));
    await setReady(0, 'Unknown');
  });
  after(async () => {
    stopping.abort();
    await agents;
    await servers?.stop();
  });

  test('start on a standby node that has room, once Kubernetes has evicted them', async () => {
    await until('web to move', 60, async () => (await podOf('web')).spec?.nodeName === nodeOf(2));
    await until('the unused node to be closed', 30, async () => (await nodesOf('web')).length === 2);
    assert.deepEqual(await nodesOf('web'), [nodeOf(0), nodeOf(2)]);
  });

  test('stay while they tolerate it, keep data on the node, or are no service instances', async () => {
    for (const service of ['database', 'foreign'])
      await until(
        `${service} to be evicted`,
        30,
        async () => (await podOf(service)).metadata?.deletionTimestamp,
      );
    await sleep(4_000);
    for (const service of ['patient', 'database', 'foreign'])
      assert.deepEqual(
        [service, await isUnchanged(service), await nodesOf(service)],
        [service, true, [nodeOf(0)]],
      );
  });

  test('stay on their new node if the unreachable one is removed', async () => {
    const successors = await chooseReplacementNodes(
      cluster,
      await cluster.core.readNode({ name: nodeOf(0) }),
      false,
    );
    assert.equal(successors['web'], nodeOf(2));
  });

  test('keep running when the node returns, and the takeover ends with the last of them', async () => {
    await setReady(0, 'True');
    await sleep(4_000);
    assert.deepEqual(await nodesOf('web'), [nodeOf(0), nodeOf(2)]);
    const scale = (replicas: number) =>
      cluster.apps.patchNamespacedStatefulSet({ namespace, name: 'web-g1', body: { spec: { replicas } } });
    await scale(0);
    await cluster.core.deleteNamespacedPod({ namespace, name: 'web-g1-1', gracePeriodSeconds: 0 });
    await until('the takeover to end', 30, async () => (await nodesOf('web')).length === 1);
    await scale(1);
    await until('web to be back', 30, async () => (await podOf('web')).spec?.nodeName === nodeOf(0));
  });
});
