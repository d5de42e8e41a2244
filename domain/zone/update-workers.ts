/** How the workers of a zone come to be what its file says. */
import { planJoin, workerSlots } from './join.ts';
import { machineFolder, ofMachine } from './machine-names.ts';
import type { UserDataOf } from './machine-steps.ts';
import { aboutZone, partsOf, type ZoneManifest } from './manifest.ts';
import { bearsLabels, compareWorkers, instanceOf, workersOf } from './pools.ts';
import { planRemove, type RemovePlan } from './remove.ts';
import { labelsOf } from './replace.ts';
import type { UpdateMove } from './update-core.ts';

/** Those that join come first, those that only go last. @param next the manifest with what the zone is to be */
export function workerMoves(next: ZoneManifest, userDataOf: UserDataOf): UpdateMove[] {
  const { leaving, lacking } = compareWorkers(next);
  const both = Math.min(leaving.length, lacking.length);
  const pairs: readonly Pair[] = [
    ...lacking.slice(both).map((pool) => ({ pool })),
    ...pairUp(next, leaving.slice(0, both), lacking.slice(0, both)),
    ...leaving.slice(both).map((old) => ({ old })),
  ];
  const free = freeNames(next);
  const [gone, joined]: [string[], string[]] = [[], []];
  return pairs.map(({ old, pool }): UpdateMove => {
    // Once there are none, the slots of those that are gone by then.
    const machine = pool === undefined ? undefined : (free.shift() ?? gone.shift());
    if (machine !== undefined) joined.push(machine);
    const remove = old === undefined ? {} : { remove: removal(next, old, joined) };
    if (old !== undefined) gone.push(old);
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

/** Slots that nobody has, the lowest first. */
function freeNames(manifest: ZoneManifest): string[] {
  const taken = new Set(workersOf(manifest));
  return Array.from({ length: workerSlots(manifest.spec) }, (_, slot) => `worker-${slot}`).filter(
    (name) => !taken.has(name),
  );
}

function removal(manifest: ZoneManifest, machine: string, joining: readonly string[]): RemovePlan {
  const about = aboutZone(manifest);
  const parts = partsOf(manifest, ofMachine(machine));
  const request = { machine, instanceId: instanceOf(manifest, machine), force: false, last: false };
  return planRemove({ ...about, machines: [...about.machines, ...joining] }, parts, request);
}
