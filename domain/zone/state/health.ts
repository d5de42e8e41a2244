/** The health of a zone in the order in which its parts need each other: the first that is wrong is where to look. */
import { cutLines } from '../../text/truncate.ts';

export type Layer =
  'etcd' | 'API server' | 'controllers' | 'kubelets' | 'proxies' | 'network' | 'DNS' | 'routers';

export interface LayerHealth {
  readonly layer: Layer;
  /** `unknown` where it can be asked only through one before it, which does not answer. */
  readonly state: 'healthy' | 'unhealthy' | 'unknown';
  /** A sentence each. */
  readonly problems: readonly string[];
}

/** Who may say that a machine does not answer; none of them has it from another. */
export const WITNESSES = ['EC2', 'Kubernetes', 'border', 'discovery'] as const;
export type Witness = (typeof WITNESSES)[number];

export interface Director {
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
}

/** What a border finds of its zone by real requests. */
export interface ClusterHealth {
  readonly layers: readonly LayerHealth[];
  /** Instances that do not answer, by who says so. */
  readonly silent: Readonly<Partial<Record<Witness, readonly string[]>>>;
}

/** So much longer a look at a zone takes for each machine, at most. */
export const MS_A_MACHINE = 40;

/** Machines that are named as off or silent. Where there are more, none is replaced: the zone has another trouble. */
export const MOST_OFF = 50;

/** So many of them as show that they are too many. */
export const named = <T>(machines: readonly T[]): T[] => machines.slice(0, MOST_OFF + 1);

/** Of a layer, so that a zone of any size fits into a history. */
const MOST = { lines: 5, characters: 200 };

/** @param problems absent where it could not be asked */
export function layerOf(layer: Layer, problems: readonly string[] | undefined): LayerHealth {
  if (problems === undefined) return { layer, state: 'unknown', problems: [] };
  const state = problems.length === 0 ? 'healthy' : 'unhealthy';
  return { layer, state, problems: cutLines(problems, MOST) };
}

/** Equal for two looks between which nothing has changed but words. */
export const gistOf = ({ layers, silent }: ClusterHealth): string =>
  JSON.stringify([layers.map(({ state }) => state), WITNESSES.map((one) => silent[one]?.toSorted() ?? [])]);

/** `kubelets: worker-1 does not answer`; nothing for a zone that is healthy. */
export function firstProblem({ layers }: ClusterHealth): string | undefined {
  const first = layers.find(({ state }) => state === 'unhealthy');
  return first && `${first.layer}: ${first.problems[0]}`;
}

/** False where no API server says which nodes there are. */
export const seesNodes = ({ layers }: ClusterHealth): boolean =>
  layers.some(({ layer, state }) => layer === 'kubelets' && state !== 'unknown');
