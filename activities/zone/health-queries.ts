import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { chunksOf } from '../../domain/pagination.ts';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  zoneHealthFingerprint,
  componentHealthFromProblems,
  HEALTH_CHECK_MS_PER_MACHINE,
  truncateDownMachineList,
  type ClusterHealth,
  type Director,
} from '../../domain/zone/state/health.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { hasStoppedReporting, instanceIdOfNode, nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { asActivity } from '../runtime/failures.ts';
import type { discoveryQueries } from '../service/discovery-queries.ts';
import type { etcdMemberQueries } from '../etcd/member-queries.ts';
import type { controlPlaneQueries } from '../node/control-plane-queries.ts';
import type { etcdUpkeepQueries } from '../etcd/upkeep-queries.ts';
import { ETCD_CLUSTERS } from '../../domain/etcd/clusters.ts';
import { alarmLines } from '../../domain/etcd/upkeep.ts';
import { SLOT_LABEL } from '../../domain/zone/spec/node-labels.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { findDeadRoutingProcesses, type ReadyNode } from './routing-processes.ts';

export interface ClusterHealthPollInput {
  readonly directors: readonly Director[];
  /** Summary of the health that the caller last saw. If omitted, the result of the first check is returned at once. */
  readonly known?: string | undefined;
  /** The activity returns after this time even if nothing has changed. */
  readonly limitMs: number;
}

/** The health check activities that operations wait on. `cluster.watch` calls each of them directly. */
type HealthChecks = ReturnType<typeof discoveryQueries> &
  ReturnType<typeof etcdMemberQueries> &
  ReturnType<typeof etcdUpkeepQueries> &
  ReturnType<typeof controlPlaneQueries>;

interface HealthAccess {
  readonly kubernetes: KubernetesAccess;
  readonly discovery: EtcdAccess;
  readonly servesIngresses: boolean;
}

const EVERY_MS = 15_000;
/** A heartbeat interval longer than the activity runs, so it never heartbeats: Temporal persists every heartbeat. */
const HEARTBEAT_MS = 3_600_000;
const CLUSTER_NAME = 'kubernetes.default.svc.cluster.local';
const ZONE_NAME = 'border.zone.local';

export const healthQueries = (access: HealthAccess, checks: HealthChecks) => ({
  /** Checks the zone's health periodically, and returns when it differs from `known` or `limitMs` has passed. */
  'cluster.watch': asActivity(
    "check the zone's health",
    async ({ directors, known, limitMs }: ClusterHealthPollInput): Promise<ClusterHealth> => {
      const signal = Context.current().cancellationSignal;
      for (const end = Date.now() + limitMs; ;) {
        const health = await healthOf(access, checks, directors);
        if (zoneHealthFingerprint(health) !== known || Date.now() >= end) return health;
        await sleep(Math.min(EVERY_MS, end - Date.now()), undefined, { signal });
      }
    },
    HEARTBEAT_MS,
  ),
});

async function healthOf(
  access: HealthAccess,
  checks: HealthChecks,
  directors: readonly Director[],
): Promise<ClusterHealth> {
  const { core } = connectKubernetes(access.kubernetes, AbortSignal.timeout(PROBE_MS));
  const servers = { namespace: 'kube-system', labelSelector: 'k8s-app=kube-dns' };
  const [etcd, apis, unreachable, leaders, listed, routing, sizes] = await Promise.all([
    runProbe(checks['etcd.answers']()),
    findFailingMachines(directors, ({ privateIp }) => checks['apiserver.ready']({ address: privateIp })),
    findFailingMachines(directors, ({ privateIp }) => probeTls(privateIp, 6443)),
    runProbe(checks['components.ready']({})),
    runProbe(Promise.all([core.listNode(), core.listNamespacedPod(servers)])),
    runProbe(checks['discovery.look']({})),
    Promise.all(ETCD_CLUSTERS.map((cluster) => runProbe(checks['etcd.usage']({ cluster })))),
  ]);
  // A cluster that does not respond is reported by the other probes.
  const usages = sizes.flatMap(({ found }) => found ?? []);
  // `*.zone.local` is served from the discovery etcd. While that is down, reporting DNS first would hide the cause.
  const hostnames = routing.found ? [CLUSTER_NAME, ZONE_NAME] : [CLUSTER_NAME];
  const [workers, dead = []] = await Promise.all([
    listed.found && workersOf(listed.found[0].items, listed.found[1].items, hostnames),
    routing.found && deadProcessesOf(access, listed.found?.[0].items),
  ]);
  const { routers = {} } = routing.found ?? {};
  return {
    layers: [
      componentHealthFromProblems('etcd', [...etcd.problems, ...usages.flatMap(alarmLines)]),
      componentHealthFromProblems('API server', [...formatFailures(apis), ...listed.problems]),
      componentHealthFromProblems('controllers', workers && leaders.problems),
      ...(['kubelets', 'proxies', 'network', 'DNS'] as const).map((layer) =>
        componentHealthFromProblems(layer, workers?.[layer]),
      ),
      componentHealthFromProblems(
        'routers',
        routing.found ? [...dead, ...routingProblems(routing.found)] : routing.problems,
      ),
    ],
    silent: {
      Kubernetes: truncateDownMachineList(workers?.unheard ?? []),
      border: truncateDownMachineList([...unreachable, ...(workers?.mute ?? [])]).map(
        ({ instanceId }) => instanceId,
      ),
      discovery: Object.keys(routers).filter((id) => routers[id] === null),
    },
    etcd: usages,
  };
}

function namesOf({ metadata }: V1Node): ReadyNode {
  const { name = '', labels = {} } = metadata ?? {};
  const slot = labels[SLOT_LABEL];
  return { name, machine: slot === undefined ? name : `worker-${slot}` };
}

/** A node that is not ready is a problem of an earlier layer, and the agents of a joining node may not have started. */
async function deadProcessesOf(
  { discovery, servesIngresses }: HealthAccess,
  nodes: readonly V1Node[] | undefined,
): Promise<string[]> {
  const ready = nodes
    ?.filter((node) => nodeNotReadyReason(node) === undefined)
    .filter(({ spec }) => spec?.taints?.some(({ key }) => key === JOINING_TAINT) !== true)
    .map(namesOf);
  const { found, problems } = await runProbe(
    withDiscoveryEtcd(discovery, (client) => findDeadRoutingProcesses(client, ready, servesIngresses)),
  );
  return found ?? problems;
}

/** Probes every worker node. Each runs a DNS pod, which also serves to test the pod network. */
async function workersOf(nodes: readonly V1Node[], servers: readonly V1Pod[], hostnames: readonly string[]) {
  const workers = nodes.map((node) => {
    const { name, machine } = namesOf(node);
    return {
      node,
      machine,
      instanceId: instanceIdOfNode(node) ?? '',
      address: node.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? name,
      pod: servers.find(({ spec, status }) => spec?.nodeName === name && status?.podIP)?.status?.podIP,
    };
  });
  const withPod = workers.filter(({ pod }) => pod !== undefined);
  const [unreachable, proxies, network, names] = await Promise.all([
    findFailingMachines(workers, ({ address }) => probeTls(address, 10_250)),
    findFailingMachines(workers, ({ address }) => probeHttp(`http://${address}:10256/healthz`)),
    findFailingMachines(withPod, ({ pod }) => probeHttp(`http://${pod}:8081/health`)),
    findFailingMachines(withPod, ({ pod }) => probeDns(`${pod}:1053`, hostnames)),
  ]);
  const unready = workers.flatMap(({ machine, node }) => {
    const why = nodeNotReadyReason(node);
    return why === undefined ? [] : [{ machine, why }];
  });
  const podless = workers
    .filter(({ pod }) => pod === undefined)
    .map(({ machine }) => `${machine}: no DNS pod is running`);
  return {
    kubelets: formatFailures([...unreachable, ...unready]),
    proxies: formatFailures(proxies),
    network: formatFailures(network),
    mute: unreachable,
    DNS: [...podless, ...formatFailures(names)],
    unheard: workers.filter(({ node }) => hasStoppedReporting(node)).map(({ instanceId }) => instanceId),
  };
}

const formatFailures = (failed: readonly { readonly machine: string; readonly why: string }[]): string[] =>
  failed.map(({ machine, why }) => `${machine}: ${why}`);

// Probes from the border to other machines. Each throws the reason if it fails.

const PROBE_MS = 4_000;

/**
 * Completes a TLS handshake. A TCP connect is not enough, because the kernel accepts it even for a hung process.
 * No data is sent, so the certificate is not verified.
 */
async function probeTls(host: string, port: number): Promise<void> {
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

async function probeHttp(url: string): Promise<void> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(PROBE_MS) });
  await answer.arrayBuffer();
  if (!answer.ok) throw new Error(`it returned HTTP ${answer.status}`);
}

/** Resolves names with one DNS server, given as address and port (`10.64.0.2:1053`). Throws if a lookup fails. */
async function probeDns(server: string, names: readonly string[]): Promise<void> {
  const resolver = new Resolver({ timeout: PROBE_MS / 2, tries: 2 });
  resolver.setServers([server]);
  await Promise.all(names.map((name) => resolver.resolve4(name)));
}

/** Awaits a health probe for a limited time. Returns its result, or its error or timeout as a message. */
async function runProbe<T>(probe: Promise<T>): Promise<{ found?: T; problems: string[] }> {
  const late = sleep(
    PROBE_MS - 100,
    { problems: [`no response within ${PROBE_MS / 1_000} s`] },
    { ref: false },
  );
  const answer = probe.then(
    (found) => ({ found, problems: [] }),
    (error: unknown) => ({ problems: [reasonOf(error)] }),
  );
  return Promise.race([answer, late]);
}

/** How many machines to probe at once. Hundreds would overload the border and make all probes time out. */
const BATCH_SIZE = 20;

/** Returns the machines whose probe fails, in order. A batch starts when the previous one ends or its time is up. */
export async function findFailingMachines<M>(
  machines: readonly M[],
  probe: (machine: M) => Promise<unknown>,
) {
  const whyNot = async (one: M) => (await runProbe(probe(one))).problems.map((why) => ({ ...one, why }));
  const answers = [];
  for (const batch of chunksOf(machines, BATCH_SIZE)) {
    answers.push(Promise.all(batch.map(whyNot)));
    await Promise.race([answers.at(-1), sleep(BATCH_SIZE * HEALTH_CHECK_MS_PER_MACHINE, 0, { ref: false })]);
  }
  return (await Promise.all(answers)).flat(2);
}
