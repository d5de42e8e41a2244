/** Which pool each worker of a zone belongs to, by what the manifest says of it. */
import { isSame } from '../../same.ts';
import type { PlanOf } from '../../resources/index.ts';
import { machineNamed } from './machine-names.ts';
import { placeMachine } from './layout.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { machineNames, refsOf, type ZoneManifest } from '../state/manifest.ts';
import { carriesPods, groupLabels } from '../spec/node-labels.ts';
import { hasDataOf, labelsOf } from '../operations/replace.ts';
import { isHost } from '../../hosts.ts';

/** Workers that no pool has room for, or that are not as theirs says, and the pools that lack a worker. */
export function compareWorkers(next: ZoneManifest): {
  readonly leaving: string[];
  readonly lacking: number[];
  /** The pool of each that stays. */
  readonly pools: ReadonlyMap<string, number>;
} {
  const { workers } = next.spec;
  const room = workers.map(({ count }) => count);
  const claims = (machine: string): number[] =>
    workers.flatMap((_, pool) =>
      isAsPlaced(next, machine, pool) && bearsLabels(next, machine, pool) ? [pool] : [],
    );
  const taken = new Map<string, number>();
  const take = (machine: string, pools: readonly number[]): boolean => {
    const pool = pools.find((one) => (room[one] ?? 0) > 0);
    if (pool === undefined) return false;
    room[pool] = (room[pool] ?? 0) - 1;
    taken.set(machine, pool);
    return true;
  };
  // Pools of one type are told apart by their labels: the more a pool has, the surer it is.
  const surest = (pools: readonly number[]) =>
    pools.toSorted((a, b) => labelsIn(next, b).length - labelsIn(next, a).length);
  const others = workersOf(next).filter(
    (machine) => !isHost(instanceOf(next, machine)) && !take(machine, surest(claims(machine))),
  );
  // Whose labels people have changed is of no pool by them.
  const any = (machine: string) =>
    workers.flatMap((_, pool) => (isAsPlaced(next, machine, pool) ? [pool] : []));
  const left = others.filter((machine) => claims(machine).length > 0 || !take(machine, any(machine)));
  const isLike = (machine: string): boolean => any(machine).length > 0;
  return {
    leaving: [...left.filter((one) => !isLike(one)), ...left.filter(isLike).toReversed()],
    pools: taken,
    lacking: room.flatMap((free, pool) => Array.from({ length: free }, () => pool)),
  };
}

function labelsIn({ spec }: ZoneManifest, pool: number): [string, string][] {
  const { labels = {}, groups = [] } = spec.workers[pool] ?? {};
  return Object.entries({ ...labels, ...groupLabels(groups) });
}

/** True for a worker that has at least the labels and groups of a pool. */
export function bearsLabels(next: ZoneManifest, machine: string, pool: number): boolean {
  const has = labelsOf(machine, next.made) ?? {};
  return labelsIn(next, pool).every(([key, value]) => has[key] === value);
}

export const workersOf = (manifest: ZoneManifest): string[] =>
  machineNames(manifest).filter((name) => machineNamed(name)?.role === 'worker');

/** True for a machine whose type, image and volume are as the file says. Labels do not count: people change them on living nodes. */
export function isAsPlaced(next: ZoneManifest, machine: string, pool = 0): boolean {
  const { spec, imageId } = next;
  const is = planOfInstance(next, machine);
  if (is === undefined || instanceOf(next, machine) === undefined) return false;
  const { role = 'worker', slot = 0 } = machineNamed(machine) ?? {};
  const { instanceType, rootVolume, labels, tenancy, ephemeral } = placeMachine(spec, role, slot, pool);
  if (carriesPods(labels) !== carriesPods(labelsOf(machine, next.made))) return false;
  return (
    (role !== 'worker' || hasDataOf(next, machine, pool)) &&
    isSame(
      { instanceType, imageId, volume: rootVolume, tenancy, ephemeral },
      {
        instanceType: is.instanceType,
        imageId: is.imageId,
        volume: is.root?.volume ?? rootVolume,
        tenancy: is.tenancy,
        ephemeral: is.ephemeral,
      },
    )
  );
}

const planOfInstance = ({ made }: ZoneManifest, machine: string) =>
  made.find(({ step }) => step === instanceStep(machine))?.plan as PlanOf<'instance'> | undefined;

export const instanceOf = ({ made }: ZoneManifest, machine: string): string | undefined =>
  refsOf(made).get(instanceStep(machine))?.id;

/** Ids of the instances of all workers that have one, by their machines. */
export const workerInstances = ({ made }: ZoneManifest): Record<string, string> =>
  Object.fromEntries(
    made.flatMap(({ step, ref }) => {
      const machine = /^machines\/(worker-\d+)\/instance$/.exec(step)?.[1];
      return machine === undefined || ref === undefined ? [] : [[machine, ref.id]];
    }),
  );
