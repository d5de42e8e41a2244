/**
 * A zone with a real API server and etcd. A loop simulates its controllers, nodes, projector and router with
 * delays, and records every moment at which a request could have been lost. It serves no request, so a published service needs
 * `error_threshold: off`.
 */
import type { V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { connectToRespondingEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import {
  connectKubernetes,
  sendApiServerGetRequest,
  type KubernetesAccess,
} from '../../activities/cloud/kubernetes/client.ts';
import { TRAFFIC_SPLITS_PREFIX } from '../../domain/discovery/keys.ts';
import { serviceRouteEtcdEntries } from '../../domain/discovery/layout.ts';
import { instanceWeights, type TrafficSplit } from '../../domain/discovery/traffic.ts';
import {
  definitionSchema,
  INSTANCE_NUMBER_LABEL,
  SERVICE_LABEL,
  DEREGISTERED_ANNOTATION,
} from '../../domain/discovery/values.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { startControlPlane, type ControlPlane } from '../activities/control-plane.ts';
import { someWorkers } from '../domain/workers.ts';
import type { TestZone } from './harness.ts';
import { deadlineMs } from '../waiting.ts';

const TICK_MS = 100;
const START_MS = 150;
const LOAD_MS = 100;
const DRAIN_MS = 800;
const BORDER = 'i-0b0';

type Hosts = ReadonlyMap<string, string>;

/** An HAProxy process. It sends requests to its hosts until it exits. */
interface Process {
  readonly revision: number;
  /** Uid of the pod by `service/number`. */
  readonly hosts: Hosts;
  readonly loadedAt: number;
  endsAt: number;
}

export class ModelZone implements TestZone {
  readonly workers = someWorkers(3);
  /** Descriptions of the moments at which a request could have been lost. */
  readonly losses: string[] = [];
  /** By service: the lowest number of instances in the router's newest process, since it first had one. */
  readonly fewest = new Map<string, number>();
  /** The number of completed iterations of the loop. */
  rounds = 0;
  /** Services that have lost all their registrations. */
  readonly silent = new Set<string>();
  /** Selects the pods that never become ready. */
  isBad: (pod: V1Pod) => boolean = () => false;
  /** Accepts connections on behalf of every instance. */
  readonly #server = createServer((socket) => socket.end());
  #plane: ControlPlane | undefined;
  readonly #processes: Process[] = [];
  #pending: { readonly revision: number; readonly hosts: Hosts; readonly at: number }[] = [];
  /** The keys that the projector has written under `/services/`, and the pods that they refer to. */
  #projected: ReadonlyMap<string, string> = new Map();
  #hosts: Hosts = new Map();
  #reported: readonly number[] = [];
  #isStopping = false;
  #loop: Promise<void> = Promise.resolve();
  #etcd: Etcd3 | undefined;

  get access(): ControlPlane['access'] {
    if (!this.#plane) throw new Error('Cannot use the model before it was started');
    return this.#plane.access;
  }

  /** The port of every instance. */
  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async start(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.#plane = await startControlPlane();
    await waitForApiServer(this.access.kubernetes);
    this.#etcd = await connectToRespondingEtcdVoters(this.access.discovery);
    await this.#client().put(`/borders/${BORDER}`).value('{"name":"border-0"}');
    this.#loop = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#loop;
    this.#etcd?.close();
    this.#server.close();
    await this.#plane?.stop();
  }

  /** The instance numbers to which the router sends the traffic of a service. */
  routed(service: string): number[] {
    return numbersIn(this.#processes.at(-1)?.hosts ?? new Map(), service);
  }

  #client(): Etcd3 {
    if (!this.#etcd) throw new Error('Cannot use the model before it was started');
    return this.#etcd;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      try {
        const pods = await this.#control();
        await this.#project(pods);
        await this.#route();
        this.#recordLosses(pods);
        this.rounds += 1;
      } catch (error) {
        if (!this.#isStopping) this.losses.push(`the model itself failed: ${(error as Error).message}`);
      }
      await new Promise((resolve) => setTimeout(resolve, TICK_MS));
    }
  }

  /** Simulates the controller manager and the kubelets. */
  async #control(): Promise<readonly V1Pod[]> {
    const { core, apps } = connectKubernetes(this.access.kubernetes, new AbortController().signal);
    const sets = (await apps.listNamespacedStatefulSet({ namespace: SERVICES_NAMESPACE })).items;
    const pods = (await core.listNamespacedPod({ namespace: SERVICES_NAMESPACE })).items;
    for (const set of sets) {
      const mine = pods.filter(({ metadata }) => metadata?.name?.startsWith(`${set.metadata?.name}-`));
      const wanted = set.metadata?.deletionTimestamp ? [] : numbersOfSet(set);
      for (const pod of mine.filter((one) => !wanted.includes(numberOf(one))))
        await core.deleteNamespacedPod({
          name: pod.metadata?.name ?? '',
          namespace: SERVICES_NAMESPACE,
          gracePeriodSeconds: 0,
        });
      for (const number of wanted.filter((one) => !mine.some((pod) => numberOf(pod) === one)))
        await core.createNamespacedPod({ namespace: SERVICES_NAMESPACE, body: podOf(set, number) });
      if (set.metadata?.deletionTimestamp && mine.length === 0)
        await apps.patchNamespacedStatefulSet({
          name: set.metadata.name ?? '',
          namespace: SERVICES_NAMESPACE,
          body: { metadata: { finalizers: null } },
        });
      else await observe(apps, set);
    }
    for (const pod of pods) {
      const age = Date.now() - Number(pod.metadata?.creationTimestamp);
      if (isUp(pod) || age < START_MS || this.isBad(pod)) continue;
      const conditions = [{ type: 'ContainersReady', status: 'True' }];
      const status = { phase: 'Running', podIP: '127.0.0.1', podIPs: [{ ip: '127.0.0.1' }], conditions };
      await core
        .patchNamespacedPodStatus({
          name: pod.metadata?.name ?? '',
          namespace: SERVICES_NAMESPACE,
          body: { status },
        })
        .catch(() => undefined);
    }
    return (await core.listNamespacedPod({ namespace: SERVICES_NAMESPACE })).items;
  }

  /** Makes a running instance permanently unready. */
  async makeUnready(service: string, number: number): Promise<void> {
    const isTarget = ({ metadata }: V1Pod): boolean =>
      metadata?.labels?.[SERVICE_LABEL] === service &&
      metadata.labels[INSTANCE_NUMBER_LABEL] === String(number);
    this.isBad = isTarget;
    const { core } = connectKubernetes(this.access.kubernetes, AbortSignal.timeout(deadlineMs(5)));
    const pod = (await core.listNamespacedPod({ namespace: SERVICES_NAMESPACE })).items.find(isTarget);
    const status = { conditions: [{ type: 'ContainersReady', status: 'False' }] };
    await core.patchNamespacedPodStatus({
      name: pod?.metadata?.name ?? '',
      namespace: SERVICES_NAMESPACE,
      body: { status },
    });
  }

  /** Simulates the registration agents and the projector. */
  async #project(pods: readonly V1Pod[]): Promise<void> {
    const { kvs } = await this.#client().getAll().prefix('/definitions/').exec();
    const defined = new Set(kvs.map(({ key }) => lastOf(key)));
    const hosts = new Map<string, string>();
    for (const service of defined) {
      const serving = pods.filter(
        (pod) => pod.metadata?.labels?.[SERVICE_LABEL] === service && isServing(pod),
      );
      const isSilent = this.silent.has(service);
      const key = `/projector/frozen/${service}`;
      if (isSilent)
        await this.#client()
          .put(key)
          .value(JSON.stringify({ since: new Date().toISOString(), hosts: 1 }));
      else await this.#client().delete().key(key);
      const kept = [...this.#hosts].filter(([name]) => name.startsWith(`${service}/`));
      const now = serving.map((pod) => [`${service}/${numberOf(pod)}`, pod.metadata?.uid ?? ''] as const);
      for (const [name, uid] of isSilent ? kept : now) hosts.set(name, uid);
    }
    const stored = await this.#client().getAll().prefix(TRAFFIC_SPLITS_PREFIX).json();
    const splitOf = (service: string) => stored[TRAFFIC_SPLITS_PREFIX + service] as TrafficSplit | undefined;
    const projected = new Map(
      kvs.flatMap(({ key, value }) => [...projectedKeys(lastOf(key), value, hosts, splitOf(lastOf(key)))]),
    );
    if (isEqualJson([[...projected], [...hosts]], [[...this.#projected], [...this.#hosts]])) return;
    const gone = [...this.#projected.keys()].filter((key) => !projected.has(key));
    const ops = [
      ...[...projected].map(([key, value]) => this.#client().put(key).value(value)),
      ...gone.map((key) => this.#client().delete().key(key)),
      this.#client().put('/projector/changed').value(new Date().toISOString()),
    ];
    const { header } = await this.#client()
      .if('/projector/none', 'Create', '==', 0)
      .then(...ops)
      .commit();
    this.#projected = projected;
    this.#hosts = hosts;
    const weighted = [...defined].flatMap((service) =>
      [...instanceWeights(numbersIn(hosts, service), splitOf(service)).keys()].map(
        (number) => `${service}/${number}`,
      ),
    );
    const routed = new Map([...hosts].filter(([name]) => weighted.includes(name)));
    this.#pending.push({ revision: Number(header.revision), hosts: routed, at: Date.now() });
  }

  /** Simulates the router: it reloads after a delay, and the old process exits after draining. */
  async #route(): Promise<void> {
    const now = Date.now();
    const due = this.#pending.filter(({ at }) => now - at >= LOAD_MS);
    this.#pending = this.#pending.filter(({ at }) => now - at < LOAD_MS);
    for (const { revision, hosts } of due) {
      for (const old of this.#processes) old.endsAt = Math.min(old.endsAt, now + DRAIN_MS);
      this.#processes.push({ revision, hosts, loadedAt: now, endsAt: Infinity });
    }
    while (this.#processes[0] && this.#processes[0].endsAt <= now) this.#processes.shift();
    const revision = this.#processes.at(-1)?.revision ?? 0;
    const drained = this.#processes[0]?.revision ?? 0;
    if (isEqualJson([revision, drained], this.#reported)) return;
    this.#reported = [revision, drained];
    const newest = this.#processes.at(-1)?.hosts;
    const draining: Record<string, number[]> = {};
    for (const name of new Set(this.#processes.flatMap(({ hosts }) => [...hosts.keys()]))) {
      const [service = '', number] = name.split('/');
      if (!newest?.has(name)) (draining[service] ??= []).push(Number(number));
    }
    const report = { revision, drained, draining, at: new Date().toISOString() };
    await this.#client().put(`/routers/${BORDER}`).value(JSON.stringify(report));
  }

  /** Requests are lost if a process routes to a deleted pod, or if a service has no instance left. */
  #recordLosses(pods: readonly V1Pod[]): void {
    const alive = new Set(
      pods.filter((pod) => !pod.metadata?.deletionTimestamp).map((pod) => pod.metadata?.uid ?? ''),
    );
    for (const { revision, hosts } of this.#processes)
      for (const [name, uid] of hosts)
        if (!alive.has(uid))
          this.losses.push(`${name} was stopped while the process of revision ${revision} knew it`);
    const newest = this.#processes.at(-1)?.hosts ?? new Map<string, string>();
    const services = new Set(
      [...newest.keys(), ...[...this.fewest.keys()].map((name) => `${name}/`)].map(
        (name) => name.split('/')[0] ?? '',
      ),
    );
    for (const service of services) {
      const count = numbersIn(newest, service).length;
      const before = this.fewest.get(service);
      if (before !== undefined || count > 0) this.fewest.set(service, Math.min(before ?? count, count));
    }
  }
}

/** Sets `observedGeneration`, as the StatefulSet controller does after it has created and deleted pods. */
async function observe(
  apps: ReturnType<typeof connectKubernetes>['apps'],
  { metadata, status }: V1StatefulSet,
): Promise<void> {
  const observedGeneration = metadata?.generation ?? 0;
  if (status?.observedGeneration === observedGeneration) return;
  const name = { name: metadata?.name ?? '', namespace: SERVICES_NAMESPACE };
  await apps.patchNamespacedStatefulSetStatus({ ...name, body: { status: { observedGeneration } } });
}

/** Waits until the API server is ready. */
export async function waitForApiServer(access: KubernetesAccess): Promise<void> {
  for (;;) {
    try {
      const signal = AbortSignal.timeout(deadlineMs(5));
      await connectKubernetes(access, signal).core.readNamespace({ name: SERVICES_NAMESPACE });
      // The controllers exit if they start before it is healthy.
      if ((await sendApiServerGetRequest(access, '/healthz', signal)).status === 200) return;
    } catch {
      // The API server is still starting.
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

const lastOf = (key: Buffer): string => key.toString().split('/').at(-1) ?? '';

/** The keys that routers read for a service: its definition and its hosts. */
function projectedKeys(
  service: string,
  definition: Buffer,
  all: Hosts,
  traffic?: TrafficSplit,
): ReadonlyMap<string, string> {
  const { scheme, publicNames, hostPort } = definitionSchema.parse(JSON.parse(definition.toString()));
  const hosts = Object.fromEntries(numbersIn(all, service).map((number) => [number, '127.0.0.1:1']));
  const port = hostPort === undefined ? {} : { hostPort };
  return serviceRouteEtcdEntries(service, {
    scheme,
    names: publicNames,
    hosts,
    ...port,
    ...(traffic && { traffic }),
  });
}
const numbersIn = (hosts: Hosts, service: string): number[] =>
  [...hosts.keys()]
    .filter((name) => name.startsWith(`${service}/`))
    .map((name) => Number(name.split('/')[1]));
const numberOf = (pod: V1Pod): number => Number(pod.metadata?.labels?.[INSTANCE_NUMBER_LABEL]);
const isUp = ({ status }: V1Pod): boolean =>
  status?.conditions?.some((one) => one.type === 'ContainersReady' && one.status === 'True') === true;
const isServing = (pod: V1Pod): boolean =>
  isUp(pod) &&
  !pod.metadata?.deletionTimestamp &&
  pod.metadata?.annotations?.[DEREGISTERED_ANNOTATION] === undefined;

const numbersOfSet = ({ spec }: V1StatefulSet): number[] =>
  Array.from({ length: spec?.replicas ?? 0 }, (_, at) => (spec?.ordinals?.start ?? 0) + at);

const podOf = ({ metadata, spec }: V1StatefulSet, number: number): V1Pod => {
  const { labels = {}, annotations = {} } = spec?.template.metadata ?? {};
  return {
    metadata: {
      name: `${metadata?.name}-${number}`,
      labels: { ...labels, [INSTANCE_NUMBER_LABEL]: String(number) },
      annotations,
    },
    spec: { containers: [{ name: 'web', image: 'web:1' }] },
  };
};
