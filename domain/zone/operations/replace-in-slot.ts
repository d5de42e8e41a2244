import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { MachineRole } from '../../pki/facts.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import type { Kind } from '../../resources/index.ts';
import { joinPlan, joinSteps, type JoinPlan, type JoinRequest } from './join.ts';
import { machineNamed } from '../layout/machine-names.ts';
import type { UserDataOf } from '../steps/machine-steps.ts';
import { aboutZone, type ManifestEntry, type ZoneManifest } from '../state/manifest.ts';
import { planRemove, type RemovePlan, type RemoveRequest } from './remove.ts';

/** What goes with a machine; its address, its data and its votes are its slot's. */
const OF_MACHINE: readonly Kind[] = [
  'instance',
  'machine-certificates',
  'dns-records',
  'elastic-ip-association',
  'discovery-member',
  'route',
  'node',
  'node-admission',
];

export interface InSlotPlan {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  /** How many of each the zone has: of a single one nobody answers meanwhile. */
  readonly inSlot: { readonly directors: number; readonly borders: number };
  readonly hash: string;
}

/** True for a director or a worker whose data outlives its machine, and for a border, whose addresses do. */
export const hasSlot = (parts: readonly ManifestEntry[]): boolean =>
  parts.some(({ kind, ref }) => ['data-volume', 'elastic-ip'].includes(kind) && ref !== undefined);

/**
 * Plans another machine for a slot: the old one goes first, since two cannot have one address. The next
 * director finds the data of etcd and is the same member.
 *
 * @param parts everything that the manifest lists of the slot; its machine may be gone
 * @param like what a worker is to be
 */
export function planInSlot(
  manifest: ZoneManifest,
  parts: readonly ManifestEntry[],
  request: Omit<RemoveRequest, 'last'>,
  userDataOf: UserDataOf,
  like: Pick<JoinRequest, 'pool' | 'labels'> = {},
): InSlotPlan {
  const about = aboutZone(manifest);
  const { machine } = request;
  const others = about.machines.filter((name) => name !== machine);
  const role = machineNamed(machine)?.role ?? 'director';
  const all = joinSteps({ ...about, machines: others }, { role, machine, ...like }, userDataOf);
  const join = joinPlan({ ...all, ...madeAnew(all.steps) }, manifest.made);
  const going = parts.filter(({ kind }) => OF_MACHINE.includes(kind));
  const remove = planRemove(about, parts, { ...request, last: true }, going);
  const count = (of: MachineRole) => about.machines.filter((name) => machineNamed(name)?.role === of).length;
  const hash = sha256Hex(canonicalJson({ replaceInSlot: [join.hash, remove.hash, count(role)] }));
  return { join, remove, inSlot: { directors: count('director'), borders: count('border') }, hash };
}

/** Those of a join's steps that make the machine, and what they need of the zone. */
function madeAnew(all: readonly PlannedStep[]) {
  const stays = new Set(all.filter(({ kind }) => !OF_MACHINE.includes(kind)).map(({ step }) => step));
  const steps = all
    .filter(({ kind }) => OF_MACHINE.includes(kind))
    .map((step): PlannedStep => ({ ...step, after: step.after?.filter((name) => !stays.has(name)) ?? [] }));
  const made = new Set(steps.map(({ step }) => step));
  const needs = [...new Set(steps.flatMap(dependenciesOf))].filter((step) => !made.has(step)).toSorted();
  return { steps, needs };
}
