/** How the directors and the borders of a zone come to be what its file says: one at a time, so that the others serve. */
import { directorSlots } from '../layout/addresses.ts';
import { planJoin, type JoinPlan } from './join.ts';
import { machineNamed, ofMachine } from '../layout/machine-names.ts';
import { discoveryStep, instanceStep, certificatesStep, type UserDataOf } from '../steps/machine-steps.ts';
import { aboutZone, machineNames, partsOf, refsOf, type ZoneManifest } from '../state/manifest.ts';
import { instanceOf, isAsPlaced } from '../layout/pools.ts';
import { planRemove, type RemovePlan } from './remove.ts';
import { hasSlot, planInSlot, type InSlotPlan } from './replace-in-slot.ts';

/** A machine that joins, one that goes, or one that takes the place of another. */
export interface UpdateMove {
  readonly join?: JoinPlan;
  readonly remove?: RemovePlan;
  /** The one that goes leaves its slot to the one that joins. */
  readonly inSlot?: InSlotPlan['inSlot'];
}

/** A machine that takes the slot of another. */
export type SlotMove = Omit<InSlotPlan, 'hash'>;

type Role = 'director' | 'border';

/**
 * Slots that wait for a machine come first, then those that are too few; then others are replaced, and those that are too many go.
 *
 * @param next the manifest with what the zone is to be
 * @returns also the manifest as it will be, as far as later plans need it
 */
export function coreMoves(next: ZoneManifest, role: Role, userDataOf: UserDataOf) {
  const course = new Moves(next, role, userDataOf);
  const { count } = next.spec[role];
  const there = course.machines;
  const stale = there
    .slice(0, count)
    .filter((machine) => !isWhole(next, machine) || !isAsPlaced(next, machine));
  for (const machine of stale.filter((one) => !isWhole(next, one))) course.replace(machine);
  while (course.machines.length < count) course.join();
  for (const machine of stale.filter((one) => isWhole(next, one))) course.replace(machine);
  for (const machine of there.slice(count).toReversed()) course.remove(machine);
  return { moves: course.moves, then: course.manifest };
}

/** Replaces the borders that are not as the manifest says, and adds or removes none. Half-replaced ones come first. */
export function borderReplacements(next: ZoneManifest, userDataOf: UserDataOf): SlotMove[] {
  const course = new Moves(next, 'border', userDataOf);
  const broken = course.machines.filter((machine) => !isWhole(next, machine));
  const outdated = course.machines.filter((machine) => isWhole(next, machine) && !isAsPlaced(next, machine));
  return [...broken, ...outdated].map((machine) => course.replaceInSlot(machine));
}

/** False for a slot whose last replacement or join was ended half way. */
function isWhole({ made }: ZoneManifest, machine: string): boolean {
  const refs = refsOf(made);
  const member = made.find(({ step }) => step === discoveryStep(machine))?.plan as
    { instanceId: string } | undefined;
  const isKnown =
    machineNamed(machine)?.role !== 'border' || member?.instanceId === refs.get(instanceStep(machine))?.id;
  return isKnown && refs.has(certificatesStep(machine));
}

/** Each move is planned from the zone as those before it leave it. */
class Moves {
  readonly moves: UpdateMove[] = [];
  manifest: ZoneManifest;
  readonly #role: Role;
  readonly #userDataOf: UserDataOf;

  constructor(manifest: ZoneManifest, role: Role, userDataOf: UserDataOf) {
    this.manifest = manifest;
    this.#role = role;
    this.#userDataOf = userDataOf;
  }

  get machines(): string[] {
    return machineNames(this.manifest).filter((name) => machineNamed(name)?.role === this.#role);
  }

  join(): void {
    const join = planJoin(this.manifest, { role: this.#role }, this.#userDataOf);
    this.moves.push({ join });
    this.#has(join);
  }

  remove(machine: string): void {
    const parts = partsOf(this.manifest, ofMachine(machine));
    const remove = planRemove(aboutZone(this.manifest), parts, { ...this.#request(machine), last: false });
    this.moves.push({ remove });
    this.manifest = { ...this.manifest, made: this.manifest.made.filter((part) => !parts.includes(part)) };
  }

  replace(machine: string): void {
    const parts = partsOf(this.manifest, ofMachine(machine));
    if (hasSlot(parts)) return void this.replaceInSlot(machine);
    const hasRoom =
      this.machines.length < directorSlots(this.manifest.spec) && isWhole(this.manifest, machine);
    if (hasRoom) this.join();
    this.remove(machine);
    if (!hasRoom) this.join();
  }

  replaceInSlot(machine: string): SlotMove {
    const parts = partsOf(this.manifest, ofMachine(machine));
    const { hash: _, ...move } = planInSlot(this.manifest, parts, this.#request(machine), this.#userDataOf);
    this.moves.push(move);
    this.#has(move.join);
    return move;
  }

  #request(machine: string) {
    return { machine, instanceId: instanceOf(this.manifest, machine), force: false };
  }

  /** Later machines only wait for its certificates, and use nothing of it. */
  #has({ machine, environment }: JoinPlan): void {
    const step = certificatesStep(machine.name);
    const owner = { environment, operation: '', step, incarnation: 1, name: machine.name };
    const part = { step, kind: 'machine-certificates', owner, plan: {}, ref: { id: 'to come' } } as const;
    this.manifest = { ...this.manifest, made: [...this.manifest.made, part] };
  }
}
