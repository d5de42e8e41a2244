/** Assigns the existing worker nodes of a zone to the pools in its spec, based on the manifest. */
import { isEqualJson } from '../../hash.ts';
import type { PlanOf } from '../../resources/index.ts';
import { parseMachineName, roleOfMachine } from './machine-names.ts';
import { outdatedConfigKeys } from './former-settings.ts';
import { planMachineInSlot } from './layout.ts';
import { instanceStep, nodeAdmissionStepId } from '../steps/machine-steps.ts';
import {
  machineNames,
  resourceRefsByStep,
  type ZoneManifest,
  type ManifestEntry,
} from '../state/zone-manifest.ts';
import { pickInstanceOptions } from '../../resources/instance-options.ts';
import { nodeAcceptsPods, labelsForSchedulingGroups } from '../spec/node-labels.ts';
import { isExternalHostId } from '../../hosts.ts';
import { DEFAULT_ETCD_QUOTA_GIB } from '../../etcd/quota.ts';
import { pickPoolSettings } from '../../resources/instance-pool-settings.ts';
import { choosesAvailabilityZones, poolAllowsSlot } from './pool-slots.ts';
import { poolSettingsOf } from './pool-settings.ts';
import { dataVolumeStep } from '../steps/slot-steps.ts';
import { hasScalingPool, poolScales, sizeWithinBounds } from '../spec/pool-size.ts';

/** The recorded pool of a node whose pool has been removed from the zone file. */
export const NO_POOL = -1;

/**
 * The machine names of each pool, by its index, including machines that are outdated or still joining. Hosts outside EC2
 * are in no pool.
 */
export function poolMembers(manifest: ZoneManifest): string[][] {
  const members = manifest.spec.workers.map((): string[] => []);
  for (const [machine, pool] of poolsByMachine(manifest)) members[pool]?.push(machine);
  return members;
}

/** The nodes of all pools that scale, or `undefined` if the zone has no such pool. */
export const scaledNodesOf = (manifest: ZoneManifest): string[] | undefined =>
  hasScalingPool(manifest.spec)
    ? poolMembers(manifest)
        .filter((_, pool) => poolScales(manifest.spec.workers[pool]))
        .flat()
    : undefined;

/**
 * The pool of each worker node in EC2, or `NO_POOL`. A zone with a pool that scales records it. In other zones a node
 * belongs to the pool that it resembles most, and equal pools are filled in order.
 */
export function poolsByMachine(manifest: ZoneManifest): Map<string, number> {
  const choices = [...manifestsByWorkerNode(manifest)].map(([machine, own]) => {
    const recorded = planOfInstance(own, machine)?.pool;
    return { machine, pools: recorded === undefined ? closestPools(own, machine) : [recorded] };
  });
  const { taken, take } = poolAssignment(manifest);
  for (const { machine, pools } of choices.toSorted((a, b) => a.pools.length - b.pools.length))
    take(machine, pools);
  return new Map(choices.map(({ machine, pools }) => [machine, taken.get(machine) ?? pools[0] ?? NO_POOL]));
}

/** For each worker node in EC2, the zone manifest with only that node's entries, which is fast to search. */
function manifestsByWorkerNode(manifest: ZoneManifest): Map<string, ZoneManifest> {
  const entries = Map.groupBy(manifest.made, ({ step }) => /^machines\/([^/]+)\//.exec(step)?.[1]);
  return new Map(
    workerNodeNames(manifest)
      .map((machine) => [machine, { ...manifest, made: entries.get(machine) ?? [] }] as const)
      .filter(([machine, own]) => !isExternalHostId(instanceIdOfMachine(own, machine))),
  );
}

/** The pools that a worker node resembles most. The image and the zone's settings are ignored, because all pools share them. */
export function closestPools(manifest: ZoneManifest, machine: string): number[] {
  const { spec, made } = manifest;
  const possible = [...spec.workers.keys()].filter((pool) => dataVolumeMatchesPool(manifest, machine, pool));
  const actual = planOfInstance(manifest, machine);
  if (possible.length === 1) return possible;
  if (actual === undefined) return [];
  const hasPods = nodeAcceptsPods(nodeLabelsInManifest(machine, made));
  const wanted = (pool: number) => planMachineInSlot(spec, 'worker', 0, pool);
  const criteria: ((pool: number) => number | boolean)[] = [
    (pool) => (spec.workers[pool]!.pods ?? true) === hasPods,
    (pool) => spec.workers[pool]!.instanceType === actual.instanceType,
    (pool) => hasPoolSettings(manifest, machine, pool),
    (pool) =>
      isEqualJson(
        [wanted(pool).rootVolume, pickInstanceOptions(wanted(pool))],
        [actual.root?.volume ?? {}, pickInstanceOptions(actual)],
      ),
    (pool) => (hasPoolLabels(manifest, machine, pool) ? labelsIn(manifest, pool).length : -1),
  ];
  return criteria.reduce((pools, criterion) => {
    const scores = pools.map((pool) => Number(criterion(pool)));
    return pools.filter((_, at) => scores[at] === Math.max(...scores));
  }, possible);
}

export interface PoolComparison {
  /** The surplus or outdated nodes. */
  readonly leaving: string[];
  /** The index of a pool, once for each node that the pool is missing. */
  readonly lacking: number[];
  /** For each worker node that stays, the index of its node pool in `spec.workers`, keyed by machine name. */
  readonly pools: ReadonlyMap<string, number>;
}

/** Compares a zone's worker nodes with the node pools in its spec. */
export const compareWorkerNodesWithPools = (next: ZoneManifest): PoolComparison =>
  hasScalingPool(next.spec) ? compareByRecordedPool(next) : compareByHardware(next);

/** Each pool keeps its size if its bounds allow that. A pool that shrinks loses its outdated nodes first. */
function compareByRecordedPool(next: ZoneManifest): PoolComparison {
  const nodes = manifestsByWorkerNode(next);
  const pools = new Map<string, number>();
  const lacking = poolMembers(next).flatMap((members, pool) => {
    const size = sizeWithinBounds(next.spec.workers[pool]!, members.length);
    const staying = members
      .filter((machine) => machineMatchesSpec(nodes.get(machine)!, machine, pool))
      .slice(0, size);
    for (const machine of staying) pools.set(machine, pool);
    return Array.from({ length: size - staying.length }, () => pool);
  });
  return { leaving: [...nodes.keys()].filter((machine) => !pools.has(machine)), lacking, pools };
}

/** A node can stay in any pool that it matches. */
function compareByHardware(next: ZoneManifest): PoolComparison {
  const { workers } = next.spec;
  const matchingPools = (machine: string): number[] =>
    workers.flatMap((_, pool) =>
      machineMatchesSpec(next, machine, pool) && hasPoolLabels(next, machine, pool) ? [pool] : [],
    );
  const { room, taken, take } = poolAssignment(next);
  // Labels distinguish pools of the same instance type, so prefer the pool with the most labels.
  const mostLabelsFirst = (pools: readonly number[]) =>
    pools.toSorted((a, b) => labelsIn(next, b).length - labelsIn(next, a).length);
  const others = workerNodeNames(next).filter(
    (machine) =>
      !isExternalHostId(instanceIdOfMachine(next, machine)) &&
      !take(machine, mostLabelsFirst(matchingPools(machine))),
  );
  // A node whose labels a user has changed matches no pool by label. Match it by its hardware alone.
  const poolsByHardware = (machine: string) =>
    workers.flatMap((_, pool) => (machineMatchesSpec(next, machine, pool) ? [pool] : []));
  const left = others.filter(
    (machine) => matchingPools(machine).length > 0 || !take(machine, poolsByHardware(machine)),
  );
  const matchesHardware = (machine: string): boolean => poolsByHardware(machine).length > 0;
  return {
    leaving: [...left.filter((one) => !matchesHardware(one)), ...left.filter(matchesHardware).toReversed()],
    pools: taken,
    lacking: room.flatMap((free, pool) => Array.from({ length: free }, () => pool)),
  };
}

/** Fills the pools with nodes. `take` puts a node into the first of its pools that has room. */
function poolAssignment({ spec }: ZoneManifest) {
  const room = spec.workers.map(({ count }) => count);
  const taken = new Map<string, number>();
  const choices = new Map<string, readonly number[]>();
  // Pools that differ only in overlapping availability zones compete for nodes, so an earlier node may have to give way.
  const makeRoom = (pool: number, tried: Set<number>): boolean => {
    if (!choosesAvailabilityZones(spec) || tried.has(pool)) return false;
    tried.add(pool);
    return [...taken].some(([other, own]) => own === pool && take(other, choices.get(other) ?? [], tried));
  };
  const take = (machine: string, pools: readonly number[], tried = new Set<number>()): boolean => {
    const pool = pools.find((one) => (room[one] ?? 0) > 0) ?? pools.find((one) => makeRoom(one, tried));
    if (pool === undefined) return false;
    const former = taken.get(machine);
    if (former !== undefined) room[former] = (room[former] ?? 0) + 1;
    room[pool] = (room[pool] ?? 0) - 1;
    taken.set(machine, pool);
    choices.set(machine, pools);
    return true;
  };
  return { room, taken, take };
}

function labelsIn({ spec }: ZoneManifest, pool: number): [string, string][] {
  const { labels = {}, groups = [] } = spec.workers[pool] ?? {};
  return Object.entries({ ...labels, ...labelsForSchedulingGroups(groups) });
}

/** Whether a worker node has all the labels and groups of a pool. */
export function hasPoolLabels(next: ZoneManifest, machine: string, pool: number): boolean {
  const has = nodeLabelsInManifest(machine, next.made) ?? {};
  return labelsIn(next, pool).every(([key, value]) => has[key] === value);
}

/** Whether a worker node has the taints, security groups, spot options and one of the availability zones of a pool. */
export const hasPoolSettings = (next: ZoneManifest, machine: string, pool: number): boolean =>
  poolAllowsSlot(next.spec, pool, parseMachineName(machine)?.slot ?? 0) &&
  isEqualJson(
    poolSettingsOf(next.spec, next.spec.workers[pool]!),
    pickPoolSettings(planOfInstance(next, machine) ?? {}),
  );

export const workerNodeNames = (manifest: ZoneManifest): string[] =>
  machineNames(manifest).filter((name) => roleOfMachine(name) === 'worker');

/**
 * Whether a machine's image, type, volumes, options and configuration match the spec. Ignores labels, which change in
 * place.
 */
export function machineMatchesSpec(next: ZoneManifest, machine: string, pool = 0): boolean {
  const { spec, keptImages = [] } = next;
  const actual = planOfInstance(next, machine);
  const instanceId = instanceIdOfMachine(next, machine);
  if (actual === undefined || instanceId === undefined) return false;
  const { role = 'worker', slot = 0 } = parseMachineName(machine) ?? {};
  // The zone file's hardware does not apply to the genesis host, and an update that would change its software is refused.
  if (role === 'director' && isExternalHostId(instanceId)) return true;
  if (outdatedConfigKeys(next, role, instanceId).length > 0) return false;
  const wanted = planMachineInSlot(spec, role, slot, pool);
  const { instanceType, rootVolume, labels } = wanted;
  const imageId = role !== 'border' && keptImages.includes(actual.imageId) ? actual.imageId : next.imageId;
  if (nodeAcceptsPods(labels) !== nodeAcceptsPods(nodeLabelsInManifest(machine, next.made))) return false;
  if ((wanted.etcdQuotaGib ?? DEFAULT_ETCD_QUOTA_GIB) !== (actual.etcdQuotaGib ?? DEFAULT_ETCD_QUOTA_GIB))
    return false;
  return (
    (role !== 'worker' ||
      (dataVolumeMatchesPool(next, machine, pool) && hasPoolSettings(next, machine, pool))) &&
    isEqualJson(
      { instanceType, imageId, volume: rootVolume, ...pickInstanceOptions(wanted) },
      {
        instanceType: actual.instanceType,
        imageId: actual.imageId,
        volume: actual.root?.volume ?? rootVolume,
        ...pickInstanceOptions(actual),
      },
    )
  );
}

const planOfInstance = ({ made }: ZoneManifest, machine: string) =>
  planAt(made, instanceStep(machine)) as PlanOf<'instance'> | undefined;

export const instanceIdOfMachine = ({ made }: ZoneManifest, machine: string): string | undefined =>
  resourceRefsByStep(made).get(instanceStep(machine))?.id;

/** The instance id of each worker node that has one, by machine name. */
export const workerNodeInstanceIds = ({ made }: ZoneManifest): Record<string, string> =>
  Object.fromEntries(
    made.flatMap(({ step, ref }) => {
      const machine = /^machines\/(worker-\d+)\/instance$/.exec(step)?.[1];
      return machine === undefined || ref === undefined ? [] : [[machine, ref.id]];
    }),
  );

export const planAt = (parts: readonly ManifestEntry[], wanted: string): unknown =>
  parts.find(({ step }) => step === wanted)?.plan;

/** The labels of a machine's node, according to the manifest. */
export const nodeLabelsInManifest = (machine: string, parts: readonly ManifestEntry[]) =>
  (planAt(parts, nodeAdmissionStepId(machine)) as PlanOf<'node-admission'> | undefined)?.labels;

/** Whether a worker node's data volume matches the pool's, or neither has one. */
export function dataVolumeMatchesPool({ spec, made }: ZoneManifest, machine: string, pool: number): boolean {
  const has = planAt(made, dataVolumeStep(machine)) as PlanOf<'data-volume'> | undefined;
  return isEqualJson(has?.volume ?? null, planMachineInSlot(spec, 'worker', 0, pool).dataVolume ?? null);
}
