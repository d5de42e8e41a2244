/** How the workers of a zone come to be what its file says. */
import { freeWorkers, successorOf } from './join-slot.ts';
import { planJoin } from './join.ts';
import { machineFolder, ofMachine } from './machine-names.ts';
import type { UserDataOf } from './machine-steps.ts';
import { aboutZone, partsOf, type ZoneManifest } from './manifest.ts';
import { bearsLabels, compareWorkers, instanceOf, workersOf } from './pools.ts';
import { planRemove, type RemovePlan } from './remove.ts';
import { hasDataOf, labelsOf } from './replace.ts';
import type { UpdateMove } from './update-core.ts';
import { hasSlot, planInSlot } from './replace-in-slot.ts';
import { ZonewrightError } from '../errors.ts';

/** Those that join come first, those that only go last. @param next the manifest with what the zone is to be */
export function workerMoves(next: ZoneManifest, userDataOf: UserDataOf): UpdateMove[] {
  const { leaving, lacking } = compareWorkers(next);
  const withData = leaving.filter((machine) => hasSlot(partsOf(next, ofMachine(machine))));
  const inSlots = withData.map((machine) => inSlot(next, machine, lacking, userDataOf));
  const others = leaving.filter((machine) => !withData.includes(machine));
  return [...inSlots, ...surge(next, others, lacking, userDataOf)];
}

/**
 * A worker with data leaves it to the next machine of its slot, which is taken from `lacking`.
 *
 * @throws {ZonewrightError} `Conflict` where no pool wants it: a change of a file never deletes data
 */
function inSlot(next: ZoneManifest, machine: string, lacking: number[], userDataOf: UserDataOf): UpdateMove {
  const { zone, made } = next;
  const pools = lacking.filter((one) => hasDataOf(next, machine, one));
  const pool = pools.find((one) => bearsLabels(next, machine, one)) ?? pools[0];
  if (pool === undefined) {
    const why = `no pool has room for ${machine} with its "dataVolume"; "zonewright node remove ${zone} ${machine}" deletes both`;
    throw new ZonewrightError('Conflict', `Cannot change zone "${zone}": ${why}`);
  }
  lacking.splice(lacking.indexOf(pool), 1);
  const request = { machine, instanceId: instanceOf(next, machine), force: false };
  const like = { pool, labels: bearsLabels(next, machine, pool) ? labelsOf(machine, made) : undefined };
  const { hash: _, ...move } = planInSlot(next, partsOf(next, ofMachine(machine)), request, userDataOf, like);
  return move;
}

function surge(
  next: ZoneManifest,
  leaving: readonly string[],
  lacking: readonly number[],
  userDataOf: UserDataOf,
): UpdateMove[] {
  const both = Math.min(leaving.length, lacking.length);
  const pairs: readonly Pair[] = [
    ...lacking.slice(both).map((pool) => ({ pool })),
    ...pairUp(next, leaving.slice(0, both), lacking.slice(0, both)),
    ...leaving.slice(both).map((old) => ({ old })),
  ];
  let free = freeWorkers(next.spec, workersOf(next));
  const joined: string[] = [];
  return pairs.map(({ old, pool }): UpdateMove => {
    const wanted = old === undefined ? free[0] : successorOf(next.spec, old, free);
    const machine = pool === undefined ? undefined : wanted;
    free = free.filter((name) => name !== machine);
    if (machine !== undefined) joined.push(machine);
    const remove = old === undefined ? {} : { remove: removal(next, old, joined) };
    // Once there are no others, the slots of those that are gone by then.
    if (old !== undefined) free.push(old);
    if (pool === undefined) return remove;
    const labels = old !== undefined && bearsLabels(next, old, pool) ? labelsOf(old, next.made) : undefined;
    const then = machine === undefined ? next : without(next, machine);
    return { ...remove, join: planJoin(then, { role: 'worker', machine, pool, labels }, userDataOf) };
  });
}

/** A worker that goes, and the pool that lacks one. */
interface Pair {
  readonly old?: string;
  readonly pool?: number | undefined;
}

/** Each gives its place to one of its own pool, where that lacks any: what people have labelled it with stays. */
function pairUp(next: ZoneManifest, leaving: readonly string[], lacking: readonly number[]): Pair[] {
  const open = [...lacking];
  return leaving.map((old) => {
    const own = open.findIndex((pool) => bearsLabels(next, old, pool));
    const [pool] = open.splice(Math.max(0, own), 1);
    return { old, pool };
  });
}

/** The zone once a machine is gone whose slot is taken again. */
const without = (manifest: ZoneManifest, machine: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.filter(({ step }) => !step.startsWith(machineFolder(machine))),
});

function removal(manifest: ZoneManifest, machine: string, joining: readonly string[]): RemovePlan {
  const about = aboutZone(manifest);
  const parts = partsOf(manifest, ofMachine(machine));
  const request = { machine, instanceId: instanceOf(manifest, machine), force: false, last: false };
  return planRemove({ ...about, machines: [...about.machines, ...joining] }, parts, request);
}
