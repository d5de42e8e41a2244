/** Pools, nodes of four cores and pods for the tests of autoscaling, and a simulated hour of demand. */
import { createHash } from 'node:crypto';
import {
  assessDemand,
  decideScaling,
  demandQuery,
  scalingMemorySchema,
  withDemand,
} from '../../domain/autoscaling/decisions.ts';
import { MINUTE } from '../../domain/durations.ts';
import { DEFAULT_SCALE_DOWN_AFTER_SECONDS } from '../../domain/zone/spec/pool-size.ts';

export const ZONE_LABEL = 'topology.kubernetes.io/zone';
const SHAPE = { labels: {}, taints: [], allocatable: { cpu: 4, memory: 16, pods: 110 } };

export const pool = (index, settings = {}, shape = {}) => ({
  pool: index,
  min: 0,
  max: 50,
  machines: [],
  availabilityZones: ['a', 'b', 'c'],
  shape: { ...SHAPE, ...shape },
  scaleDownAfterMs: DEFAULT_SCALE_DOWN_AFTER_SECONDS * 1_000,
  hasDataVolume: false,
  ...settings,
});

export const pod = (cpu, more = {}) => ({
  workload: 'web',
  namespace: 'shop',
  labels: { app: 'web' },
  claims: [],
  requests: { cpu, pods: 1 },
  selectors: [],
  tolerations: [],
  exclusive: [],
  message: 'Insufficient cpu',
  ...more,
});

export const pods = (count, cpu, more = {}) => Array.from({ length: count }, () => pod(cpu, more));

export const node = (slot, running = [], more = {}) => ({
  ...SHAPE,
  machine: `worker-${slot}`,
  instanceId: `i-${slot}`,
  labels: { [ZONE_LABEL]: 'abc'[slot % 3] },
  pods: running,
  daemons: [],
  ...more,
});

const STEP_MS = 15_000;
const PODS_PER_NODE = 8;

/** After a peak of 160 pods, 20 to 50 pods that swing by 30 to 70% every 3 to 15 minutes, with 10% of noise. */
function demandCurve(seed) {
  const random = (name) => createHash('sha256').update(`${seed} ${name}`).digest().readUInt32BE() / 2 ** 32;
  const mean = 20 + 30 * random('mean');
  const swing = 0.3 + 0.4 * random('swing');
  const periodMs = (3 + 12 * random('period')) * MINUTE;
  const wave = (now) => 1 + swing * Math.sin((2 * Math.PI * now) / periodMs);
  return (now) => (now < 5 * MINUTE ? 160 : Math.round(mean * wave(now) * (0.9 + 0.2 * random(now))));
}

/** As in Kubernetes, a new pod goes to the emptiest node, and a surplus pod leaves the fullest. Returns the pending pods. */
function schedule(nodes, wanted) {
  const emptiestFirst = () => nodes.toSorted((a, b) => a.pods.length - b.pods.length);
  let running = nodes.flatMap((one) => one.pods).length;
  for (; running > wanted; running--) emptiestFirst().at(-1).pods.pop();
  for (; running < Math.min(wanted, nodes.length * PODS_PER_NODE); running++)
    emptiestFirst()[0].pods.push(pod(0.5));
  return pods(wanted - running, 0.5);
}

/** Counts the removals of an hour, and those after which a pod was pending within ten minutes. An operation takes a minute. */
export function simulateDemand(seed, settings) {
  const demandAt = demandCurve(seed);
  const removals = [];
  const shortages = [];
  let nodes = [];
  let slots = 0;
  let busyUntil = 0;
  let memory = scalingMemorySchema.parse({});
  for (let now = 0; now < 70 * MINUTE; now += STEP_MS) {
    const pending = schedule(nodes, demandAt(now));
    if (pending.length > 0) shortages.push(now);
    if (now < busyUntil) continue;
    const pools = [pool(0, { machines: nodes.map(({ machine }) => machine), ...settings })];
    const demand = assessDemand(demandQuery(pools, memory, now), {
      nodes,
      otherNodes: [],
      pending,
      daemonSets: [],
    });
    memory = withDemand(memory, demand, now);
    const decision = decideScaling(pools, demand, memory, now);
    if (typeof decision === 'number') continue;
    busyUntil = now + MINUTE;
    if (decision.machine && now < 60 * MINUTE) removals.push(now);
    nodes = nodes.filter(({ machine }) => machine !== decision.machine);
    for (let added = 0; added < decision.count; added++) nodes.push(node(slots++));
  }
  const regretted = removals.filter((at) => shortages.some((then) => then > at && then <= at + 10 * MINUTE));
  return { removed: removals.length, neededAgain: regretted.length };
}
