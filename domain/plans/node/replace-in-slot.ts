import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { MachineRole } from '../../pki/facts.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import type { Kind } from '../../resources/index.ts';
import { buildFinalJoinPlan, joinSteps, type JoinPlan, type JoinRequest } from './join.ts';
import { roleOfMachine } from '../../zone/layout/machine-names.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { zoneOverview, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { planMachineRemoval, type RemovePlan, type RemoveRequest } from './remove.ts';

/**
 * Resource kinds that are recreated when a machine is replaced. Its Elastic IP, data volume and etcd member are reused.
 */
const REPLACED_KINDS: readonly Kind[] = [
  'instance',
  'machine-certificates',
  'dns-records',
  'elastic-ip-association',
  'discovery-member',
  'route',
  'node',
  'node-admission',
];

export interface SameAddressReplacementPlan {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  /** The zone's machine counts. If a role has only one machine, it is unavailable during the replacement. */
  readonly inSlot: { readonly directors: number; readonly borders: number };
  readonly hash: string;
}

/** Whether a machine has a data volume or an Elastic IP that its replacement takes over. */
export const hasResourcesToTakeOver = (parts: readonly ManifestEntry[]): boolean =>
  parts.some(({ kind, ref }) => ['data-volume', 'elastic-ip'].includes(kind) && ref !== undefined);

/**
 * Plans the replacement of a machine by one with the same name and IP address. The old machine is removed first,
 * because both need that address. A new director takes over the etcd data and is the same etcd member.
 *
 * @param parts all manifest entries of the machine, whose instance might already be gone
 * @param like the node pool and labels to give a new worker node
 */
export function planSameAddressReplacement(
  manifest: ZoneManifest,
  parts: readonly ManifestEntry[],
  request: Omit<RemoveRequest, 'last'>,
  userDataOf: RenderUserData,
  like: Pick<JoinRequest, 'pool' | 'labels' | 'settingsOf'> = {},
): SameAddressReplacementPlan {
  const about = zoneOverview(manifest);
  const { machine } = request;
  const others = about.machines.filter((name) => name !== machine);
  const role = roleOfMachine(machine) ?? 'director';
  const all = joinSteps({ ...about, machines: others }, { role, machine, ...like }, userDataOf);
  const join = buildFinalJoinPlan({ ...all, ...recreationSteps(all.steps) }, manifest.made);
  const going = parts.filter(({ kind }) => REPLACED_KINDS.includes(kind));
  const remove = planMachineRemoval(about, parts, { ...request, last: true }, going);
  const count = (of: MachineRole) => about.machines.filter((name) => roleOfMachine(name) === of).length;
  const hash = sha256Hex(canonicalJson({ replaceInSlot: [join.hash, remove.hash, count(role)] }));
  return { join, remove, inSlot: { directors: count('director'), borders: count('border') }, hash };
}

/** The join steps that recreate the machine, and the existing resources that they need. */
function recreationSteps(all: readonly PlannedStep[]) {
  const stays = new Set(all.filter(({ kind }) => !REPLACED_KINDS.includes(kind)).map(({ step }) => step));
  const steps = all
    .filter(({ kind }) => REPLACED_KINDS.includes(kind))
    .map((step): PlannedStep => ({ ...step, after: step.after?.filter((name) => !stays.has(name)) ?? [] }));
  const made = new Set(steps.map(({ step }) => step));
  const needs = [...new Set(steps.flatMap(dependenciesOf))].filter((step) => !made.has(step)).toSorted();
  return { steps, needs };
}
