/**
 * A zone without machines, which needs no root. The API server, controllers, scheduler, both etcd clusters, registration
 * agents, projector, router and HAProxy are real. Only the kubelets are simulated: see `kubelet.ts`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { connectKubernetes, sendApiServerGetRequest } from '../../activities/cloud/kubernetes/client.ts';
import { discoveryMemberHandler } from '../../activities/etcd/member-handlers.ts';
import type { HandlerContext } from '../../activities/runtime/handler-types.ts';
import type { ZoneConnectionSettings } from '../../activities/zone-access.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { runRoutingTableController } from '../../agents/discovery/projector.ts';
import { MachineFiles } from '../../agents/host/files.ts';
import { KubernetesApi } from '../../agents/host/kubernetes.ts';
import { runRegistrationAgent } from '../../agents/presence/presence.ts';
import { HaproxyProcess } from '../../agents/router/haproxy-process.ts';
import { runRouter } from '../../agents/router/router.ts';
import { findFreeLocalPort, reserveLoopbackRange } from '../../connections/free-port.ts';
import { AGENTS } from '../../domain/agents.ts';
import { agentLivenessKey, routerReportKey, INGRESS_CHANGED_KEY } from '../../domain/discovery/keys.ts';
import { discoveryEtcdUsersForMachine } from '../../domain/machines/agent.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { WorkerNode } from '../../domain/services/spec/placement.ts';
import { obtainToolByName, type ToolName } from '../../toolchain/index.ts';
import { runHollowKubelet } from './kubelet.ts';
import { LocalServers, type TlsFiles } from './local-servers.ts';
import { type IngressSettings, INGRESS_GROUP } from '../../domain/machines/ingress.ts';
import { INGRESS_CONTROLLER_OBJECTS } from '../../agents/configs/ingress.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { runIngressController } from '../../agents/ingress/controller.ts';

export const INSTANCE_IDS = {
  'border-0': 'i-0b00000000000000a',
  'director-0': 'i-0d00000000000000d',
  'worker-0': 'i-0aaaaaaaaaaaaaaaa',
  'worker-1': 'i-0bbbbbbbbbbbbbbbb',
} as const;

const CONTROLLERS = [
  'statefulset',
  'deployment',
  'replicaset',
  'job',
  'endpointslice',
  'garbage-collector',
  'horizontal-pod-autoscaler',
  'namespace',
  'resourcequota',
  'daemonset',
];
/** The same API rate limits as on directors. */
const RATE = ['--kube-api-qps=300', '--kube-api-burst=600'];

export interface HollowZoneOptions {
  /** A local /16 for the pods of each worker node. Default: loopback ranges, which cannot be endpoints of a Service. */
  readonly podRanges?: readonly string[];
  /** The router's port on 127.0.0.1. Default: any free port. */
  readonly httpPort?: number;
  /** Set if the router serves Ingresses. */
  readonly ingress?: IngressSettings;
}

export class HollowZone {
  readonly workers: readonly WorkerNode[] = (['worker-0', 'worker-1'] as const).map((machine, slot) => ({
    machine,
    instanceId: INSTANCE_IDS[machine],
    groups: [],
    availabilityZone: `az-${slot}`,
  }));
  readonly access: Omit<ZoneConnectionSettings, 'backups'>;
  /** The entry point for requests. */
  readonly router: {
    readonly httpPort: number;
    readonly httpsPort: number;
    readonly haproxy: HaproxyProcess;
  };
  readonly #podRanges: readonly string[];
  readonly #servers: LocalServers;
  readonly #stopping = new AbortController();
  readonly #agents: Promise<unknown>[] = [];

  private constructor(
    servers: LocalServers,
    access: HollowZone['access'],
    router: HollowZone['router'],
    podRanges: readonly string[],
  ) {
    this.#servers = servers;
    this.access = access;
    this.router = router;
    this.#podRanges = podRanges;
  }

  static async make({ podRanges = [], httpPort, ingress }: HollowZoneOptions = {}): Promise<HollowZone> {
    const servers = await LocalServers.create();
    const etcd = await servers.startEtcd('etcd');
    const discovery = { ...(await servers.startEtcd('discovery')), ...servers.issue('root') };
    const kubernetes = await servers.startApiServer(etcd);
    const haproxy = new HaproxyProcess(
      await obtainToolByName('haproxy'),
      join(servers.folder, 'master.sock'),
    );
    const router = {
      haproxy,
      httpPort: httpPort ?? (await findFreeLocalPort()),
      httpsPort: await findFreeLocalPort(),
    };
    const ports = { httpPort: router.httpPort, httpsPort: router.httpsPort };
    return new HollowZone(
      servers,
      { kubernetes, etcd, discovery, ingress, router: ports },
      router,
      podRanges,
    );
  }

  async start(): Promise<void> {
    await this.#enableDiscoveryUsers();
    const accessOf = await this.#addMember({ machine: 'border-0', instanceId: INSTANCE_IDS['border-0'] });
    await this.#startBorder(accessOf);
    // The controllers exit if they start before the API server is ready.
    await this.#servers.whenReady(async () => {
      const { status } = await sendApiServerGetRequest(
        this.access.kubernetes,
        '/readyz',
        AbortSignal.timeout(5_000),
      );
      if (status !== 200) throw new Error(`The API server is not ready: /readyz answers ${status}`);
    });
    this.#writeKubeconfig(this.kubeconfig, this.access.kubernetes);
    await this.#startIngressController(accessOf);
    const options = [`--kubeconfig=${this.kubeconfig}`, '--leader-elect=false', '--secure-port=0'];
    const controllers = CONTROLLERS.map((name) => `${name}-controller`).join(',');
    await this.run('kube-controller-manager', [...options, ...RATE, `--controllers=${controllers}`]);
    await this.run('kube-scheduler', options);
    for (const [slot, worker] of this.workers.entries()) await this.#startWorkerNode(worker, slot);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#agents);
    await this.#servers.stop();
  }

  /** The path of an administrator's kubeconfig. */
  get kubeconfig(): string {
    return join(this.#servers.folder, 'kubeconfig');
  }

  /** Starts another process, which is stopped with the zone. */
  run(tool: ToolName, args: readonly string[]): Promise<void> {
    return this.#servers.run(tool, args);
  }

  async #enableDiscoveryUsers(): Promise<void> {
    const root = await this.#servers.whenReady(() => connectToDiscoveryEtcd(this.access.discovery, '/'));
    await root.auth.userAdd({ name: 'root', options: { no_password: true } });
    await root.auth.userGrantRole({ user: 'root', role: 'root' });
    await root.auth.authEnable();
    root.close();
  }

  /** Adds a machine to discovery as an operation would. Returns a function that gives each of its agents access. */
  async #addMember(
    member: Omit<PlanOf<'discovery-member'>, 'privateIp'>,
  ): Promise<(certificate: string) => EtcdAccess> {
    const { discovery } = this.access;
    const plan = { ...member, privateIp: '127.0.0.1' };
    const handler = discoveryMemberHandler(discovery);
    const context = { signal: this.#stopping.signal } as HandlerContext;
    await handler.complete?.(await handler.create(plan, context), plan, context);
    const role = plan.podCidr === undefined ? 'border' : 'worker';
    const users = discoveryEtcdUsersForMachine({ instanceId: plan.instanceId, role }, AGENTS);
    return (certificate) => ({
      ...discovery,
      ...this.#servers.issue(users[certificate]?.name ?? certificate),
    });
  }

  async #startBorder(accessOf: (certificate: string) => EtcdAccess): Promise<void> {
    const { signal } = this.#stopping;
    const { folder } = this.#servers;
    const { haproxy, httpPort, httpsPort } = this.router;
    const instanceId = INSTANCE_IDS['border-0'];
    const key = routerReportKey(instanceId);
    const file = join(folder, 'haproxy.cfg');
    const access = accessOf('discovery-router');
    this.#agents.push(
      runRoutingTableController({ signal, access: accessOf('discovery-projector') }),
      runRouter({
        signal,
        key,
        file,
        haproxy,
        open: () => connectToDiscoveryEtcd(access, key),
        ingress: this.access.ingress && { folder: join(folder, 'ingress'), httpsPort },
        servicesAuthority: join(folder, 'services-ca.crt'),
        settings: { statsSocket: join(folder, 'stats.sock'), bind: '127.0.0.1', httpPort },
      }),
    );
    await this.run('haproxy', ['-W', '-f', file, '-S', `${join(folder, 'master.sock')},mode,600`]);
    await haproxy.loadedWithin(30_000, ({ current }) => current !== undefined);
  }

  async #startWorkerNode({ machine, instanceId }: WorkerNode, slot: number): Promise<void> {
    const { signal } = this.#stopping;
    const node = nodeName({ instanceId, role: 'worker' });
    const podCidr = this.#podRanges[slot] ?? (await reserveLoopbackRange());
    const access = (await this.#addMember({ machine, instanceId, podCidr }))('discovery-node');
    await this.#registerNode(node, slot);
    this.#agents.push(
      runHollowKubelet({
        node,
        podCidr,
        signal,
        access: this.access.kubernetes,
        api: new KubernetesApi(this.kubeconfig),
      }),
      runRegistrationAgent({
        node,
        signal,
        api: new KubernetesApi(this.kubeconfig),
        bootId: 'this',
        files: new MachineFiles(this.#servers.folder),
        open: () => connectToDiscoveryEtcd(access, agentLivenessKey(node)),
        isMachineStopping: async () => false,
      }),
    );
  }

  /** The controller has the same rights as on a border. */
  async #startIngressController(accessOf: (certificate: string) => EtcdAccess): Promise<void> {
    const { signal } = this.#stopping;
    const { kubernetes, ingress: settings } = this.access;
    if (settings === undefined) return;
    for (const object of INGRESS_CONTROLLER_OBJECTS)
      await createKubernetesObjectClient(kubernetes, signal).create(object, '');
    const kubeconfig = `${this.kubeconfig}-ingress`;
    const access = accessOf('discovery-ingress');
    this.#writeKubeconfig(
      kubeconfig,
      this.#servers.issue('ingress-controller', { commonName: 'ingress', organization: INGRESS_GROUP }),
    );
    this.#agents.push(
      runIngressController({
        signal,
        settings,
        instanceId: INSTANCE_IDS['border-0'],
        address: { ip: '127.0.0.1' },
        api: new KubernetesApi(kubeconfig),
        open: () => connectToDiscoveryEtcd(access, INGRESS_CHANGED_KEY),
      }),
    );
  }

  #writeKubeconfig(path: string, { caFile, certFile, keyFile }: TlsFiles): void {
    const { server } = this.access.kubernetes;
    const user = { 'client-certificate': certFile, 'client-key': keyFile };
    const document = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'zone',
      clusters: [{ name: 'zone', cluster: { server, 'certificate-authority': caFile } }],
      users: [{ name: 'admin', user }],
      contexts: [{ name: 'zone', context: { cluster: 'zone', user: 'admin' } }],
    };
    writeFileSync(path, JSON.stringify(document));
  }

  /** Registers a node as its kubelet would, and removes its taints as admission would. */
  async #registerNode(node: string, slot: number): Promise<void> {
    const { core } = connectKubernetes(this.access.kubernetes, this.#stopping.signal);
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
}
