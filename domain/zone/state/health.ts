/** A zone's health, by layer in dependency order. The first unhealthy layer is the likely cause. */
import { truncateLines } from '../../text/truncate.ts';
import type { EtcdUsage } from '../../etcd/upkeep.ts';

export type ClusterComponentName =
  'etcd' | 'API server' | 'controllers' | 'kubelets' | 'proxies' | 'network' | 'DNS' | 'routers';

export interface ClusterComponentHealth {
  readonly layer: ClusterComponentName;
  /** The layer's health. `unknown` if it cannot be checked because a layer that it depends on is not responding. */
  readonly state: 'healthy' | 'unhealthy' | 'unknown';
  /** One sentence per problem. */
  readonly problems: readonly string[];
}

/** The independent sources that can report a machine as unresponsive. */
export const FAILURE_DETECTORS = ['EC2', 'Kubernetes', 'border', 'discovery'] as const;
export type FailureDetector = (typeof FAILURE_DETECTORS)[number];

export interface Director {
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
}

/** The result of the health probes that a border runs. */
export interface ClusterHealth {
  readonly layers: readonly ClusterComponentHealth[];
  /** Ids of unresponsive instances, by the source that reports them. */
  readonly silent: Readonly<Partial<Record<FailureDetector, readonly string[]>>>;
  /** The size and alarms of each etcd cluster that responded. */
  readonly etcd?: readonly EtcdUsage[];
}

/** Extra time that a health check may take per machine, in milliseconds. */
export const HEALTH_CHECK_MS_PER_MACHINE = 40;

/** Maximum number of down machines to list. More than this indicates a wider outage, so no machine is replaced. */
export const MAX_LISTED_DOWN_MACHINES = 50;

/** Truncates a list of down machines to one more than the maximum, so that callers can tell that it was exceeded. */
export const truncateDownMachineList = <T>(machines: readonly T[]): T[] =>
  machines.slice(0, MAX_LISTED_DOWN_MACHINES + 1);

/** Limits on the problem messages per health layer, so that any zone's health report fits into a workflow history. */
const PROBLEM_LIMITS = { lines: 5, characters: 200 };

/** Builds the health of one layer from its problems. Pass `undefined` if the layer could not be checked. */
export function componentHealthFromProblems(
  layer: ClusterComponentName,
  problems: readonly string[] | undefined,
): ClusterComponentHealth {
  if (problems === undefined) return { layer, state: 'unknown', problems: [] };
  const state = problems.length === 0 ? 'healthy' : 'unhealthy';
  return { layer, state, problems: truncateLines(problems, PROBLEM_LIMITS) };
}

/** Returns a key for detecting changes in a zone's health. It ignores the wording of the problem messages. */
export const zoneHealthFingerprint = ({ layers, silent }: ClusterHealth): string =>
  JSON.stringify([
    layers.map(({ state }) => state),
    FAILURE_DETECTORS.map((one) => silent[one]?.toSorted() ?? []),
  ]);

/**
 * Returns the first problem of the first unhealthy layer as `<layer>: <problem>`, or `undefined` for a healthy zone.
 */
export function firstHealthProblem({ layers }: ClusterHealth): string | undefined {
  const first = layers.find(({ state }) => state === 'unhealthy');
  return first && `${first.layer}: ${first.problems[0]}`;
}

/** Whether the health check could list the zone's nodes. False if no API server responded. */
export const canListNodes = ({ layers }: ClusterHealth): boolean =>
  layers.some(({ layer, state }) => layer === 'kubelets' && state !== 'unknown');
