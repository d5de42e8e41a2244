import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { batchesOf } from '../../domain/batches.ts';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  gistOf,
  layerOf,
  MS_A_MACHINE,
  named,
  type ClusterHealth,
  type Director,
} from '../../domain/zone/state/health.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { instanceOf, unreadiness } from '../cloud/kubernetes/nodes.ts';
import { asActivity } from '../runtime/failures.ts';
import type { discoveryQueries } from '../service/discovery-queries.ts';
import type { etcdMemberQueries } from '../etcd/member-queries.ts';
import type { kubernetesQueries } from '../node/control-plane-queries.ts';

export interface ClusterWatched {
  readonly directors: readonly Director[];
  /** `gistOf` what was found last; without it the first look is answered. */
  readonly known?: string | undefined;
  /** After this long it returns though nothing has changed. */
  readonly limitMs: number;
}

/** What operations wait for is what is asked here, once. */
type Gates = ReturnType<typeof discoveryQueries> &
  ReturnType<typeof etcdMemberQueries> &
  ReturnType<typeof kubernetesQueries>;

const EVERY_MS = 15_000;
/** It ends before it would beat: each beat is a request that Temporal has to write down. */
const BEAT_MS = 3_600_000;
const CLUSTER_NAME = 'kubernetes.default.svc.cluster.local';
const ZONE_NAME = 'border.zone.local';

export const healthQueries = (access: KubernetesAccess, gates: Gates) => ({
  /** Returns when the zone's health is another than is known. */
  'cluster.watch': asActivity(
    'look at the health of the zone',
    async ({ directors, known, limitMs }: ClusterWatched): Promise<ClusterHealth> => {
      const signal = Context.current().cancellationSignal;
      for (const end = Date.now() + limitMs; ;) {
        const health = await healthOf(access, gates, directors);
        if (gistOf(health) !== known || Date.now() >= end) return health;
        await sleep(Math.min(EVERY_MS, end - Date.now()), undefined, { signal });
      }
    },
    BEAT_MS,
  ),
});

async function healthOf(
  access: KubernetesAccess,
  gates: Gates,
  directors: readonly Director[],
): Promise<ClusterHealth> {
  const { core } = connectKubernetes(access, AbortSignal.timeout(PROBE_MS));
  const servers = { namespace: 'kube-system', labelSelector: 'k8s-app=kube-dns' };
  const [etcd, apis, mute, leaders, listed, routing] = await Promise.all([
    asked(gates['etcd.answers']()),
    failing(directors, ({ privateIp }) => gates['apiserver.ready']({ address: privateIp })),
    failing(directors, ({ privateIp }) => greets(privateIp, 6443)),
    asked(gates['components.ready']({})),
    asked(Promise.all([core.listNode(), core.listNamespacedPod(servers)])),
    asked(gates['discovery.look']({})),
  ]);
  // `*.zone.local` is served from the discovery etcd. While that is down, reporting DNS first would hide the cause.
  const hostnames = routing.found ? [CLUSTER_NAME, ZONE_NAME] : [CLUSTER_NAME];
  const workers = listed.found && (await workersOf(listed.found[0].items, listed.found[1].items, hostnames));
  const { routers = {} } = routing.found ?? {};
  return {
    layers: [
      layerOf('etcd', etcd.problems),
      layerOf('API server', [...said(apis), ...listed.problems]),
      layerOf('controllers', workers && leaders.problems),
      ...(['kubelets', 'proxies', 'network', 'DNS'] as const).map((layer) =>
        layerOf(layer, workers?.[layer]),
      ),
      layerOf('routers', routing.found ? routingProblems(routing.found) : routing.problems),
    ],
    silent: {
      Kubernetes: named(workers?.unheard ?? []),
      border: named([...mute, ...(workers?.mute ?? [])]).map(({ instanceId }) => instanceId),
      discovery: Object.keys(routers).filter((id) => routers[id] === null),
    },
  };
}

/** Each node has a pod that serves names: by it the way to pods is tried, too. */
async function workersOf(nodes: readonly V1Node[], servers: readonly V1Pod[], hostnames: readonly string[]) {
  const workers = nodes.map((node) => {
    const { name = '', labels = {} } = node.metadata ?? {};
    const slot = labels['zonewright.dev/slot'];
    return {
      node,
      machine: slot === undefined ? name : `worker-${slot}`,
      instanceId: instanceOf(node) ?? '',
      address: node.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? name,
      pod: servers.find(({ spec, status }) => spec?.nodeName === name && status?.podIP)?.status?.podIP,
    };
  });
  const withPod = workers.filter(({ pod }) => pod !== undefined);
  const [mute, proxies, network, names] = await Promise.all([
    failing(workers, ({ address }) => greets(address, 10_250)),
    failing(workers, ({ address }) => saysOk(`http://${address}:10256/healthz`)),
    failing(withPod, ({ pod }) => saysOk(`http://${pod}:8081/health`)),
    failing(withPod, ({ pod }) => resolves(`${pod}:1053`, hostnames)),
  ]);
  const unready = workers.flatMap(({ machine, node }) => {
    const why = unreadiness(node);
    return why === undefined ? [] : [{ machine, why }];
  });
  const podless = workers
    .filter(({ pod }) => pod === undefined)
    .map(({ machine }) => `${machine}: no server runs`);
  return {
    kubelets: said([...mute, ...unready]),
    proxies: said(proxies),
    network: said(network),
    mute,
    DNS: [...podless, ...said(names)],
    unheard: workers.filter(({ node }) => isUnheard(node)).map(({ instanceId }) => instanceId),
  };
}

/** A kubelet that says that it is not ready still speaks. */
const isUnheard = ({ status }: V1Node): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'Unknown';

const said = (failed: readonly { readonly machine: string; readonly why: string }[]): string[] =>
  failed.map(({ machine, why }) => `${machine}: ${why}`);

// Requests of a border to what runs on other machines. Each throws why it was not answered.

const PROBE_MS = 4_000;

/**
 * The kernel accepts a connection for a process that stands still; only the process answers a greeting. Nothing is sent after
 * that, so it is no matter who it is.
 */
async function greets(host: string, port: number): Promise<void> {
  const socket = connect({ host, port, rejectUnauthorized: false });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(PROBE_MS) });
  } finally {
    socket
      .on('error', () => undefined)
      .end()
      .destroySoon();
    setTimeout(() => socket.destroy(), PROBE_MS).unref();
  }
}

async function saysOk(url: string): Promise<void> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(PROBE_MS) });
  await answer.arrayBuffer();
  if (!answer.ok) throw new Error(`it answers ${answer.status}`);
}

/** @param server `10.64.0.2:1053` */
async function resolves(server: string, names: readonly string[]): Promise<void> {
  const resolver = new Resolver({ timeout: PROBE_MS / 2, tries: 2 });
  resolver.setServers([server]);
  await Promise.all(names.map((name) => resolver.resolve4(name)));
}

/** The answer, or why there was none in time. */
export async function asked<T>(question: Promise<T>): Promise<{ found?: T; problems: string[] }> {
  const late = sleep(
    PROBE_MS - 100,
    { problems: [`no answer within ${PROBE_MS / 1_000} s`] },
    { ref: false },
  );
  const answer = question.then(
    (found) => ({ found, problems: [] }),
    (error: unknown) => ({ problems: [reasonOf(error)] }),
  );
  return Promise.race([answer, late]);
}

/** Who asks hundreds at once is too busy to hear them in time, and would call all of them silent. */
const AT_ONCE = 20;

/** Those that do not answer, in their order. The next ones are asked when all before have answered, or had time to. */
export async function failing<M>(machines: readonly M[], ask: (machine: M) => Promise<unknown>) {
  const whyNot = async (one: M) => (await asked(ask(one))).problems.map((why) => ({ ...one, why }));
  const answers = [];
  for (const some of batchesOf(machines, AT_ONCE)) {
    answers.push(Promise.all(some.map(whyNot)));
    await Promise.race([answers.at(-1), sleep(AT_ONCE * MS_A_MACHINE, 0, { ref: false })]);
  }
  return (await Promise.all(answers)).flat(2);
}
