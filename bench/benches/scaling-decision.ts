import type {
  ClusterNode,
  ClusterSnapshot,
  PendingPod,
  ScalingPool,
} from '../../domain/autoscaling/cluster.ts';
import { assessDemand } from '../../domain/autoscaling/decisions.ts';
import { AVAILABILITY_ZONE_LABEL, HOSTNAME_LABEL } from '../../domain/zone/kubernetes/pod-fit.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const CLUSTER_SIZES = [125, 250, 500, 1_000];
const PODS_PER_NODE = 20;
const REPLICAS = 10;
const AVAILABILITY_ZONES = ['a', 'b', 'c'];

/** The cores of each node, and the share of the nodes that have not joined yet. A pod requests about 0.2 cores. */
const SITUATIONS = {
  'all nodes underused': { cores: 12, missing: 0 },
  'a tenth of the pods pending': { cores: 4, missing: 0.1 },
  'all pods pending': { cores: 4, missing: 1 },
} as const;

export const scalingDecision: Bench = {
  name: 'scaling-decision',
  what: 'How long a border computes which nodes a large zone needs',
  run({ repeat }) {
    const figures = new Measurements();
    for (let run = 0; run < repeat; run++)
      for (const size of CLUSTER_SIZES)
        for (const [name, { cores, missing }] of Object.entries(SITUATIONS)) {
          const cluster = clusterOf(size, cores, missing);
          const query = {
            pools: [poolOf(cluster, cores)],
            attempts: [],
            paused: [],
            preferred: [],
            spared: [],
          };
          const began = performance.now();
          const { wanted, unneeded } = assessDemand(query, cluster);
          const seconds = (performance.now() - began) / 1_000;
          if ((missing > 0 ? wanted : unneeded).length === 0) throw new Error(`No decision for ${name}`);
          figures.add(name, seconds, {
            unit: 's',
            group: `${size} nodes`,
            ...(size === 500 && { target: 1 }),
          });
        }
    return Promise.resolve(figures.all());
  },
};

const shapeOf = (cpu: number) => ({
  labels: {},
  taints: [],
  allocatable: { cpu, memory: 2 ** 36, pods: 110 },
});

const poolOf = ({ nodes }: ClusterSnapshot, cores: number): ScalingPool => ({
  pool: 0,
  min: 1,
  max: 2_000,
  machines: nodes.map(({ machine }) => machine),
  availabilityZones: AVAILABILITY_ZONES,
  shape: shapeOf(cores),
  scaleDownAfterMs: 0,
  hasDataVolume: false,
});

/** Every workload has requests of its own. A third spread over availability zones, and a third keep apart by node. */
function podOf(index: number, workload: number): PendingPod {
  const labels = { app: `app-${workload}` };
  const term = (topologyKey: string) => ({
    topologyKey,
    selector: { matchLabels: labels },
    namespaces: ['shop'],
  });
  const spread = { ...term(AVAILABILITY_ZONE_LABEL), maxSkew: 1, minDomains: 1, nodeSelectors: [] };
  const none = { affinities: [], antiAffinities: [], spreads: [] };
  return {
    uid: String(index),
    workload: labels.app,
    namespace: 'shop',
    labels,
    requests: { cpu: 0.2, memory: 2 ** 27 + workload, pods: 1 },
    selectors: [],
    tolerations: [],
    exclusive: [],
    relations: [
      undefined,
      { ...none, spreads: [spread] },
      { ...none, antiAffinities: [term(HOSTNAME_LABEL)] },
    ][workload % 3],
    message: '0/1 nodes are available: 1 Insufficient cpu.',
    claims: [],
  };
}

function clusterOf(size: number, cores: number, missing: number): ClusterSnapshot {
  const all = Array.from({ length: size * PODS_PER_NODE }, (_, at) => podOf(at, Math.floor(at / REPLICAS)));
  const present = Math.round(size * (1 - missing));
  const placed = Map.groupBy(all.slice(0, present * PODS_PER_NODE), (_, at) => at % present);
  const nodes = [...placed].map(([slot, pods]): ClusterNode => ({
    ...shapeOf(cores),
    machine: `worker-${slot}`,
    instanceId: `i-${slot}`,
    labels: { [HOSTNAME_LABEL]: `i-${slot}`, [AVAILABILITY_ZONE_LABEL]: AVAILABILITY_ZONES[slot % 3]! },
    pods,
    daemons: [],
  }));
  return { nodes, otherNodes: [], pending: all.slice(present * PODS_PER_NODE), daemonSets: [] };
}
