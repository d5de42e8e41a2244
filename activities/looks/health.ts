import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { setTimeout as sleep } from 'node:timers/promises';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { gistOf, layerOf, named, type ClusterHealth, type Director } from '../../domain/zone/health.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes.ts';
import { instanceOf, unreadiness } from '../cloud/nodes.ts';
import { asActivity } from '../frame/failures.ts';
import { asked, failing, greets, PROBE_MS, resolves, saysOk } from '../nodes/probes.ts';
import type { discoveryLooks } from './discovery.ts';
import type { etcdMemberLooks } from './etcd-members.ts';
import type { kubernetesLooks } from './kubernetes.ts';

export interface ClusterWatched {
  readonly directors: readonly Director[];
  /** `gistOf` what was found last; without it the first look is answered. */
  readonly known?: string | undefined;
  /** After this long it returns though nothing has changed. */
  readonly limitMs: number;
}

/** What operations wait for is what is asked here, once. */
type Gates = ReturnType<typeof discoveryLooks> &
  ReturnType<typeof etcdMemberLooks> &
  ReturnType<typeof kubernetesLooks>;

const EVERY_MS = 15_000;
/** It ends before it would beat: each beat is a request that Temporal has to write down. */
const BEAT_MS = 3_600_000;
const CLUSTER_NAME = 'kubernetes.default.svc.cluster.local';
const ZONE_NAME = 'border.zone.local';

export const healthLooks = (access: KubernetesAccess, gates: Gates) => ({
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
      ...{ node, machine: slot === undefined ? name : `worker-${slot}`, instanceId: instanceOf(node) ?? '' },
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
    ...{ kubelets: said([...mute, ...unready]), proxies: said(proxies), network: said(network), mute },
    DNS: [...podless, ...said(names)],
    unheard: workers.filter(({ node }) => isUnheard(node)).map(({ instanceId }) => instanceId),
  };
}

/** A kubelet that says that it is not ready still speaks. */
const isUnheard = ({ status }: V1Node): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'Unknown';

const said = (failed: readonly { readonly machine: string; readonly why: string }[]): string[] =>
  failed.map(({ machine, why }) => `${machine}: ${why}`);
