/**
 * A zone on one machine, without VMs. The API server, controllers, scheduler, both etcd clusters, registration
 * agents, projector, router and HAProxy are real. Only the kubelets are simulated: see `hollow-kubelet.ts`.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import type { ServicesAccess } from '../../activities/service/access.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { MachineFiles } from '../../agents/host/files.ts';
import { KubernetesApi } from '../../agents/host/kubernetes.ts';
import { runRegistrationAgent } from '../../agents/presence/presence.ts';
import { agentLivenessKey } from '../../domain/discovery/keys.ts';
import type { WorkerNode } from '../../domain/services/plan/placement.ts';
import { obtainToolByName, type ToolName } from '../../toolchain/index.ts';
import { startControlPlane, type ControlPlane } from '../activities/control-plane.ts';
import { BORDER, nodeOf, TestDiscovery, WORKERS, type WorkerName } from '../agents/discovery-fixture.ts';
import { TestBorder } from '../agents/router-fixture.ts';
import { runHollowKubelet } from './hollow-kubelet.ts';
import type { TestZone } from './harness.ts';
import { waitForApiServer } from './model.ts';

const NAMES = Object.keys(WORKERS) as WorkerName[];
const CONTROLLERS = ['statefulset', 'deployment', 'replicaset', 'endpointslice', 'garbage-collector'];
/** The same API rate limits as on directors. */
const RATE = ['--kube-api-qps=300', '--kube-api-burst=600'];
/** Pod address ranges that are local to this machine, each large enough for thousands of instances. */
type PodRanges = Readonly<Record<WorkerName, `${string}.0.0/16`>>;
const ON_LOOPBACK: PodRanges = { a: '127.16.0.0/16', b: '127.17.0.0/16' };

export class HollowZone implements TestZone {
  readonly workers: readonly WorkerNode[] = NAMES.map((name, slot) => ({
    machine: `worker-${slot}`,
    instanceId: WORKERS[name].instanceId,
    groups: [],
    availabilityZone: `az-${slot}`,
  }));
  readonly access: ServicesAccess;
  /** The entry point for requests. */
  readonly border: TestBorder;
  readonly #podRanges: PodRanges;
  readonly #plane: ControlPlane;
  readonly #discovery: TestDiscovery;
  readonly #children: ChildProcess[] = [];
  readonly #stopping = new AbortController();
  #running: Promise<unknown> = Promise.resolve();

  private constructor(
    plane: ControlPlane,
    discovery: TestDiscovery,
    border: TestBorder,
    access: ServicesAccess,
    podRanges: PodRanges,
  ) {
    this.#podRanges = podRanges;
    this.#plane = plane;
    this.#discovery = discovery;
    this.border = border;
    this.access = access;
  }

  /** @param podRanges default: loopback ranges, which cannot be the endpoints of a Kubernetes Service */
  static async make(podRanges = ON_LOOPBACK): Promise<HollowZone> {
    const [plane, discovery] = await Promise.all([startControlPlane(), TestDiscovery.start()]);
    const { runner, border, a, b } = await discovery.members();
    await runner.create(border);
    for (const [name, member] of Object.entries({ a, b }) as [WorkerName, typeof a][])
      await runner.create({ ...member, plan: { ...member.plan, podCidr: podRanges[name] } });
    const access = {
      kubernetes: plane.access.kubernetes,
      discovery: await discovery.access('border', BORDER, 'discovery-operator'),
    };
    return new HollowZone(plane, discovery, await TestBorder.start(discovery), access, podRanges);
  }

  async start(): Promise<void> {
    const { kubernetes } = this.access;
    const { signal } = this.#stopping;
    await waitForApiServer(kubernetes);
    const { kubeconfig } = this;
    this.#writeKubeconfig();
    const options = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0'];
    const controllers = CONTROLLERS.map((name) => `${name}-controller`).join(',');
    await this.run('kube-controller-manager', [...options, ...RATE, `--controllers=${controllers}`]);
    await this.run('kube-scheduler', options);
    await Promise.all(NAMES.map((name, slot) => this.#join(name, slot)));
    this.#running = Promise.all(
      NAMES.flatMap((name) => [
        runHollowKubelet({
          node: nodeOf(name),
          podCidr: this.#podRanges[name],
          access: kubernetes,
          api: new KubernetesApi(kubeconfig),
          signal,
        }),
        this.#announce(name, new KubernetesApi(kubeconfig)),
      ]),
    );
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    for (const child of this.#children) {
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
    await this.border.stop();
    await this.#discovery.stop();
    await this.#plane.stop();
  }

  /** The path of an administrator's kubeconfig. */
  get kubeconfig(): string {
    return join(this.#discovery.folder, 'kubeconfig');
  }

  /** Starts another process, which is stopped with the zone. */
  async run(tool: ToolName, args: readonly string[]): Promise<void> {
    const stdio = process.env['HOLLOW_LOG'] ? 'inherit' : 'ignore';
    this.#children.push(spawn(await obtainToolByName(tool), [...args], { stdio }));
  }

  #writeKubeconfig(): void {
    const { server, caFile, certFile, keyFile } = this.access.kubernetes;
    const user = { 'client-certificate': certFile, 'client-key': keyFile };
    const document = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'zone',
      clusters: [{ name: 'zone', cluster: { server, 'certificate-authority': caFile } }],
      users: [{ name: 'admin', user }],
      contexts: [{ name: 'zone', context: { cluster: 'zone', user: 'admin' } }],
    };
    writeFileSync(this.kubeconfig, JSON.stringify(document));
  }

  /** Registers a node as its kubelet would, and removes its taints as admission would. */
  async #join(name: WorkerName, slot: number): Promise<void> {
    const { core } = connectKubernetes(this.access.kubernetes, this.#stopping.signal);
    const node = nodeOf(name);
    const labels = { 'kubernetes.io/hostname': node, 'zonewright.dev/slot': String(slot) };
    await core.createNode({ body: { metadata: { name: node, labels } } });
    const capacity = { cpu: '100', memory: '100Gi', pods: '1000' };
    const conditions = [{ type: 'Ready', status: 'True' }];
    await core.patchNodeStatus({
      name: node,
      body: {
        status: {
          capacity,
          allocatable: capacity,
          conditions,
          addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
        },
      },
    });
    await core.patchNode({ name: node, body: { spec: { taints: null } } });
  }

  async #announce(name: WorkerName, api: KubernetesApi): Promise<void> {
    const node = nodeOf(name);
    const access = await this.#discovery.access('worker', WORKERS[name].instanceId, 'discovery-node');
    await runRegistrationAgent({
      node,
      api,
      bootId: 'this',
      signal: this.#stopping.signal,
      files: new MachineFiles(this.#discovery.folder),
      open: () => connectToDiscoveryEtcd(access, agentLivenessKey(node)),
      isMachineStopping: async () => false,
    });
  }
}
