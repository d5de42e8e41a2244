/** A real API server and scheduler. Nodes are only objects, and the test creates the pods that controllers would. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readClusterSnapshot, schedulerMessage } from '../../activities/autoscaling/snapshot.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { LocalServers } from '../../sandbox/hollow-zone/local-servers.ts';
import { ZONE_LABEL } from '../domain/autoscaling-fixture.ts';
import { until } from '../waiting.ts';

const namespace = 'default';
const { signal } = new AbortController();
const CORDON = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

export const AVAILABILITY_ZONES = ['a', 'b', 'c'];

export class ScheduledCluster {
  /** `{ name, replicas, spec }` of each workload, whose pods have the label `app`. */
  workloads = [];
  /** The spec of the pod that each node runs, if any. */
  daemon;
  #names = 0;
  #pending = [];

  static async start() {
    const servers = await LocalServers.create();
    const access = await servers.startApiServer(await servers.startEtcd('etcd'));
    const cluster = Object.assign(new ScheduledCluster(), {
      stop: () => servers.stop(),
      api: connectKubernetes(access, signal),
      objects: createKubernetesObjectClient(access, signal),
    });
    await servers.whenReady(() => cluster.api.core.readNamespace({ name: namespace }));
    const kubeconfig = join(servers.folder, 'kubeconfig');
    writeFileSync(kubeconfig, JSON.stringify(kubeconfigOf(access)));
    await servers.run('kube-scheduler', [
      `--kubeconfig=${kubeconfig}`,
      '--leader-elect=false',
      '--secure-port=0',
      '--kube-api-qps=1000',
      '--kube-api-burst=1000',
    ]);
    for (const object of STORAGE) await cluster.objects.create(object, namespace);
    return cluster;
  }

  async reset(daemon) {
    const { core, apps } = this.api;
    await core.deleteCollectionNamespacedPod({ namespace, gracePeriodSeconds: 0 });
    await Promise.all([core.deleteCollectionNode(), apps.deleteCollectionNamespacedDaemonSet({ namespace })]);
    [this.workloads, this.daemon] = [[], daemon];
    if (!daemon) return;
    const labels = { app: 'agent' };
    const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: daemon } };
    await apps.createNamespacedDaemonSet({ namespace, body: { metadata: { name: 'agent' }, spec } });
  }

  /** Returns the machine's name, which is also the node's. */
  async addNode({ labels, taints, allocatable }, availabilityZone) {
    const slot = String(this.#names++);
    const name = `worker-${slot}`;
    const own = {
      [ZONE_LABEL]: availabilityZone,
      'kubernetes.io/hostname': name,
      'zonewright.dev/slot': slot,
    };
    const amounts = Object.fromEntries(Object.entries(allocatable).map(([key, one]) => [key, String(one)]));
    await this.api.core.createNode({
      body: {
        metadata: { name, labels: { ...labels, ...own } },
        status: { allocatable: amounts, capacity: amounts, conditions: [{ type: 'Ready', status: 'True' }] },
      },
    });
    if (this.daemon) await this.#createPod('DaemonSet', 'agent', { ...this.daemon, nodeName: name });
    // Replaces the taint that the API server gives each new node.
    await this.api.core.patchNode({ name, body: { spec: { taints } } });
    return name;
  }

  async deleteNode(name) {
    await this.#deletePods({ fieldSelector: `spec.nodeName=${name}` });
    await this.api.core.deleteNode({ name });
  }

  /** Evicts the node's pods. If one of them finds no other node, the node is uncordoned and the result is false. */
  async drain(name) {
    const before = this.#pending;
    const { spec: { taints = [] } = {} } = await this.api.core.readNode({ name });
    await this.api.core.patchNode({
      name,
      body: { spec: { unschedulable: true, taints: [...taints, CORDON] } },
    });
    await this.#deletePods({ fieldSelector: `spec.nodeName=${name}`, labelSelector: 'app!=agent' });
    const count = (all, app) => all.filter((one) => one === app).length;
    const pending = await this.schedule();
    if (pending.every((app) => count(pending, app) <= count(before, app))) return true;
    await this.api.core.patchNode({ name, body: { spec: { unschedulable: false, taints } } });
    return false;
  }

  async scale(workload, replicas) {
    const { items } = await this.api.core.listNamespacedPod({
      namespace,
      labelSelector: `app=${workload.name}`,
    });
    workload.replicas = replicas;
    for (const { metadata } of items.slice(replicas))
      await this.api.core.deleteNamespacedPod({ namespace, name: metadata.name, gracePeriodSeconds: 0 });
  }

  /**
   * Returns the workload of each pod that the scheduler refuses. Pending pods are created again until a round places
   * none, so that the result does not depend on the scheduler's backoff.
   */
  async schedule() {
    for (;;) {
      await this.#deletePods({ fieldSelector: 'spec.nodeName=' });
      const running = await this.#pods();
      const missing = this.workloads.flatMap((one) =>
        Array.from(
          { length: one.replicas - running.filter(({ app }) => app === one.name).length },
          () => one,
        ),
      );
      await Promise.all(
        missing.map(({ name, spec, kind = 'ReplicaSet' }) => this.#createPod(kind, name, spec)),
      );
      const judged = async () => {
        const all = await this.#pods();
        return all.every(({ node, refusal }) => node ?? refusal) && all;
      };
      const pods = await until('the scheduler to judge each pod', 60, judged, 20);
      this.#pending = pods.flatMap(({ app, node }) => (node ? [] : [app])).toSorted();
      if (this.#pending.length === 0 || this.#pending.length === missing.length) return this.#pending;
    }
  }

  snapshot() {
    return readClusterSnapshot(this.api);
  }

  async #pods() {
    return (await this.api.core.listNamespacedPod({ namespace })).items.map((pod) => ({
      app: pod.metadata.labels.app,
      node: pod.spec.nodeName,
      refusal: schedulerMessage(pod),
    }));
  }

  #deletePods(selectors) {
    return this.api.core.deleteCollectionNamespacedPod({ namespace, gracePeriodSeconds: 0, ...selectors });
  }

  /** Each pod of a CronJob has an owner of its own. */
  #createPod(kind, app, spec) {
    const name = `${app}-${this.#names++}`;
    const owner = {
      apiVersion: 'apps/v1',
      kind,
      name: kind === 'Job' ? name : app,
      uid: app,
      controller: true,
    };
    const metadata = { name, labels: { app }, ownerReferences: [owner] };
    return this.api.core.createNamespacedPod({ namespace, body: { metadata, spec } });
  }
}

const kubeconfigOf = ({ server, caFile, certFile, keyFile }) => ({
  apiVersion: 'v1',
  kind: 'Config',
  'current-context': 'test',
  clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
  users: [{ name: 'test', user: { 'client-certificate': certFile, 'client-key': keyFile } }],
  contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
});

const claim = (name, spec, annotations) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name, annotations },
  spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } }, ...spec },
});

/** A bound claim in each availability zone, and `unbindable`, which the scheduler refuses on each node in turn. */
const STORAGE = [
  {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'manual' },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  },
  claim('unbindable', { storageClassName: 'manual' }),
  ...AVAILABILITY_ZONES.flatMap((name) => [
    claim(`in-${name}`, { volumeName: name }, { 'pv.kubernetes.io/bind-completed': 'yes' }),
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name },
      spec: {
        accessModes: ['ReadWriteMany'],
        capacity: { storage: '1Gi' },
        csi: { driver: 'example.com', volumeHandle: name },
        claimRef: { namespace, name: `in-${name}` },
        nodeAffinity: {
          required: {
            nodeSelectorTerms: [{ matchExpressions: [{ key: ZONE_LABEL, operator: 'In', values: [name] }] }],
          },
        },
      },
    },
  ]),
];
