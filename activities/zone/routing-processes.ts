/** Finds the routers, router agents and ingress controllers that are dead although systemd restarts them. */
import { EtcdRoleNotFoundError, type Etcd3 } from 'etcd3';
import { nodeUser } from '../../domain/discovery/access.ts';
import {
  agentLivenessKey,
  BORDERS_PREFIX,
  INGRESS_CONTROLLERS_PREFIX,
  INGRESS_LOCK_KEY,
  NODE_ROUTER_REPORTS_PREFIX,
  nodeRouterReportKey,
  NODES_PREFIX,
  ROUTER_REPORTS_PREFIX,
} from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import { borderSchema, routerReportSchema, type RouterReport } from '../../domain/discovery/values.ts';
import { readEtcdKeysWithPrefix } from '../cloud/etcd/discovery.ts';

/** A worker node that has joined and is ready, so that its agents should run. */
export interface ReadyNode {
  readonly name: string;
  readonly machine: string;
}

/** More than a health report shows. */
const MAX_SILENT_NODES = 10;

/**
 * Returns one sentence per problem, borders first.
 *
 * @param nodes absent if no API server responds. An ingress controller then cannot start writing, through no fault of its own.
 */
export async function findDeadRoutingProcesses(
  client: Etcd3,
  nodes: readonly ReadyNode[] | undefined,
  servesIngresses: boolean,
): Promise<string[]> {
  const [onBorders, onNodes, isUnwritten] = await Promise.all([
    problemsOfBorders(client),
    problemsOfNodes(client, nodes ?? []),
    servesIngresses &&
      nodes !== undefined &&
      client
        .get(INGRESS_LOCK_KEY)
        .string()
        .then((id) => id === null),
  ]);
  const unwritten = isUnwritten ? ['no ingress controller is updating the routes of Ingresses'] : [];
  return [...onBorders, ...unwritten, ...onNodes];
}

const readReports = async (client: Etcd3, prefix: string): Promise<ReadonlyMap<string, RouterReport>> =>
  parseEtcdEntries((await readEtcdKeysWithPrefix(client, prefix)).entries, prefix, routerReportSchema, []);

async function problemsOfBorders(client: Etcd3): Promise<string[]> {
  const [{ entries }, reports, controllers] = await Promise.all([
    readEtcdKeysWithPrefix(client, BORDERS_PREFIX),
    readReports(client, ROUTER_REPORTS_PREFIX),
    client.getAll().prefix(INGRESS_CONTROLLERS_PREFIX).keys(),
  ]);
  return [...parseEtcdEntries(entries, BORDERS_PREFIX, borderSchema, [])].flatMap(([id, { name }]) => {
    const report = reports.get(id);
    if (report === undefined)
      return [`${name}: the router's agent (zonewright-border-agent) is not reporting`];
    const isSilent =
      report.hasIngressController && !controllers.includes(`${INGRESS_CONTROLLERS_PREFIX}${id}`);
    return [
      ...(report.failing ?? []),
      ...(isSilent ? ['the ingress controller (zonewright-ingress) is not reporting'] : []),
    ].map((problem) => `${name}: ${problem}`);
  });
}

async function problemsOfNodes(client: Etcd3, nodes: readonly ReadyNode[]): Promise<string[]> {
  const [reports, keys] = await Promise.all([
    readReports(client, NODE_ROUTER_REPORTS_PREFIX),
    client.getAll().prefix(NODES_PREFIX).keys(),
  ]);
  const present = new Set(keys);
  const silent = nodes.filter(({ name }) => !reports.has(name) && !present.has(agentLivenessKey(name)));
  const dead = await Promise.all(
    silent
      .slice(0, MAX_SILENT_NODES)
      .map(async ({ name, machine }) =>
        (await hasRouter(client, name))
          ? [`${machine}: the router's agent (zonewright-presence) is not reporting`]
          : [],
      ),
  );
  const failing = nodes.flatMap(({ name, machine }) =>
    (reports.get(name)?.failing ?? []).map((problem) => `${machine}: ${problem}`),
  );
  return [...dead.flat(), ...failing];
}

/** Only a node with a router may write a router's report. */
async function hasRouter(client: Etcd3, node: string): Promise<boolean> {
  try {
    const grants = await client.role(nodeUser(node).name).permissions();
    return grants.some(({ range }) => range.start.toString() === nodeRouterReportKey(node));
  } catch (error) {
    if (error instanceof EtcdRoleNotFoundError) return false;
    throw error;
  }
}
