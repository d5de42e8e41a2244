/** A real API server, controllers and scheduler. Nodes are only objects, whose kubelets this class plays. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { V1MicroTime, type V1Pod } from '@kubernetes/client-node';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { connectKubernetes, type CertificateAccess } from '../../activities/cloud/kubernetes/client.ts';
import type { KubernetesApis } from '../../activities/cloud/kubernetes/pods.ts';
import { LocalServers } from '../../sandbox/hollow-zone/local-servers.ts';
import { obtainAllTools, obtainToolByName } from '../../toolchain/index.ts';

const CONTROLLERS =
  'deployment,replicaset,statefulset,daemonset,disruption,resourcequota,garbagecollector,namespace,podgc';
const RATE = ['--kube-api-qps=500', '--kube-api-burst=500'];
const START_MS = 1_500;
const STOP_MS = 700;

export interface PlayedNode {
  /** A node that is off reports nothing, and keeps its last status. */
  isOn: boolean;
  /** Its probe pods fail. */
  hasBrokenNetwork: boolean;
  bootId: string;
}

export const kubeconfigOf = ({ server, caFile }: CertificateAccess, user: object): string =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
    users: [{ name: 'test', user }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
  });

export class PlayedCluster {
  readonly servers: LocalServers;
  readonly etcd: EtcdAccess;
  readonly access: CertificateAccess;
  readonly api: KubernetesApis;
  /** The path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  readonly nodes = new Map<string, PlayedNode>();
  /** The namespaces in which no new pod becomes ready. */
  readonly failing = new Set<string>();
  /** Called with all pods, several times a second. */
  onPods: (pods: readonly V1Pod[]) => void = () => undefined;
  readonly #stopped = new AbortController();
  readonly #firstSeen = new Map<string, number>();

  private constructor(servers: LocalServers, etcd: EtcdAccess, access: CertificateAccess) {
    this.servers = servers;
    this.etcd = etcd;
    this.access = access;
    this.api = connectKubernetes(access, this.#stopped.signal);
    this.kubeconfig = join(servers.folder, 'kubeconfig');
    writeFileSync(
      this.kubeconfig,
      kubeconfigOf(access, { 'client-certificate': access.certFile, 'client-key': access.keyFile }),
    );
  }

  /** @param isPlayed false for only an API server */
  static async start(isPlayed = true): Promise<PlayedCluster> {
    await obtainAllTools(['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl']);
    const servers = await LocalServers.create();
    const etcd = await servers.startEtcd('etcd');
    const cluster = new PlayedCluster(servers, etcd, await servers.startApiServer(etcd));
    await servers.whenReady(() => cluster.api.core.readNamespace({ name: 'kube-node-lease' }));
    if (!isPlayed) return cluster;
    const flags = [`--kubeconfig=${cluster.kubeconfig}`, '--leader-elect=false', '--secure-port=0', ...RATE];
    await servers.run('kube-controller-manager', [...flags, `--controllers=${CONTROLLERS}`]);
    await servers.run('kube-scheduler', flags);
    void cluster.#repeat(150, () => cluster.#playPods());
    void cluster.#repeat(1_000, () => cluster.#renewLeases());
    return cluster;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.servers.stop();
  }

  async kubectl(words: string, input = ''): Promise<string> {
    const args = [
      `--kubeconfig=${this.kubeconfig}`,
      `--cache-dir=${this.servers.folder}/cache`,
      ...words.split(' '),
    ];
    const running = promisify(execFile)(await obtainToolByName('kubectl'), args);
    running.child.stdin?.end(input);
    return (await running).stdout.trim();
  }

  apply(namespace: string, ...items: readonly object[]): Promise<string> {
    const own = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
    return this.kubectl(
      `apply -n ${namespace} -f -`,
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [own, ...items] }),
    );
  }

  async addNode(name: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    const allocatable = { cpu: '4', memory: '8Gi', pods: '110' };
    const bootId = randomUUID();
    const nodeInfo = { machineID: randomUUID(), bootID: bootId, kubeletVersion: 'v1.34.0' } as never;
    const status = {
      allocatable,
      capacity: allocatable,
      nodeInfo,
      conditions: [{ type: 'Ready', status: 'True' }],
    };
    await this.api.core.createNode({
      body: { metadata: { name, labels: { 'kubernetes.io/hostname': name, ...labels } }, status },
    });
    // The API server gives each new node a taint.
    await this.api.core.patchNode({ name, body: { spec: { taints: [] } } });
    this.nodes.set(name, { isOn: true, hasBrokenNetwork: false, bootId });
  }

  async deleteNode(name: string): Promise<void> {
    this.nodes.delete(name);
    await this.api.core.deleteNode({ name });
    await this.kubectl(`delete pods -A --field-selector=spec.nodeName=${name} --force`);
  }

  /** As with a real node, its status and that of its pods stay as they were while it is off. */
  async reboot(name: string, offMs = 2_000): Promise<void> {
    const node = this.nodes.get(name)!;
    node.isOn = false;
    await sleep(offMs);
    Object.assign(node, { isOn: true, bootId: randomUUID() });
    await this.api.core.patchNodeStatus({ name, body: { status: { nodeInfo: { bootID: node.bootId } } } });
  }

  async #repeat(pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    // An object can be deleted at any time.
    while (!this.#stopped.signal.aborted) await Promise.all([work().catch(() => undefined), sleep(pauseMs)]);
  }

  async #renewLeases(): Promise<void> {
    const namespace = 'kube-node-lease';
    const { coordination } = this.api;
    for (const [name, { isOn }] of this.nodes) {
      const body = { metadata: { name }, spec: { renewTime: new V1MicroTime() } };
      if (isOn)
        await coordination
          .patchNamespacedLease({ name, namespace, body })
          .catch(() => coordination.createNamespacedLease({ namespace, body }));
    }
  }

  async #playPods(): Promise<void> {
    const { items } = await this.api.core.listPodForAllNamespaces();
    this.onPods(items);
    await Promise.allSettled(items.map((pod) => this.#playPod(pod)));
  }

  async #playPod({ metadata, spec, status }: V1Pod): Promise<unknown> {
    const { name = '', namespace = '', uid, deletionTimestamp } = metadata ?? {};
    const node = this.nodes.get(spec?.nodeName ?? '');
    const { core } = this.api;
    if (!node?.isOn) return undefined;
    const key = `${uid} ${deletionTimestamp ? 'stopping' : node.bootId}`;
    if (!this.#firstSeen.has(key)) this.#firstSeen.set(key, Date.now());
    const ageMs = Date.now() - this.#firstSeen.get(key)!;
    if (deletionTimestamp)
      return (
        ageMs > STOP_MS &&
        core.deleteNamespacedPod({
          name,
          namespace,
          body: { gracePeriodSeconds: 0, preconditions: { uid: uid! } },
        })
      );
    const containerID = `played://${node.bootId}`;
    const [container] = spec!.containers;
    const isProbe = container?.name === 'probe';
    const hasStarted = status?.containerStatuses?.[0]?.containerID === containerID;
    if (hasStarted || (!isProbe && (ageMs < START_MS || this.failing.has(namespace)))) return undefined;
    const isClient = isProbe && container.env?.some((one) => one.name === 'PEER');
    const end = node.hasBrokenNetwork ? { exitCode: 1, message: 'cannot reach a pod' } : { exitCode: 0 };
    const state = isClient ? { terminated: end } : { running: {} };
    const containerStatuses = [
      { name: container?.name, containerID, ready: true, restartCount: 0, image: 'any', imageID: '', state },
    ];
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: new Date() }];
    const body = {
      metadata: { uid },
      status: { phase: 'Running', podIP: '10.0.0.1', conditions, containerStatuses },
    };
    return core.patchNamespacedPodStatus({ name, namespace, body });
  }
}

export const isReady = ({ metadata, status }: V1Pod): boolean =>
  !metadata?.deletionTimestamp &&
  status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') === true;

/** A Deployment, StatefulSet or DaemonSet whose pods have the label `app`. */
export const workload = (kind: string, name: string, spec: object = {}, pod: object = {}): object => ({
  apiVersion: 'apps/v1',
  kind,
  metadata: { name },
  spec: {
    selector: { matchLabels: { app: name } },
    template: {
      metadata: { labels: { app: name } },
      spec: { containers: [{ name: 'main', image: 'main' }], ...pod },
    },
    ...spec,
  },
});

export const budget = (name: string, spec: object): object => ({
  apiVersion: 'policy/v1',
  kind: 'PodDisruptionBudget',
  metadata: { name },
  spec: { selector: { matchLabels: { app: name } }, ...spec },
});
