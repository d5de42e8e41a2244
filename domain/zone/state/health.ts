/** A zone's health, by layer in dependency order. The first unhealthy layer is the likely cause. */
import { truncateLines } from '../../text/truncate.ts';

export type Layer =
  'etcd' | 'API server' | 'controllers' | 'kubelets' | 'proxies' | 'network' | 'DNS' | 'routers';

export interface LayerHealth {
  readonly layer: Layer;
  /** `unknown` if the layer can be checked only through an earlier one, which is not responding. */
  readonly state: 'healthy' | 'unhealthy' | 'unknown';
  /** One sentence per problem. */
  readonly problems: readonly string[];
}

/** The independent sources that can report a machine as unresponsive. */
export const WITNESSES = ['EC2', 'Kubernetes', 'border', 'discovery'] as const;
export type Witness = (typeof WITNESSES)[number];

export interface Director {
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
}

/** The result of the health probes that a border runs. */
export interface ClusterHealth {
  readonly layers: readonly LayerHealth[];
  /** Ids of unresponsive instances, by the source that reports them. */
  readonly silent: Readonly<Partial<Record<Witness, readonly string[]>>>;
}

/** Extra time that a health check may take per machine, in milliseconds. */
export const HEALTH_MS_PER_MACHINE = 40;

/** Maximum number of down machines to list. If there are more, the cause is elsewhere and none is replaced. */
export const MAX_DOWN_MACHINES = 50;

/** Truncates a list to one more than the limit, so that callers can tell that it was exceeded. */
export const capDownMachines = <T>(machines: readonly T[]): T[] => machines.slice(0, MAX_DOWN_MACHINES + 1);

/** Limits on the problems of one layer, so that the health of any zone fits into a workflow history. */
const PROBLEM_LIMITS = { lines: 5, characters: 200 };

/** @param problems `undefined` if the layer could not be checked */
export function layerHealth(layer: Layer, problems: readonly string[] | undefined): LayerHealth {
  if (problems === undefined) return { layer, state: 'unknown', problems: [] };
  const state = problems.length === 0 ? 'healthy' : 'unhealthy';
  return { layer, state, problems: truncateLines(problems, PROBLEM_LIMITS) };
}

/** A key that is equal for two health checks that differ only in their messages. */
export const healthKey = ({ layers, silent }: ClusterHealth): string =>
  JSON.stringify([layers.map(({ state }) => state), WITNESSES.map((one) => silent[one]?.toSorted() ?? [])]);

/** For example `kubelets: worker-1 does not answer`, or `undefined` for a healthy zone. */
export function firstProblem({ layers }: ClusterHealth): string | undefined {
  const first = layers.find(({ state }) => state === 'unhealthy');
  return first && `${first.layer}: ${first.problems[0]}`;
}

/** False if the nodes could not be listed because no API server responded. */
export const canListNodes = ({ layers }: ClusterHealth): boolean =>
  layers.some(({ layer, state }) => layer === 'kubelets' && state !== 'unknown');
