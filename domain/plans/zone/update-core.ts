/** Plans updates of directors and borders. They change one at a time, so that the others keep serving. */
import { maxDirectors } from '../../zone/layout/addresses.ts';
import { directorsWithoutSecretsKey } from './encrypt-secrets.ts';
import { planJoin, withSettingsOf, type JoinPlan } from '../node/join.ts';
import { REQUESTED_SETTINGS } from '../../zone/layout/former-settings.ts';
import { hasWorked } from '../../zone/layout/proven-settings.ts';
import { selectorForMachineResources, roleOfMachine } from '../../zone/layout/machine-names.ts';
import {
  discoveryMemberStepId,
  instanceStep,
  certificatesStep,
  type RenderUserData,
} from '../../zone/steps/machine-steps.ts';
import {
  zoneOverview,
  machineNames,
  selectManifestEntries,
  resourceRefsByStep,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { instanceIdOfMachine, machineMatchesSpec } from '../../zone/layout/pools.ts';
import { planMachineRemoval, type RemovePlan } from '../node/remove.ts';
import {
  hasResourcesToTakeOver,
  planSameAddressReplacement,
  type SameAddressReplacementPlan,
} from '../node/replace-in-slot.ts';

/** One step of an update: a join, a removal, or both for a replacement. */
export interface PlannedMachineChange {
  readonly join?: JoinPlan;
  readonly remove?: RemovePlan;
  /** Set if the joining machine takes over the name and IP address of the removed one. */
  readonly inSlot?: SameAddressReplacementPlan['inSlot'];
  /** The worker node's pool, if the new node joins before the old node leaves. */
  readonly pool?: number;
}

/** The replacement of a machine by one with the same name and IP address. */
export type SameAddressReplacement = Omit<SameAddressReplacementPlan, 'hash'>;

type Role = 'director' | 'border';

/**
 * Plans the joins and removals that make the directors or borders match the spec, in this order: replace half-created
 * machines, add missing ones, replace outdated ones, remove surplus ones.
 *
 * @param next the manifest with the new spec
 * @param leaving these machines are the first to count as surplus, because their replacements may have joined already
 * @returns the moves, and an approximation of the resulting manifest for planning further moves
 */
export function planDirectorOrBorderChanges(
  next: ZoneManifest,
  role: Role,
  userDataOf: RenderUserData,
  leaving: readonly string[] = [],
) {
  const planner = new MovePlanner(next, role, userDataOf);
  const { count } = next.spec[role];
  const existing = planner.machines.toSorted(
    (a, b) => Number(leaving.includes(a)) - Number(leaving.includes(b)),
  );
  const lackingKey = next.spec.kubernetes.encryptSecrets ? directorsWithoutSecretsKey(next.made) : [];
  const stale = existing
    .slice(0, count)
    .filter(
      (machine) =>
        !isComplete(next, machine) || !machineMatchesSpec(next, machine) || lackingKey.includes(machine),
    );
  for (const machine of stale.filter((one) => !isComplete(next, one))) planner.replace(machine);
  while (planner.machines.length < count) planner.join();
  for (const machine of stale.filter((one) => isComplete(next, one))) planner.replace(machine);
  for (const machine of existing.slice(count).toReversed()) planner.remove(machine);
  return { moves: planner.moves, then: planner.manifest };
}

/** Plans replacements for half-created borders, then for outdated ones. The number of borders does not change. */
export function borderReplacements(next: ZoneManifest, userDataOf: RenderUserData): SameAddressReplacement[] {
  const planner = new MovePlanner(next, 'border', userDataOf);
  const broken = planner.machines.filter((machine) => !isComplete(next, machine));
  const outdated = planner.machines.filter(
    (machine) => isComplete(next, machine) && !machineMatchesSpec(next, machine),
  );
  return [...broken, ...outdated].map((machine) => planner.replaceInSlot(machine));
}

export interface MissingBorders {
  /** The number of machine changes, at the start of the plan, that replace them. */
  readonly count: number;
  /** True if etcd has no quorum, so that these borders are registered only after the directors' replacement. */
  readonly directorsDown: boolean;
}

/** Moves the replacements of borders that are gone, or never came up, to the front: all other work needs a border. */
export function withMissingBordersFirst(
  manifest: ZoneManifest,
  moves: readonly PlannedMachineChange[],
): { readonly moves: readonly PlannedMachineChange[]; readonly missingBorders?: MissingBorders } {
  const isMissing = ({ remove, inSlot }: PlannedMachineChange): boolean =>
    remove?.role === 'border' &&
    inSlot !== undefined &&
    !(isComplete(manifest, remove.machine) && hasWorked(manifest, remove.machine));
  const first = moves.filter(isMissing).map(({ join, ...move }) => ({
    ...move,
    join: { ...join!, steps: join!.steps.map((step) => withSettingsOf(step, REQUESTED_SETTINGS)) },
  }));
  if (first.length === 0) return { moves };
  const directors = machineNames(manifest).filter((name) => roleOfMachine(name) === 'director');
  const directorsDown = directors.filter((name) => isComplete(manifest, name)).length <= directors.length / 2;
  return {
    moves: [...first, ...moves.filter((move) => !isMissing(move))],
    missingBorders: { count: first.length, directorsDown },
  };
}

/** Whether a machine was fully set up. False if its last join or replacement was interrupted. */
export function isComplete({ made }: ZoneManifest, machine: string): boolean {
  const refs = resourceRefsByStep(made);
  const member = made.find(({ step }) => step === discoveryMemberStepId(machine))?.plan as
    { instanceId: string } | undefined;
  const isKnown =
    roleOfMachine(machine) !== 'border' || member?.instanceId === refs.get(instanceStep(machine))?.id;
  return isKnown && refs.has(certificatesStep(machine));
}

/** Plans a sequence of machine joins and removals, each against the manifest that the previous ones would produce. */
class MovePlanner {
  readonly moves: PlannedMachineChange[] = [];
  manifest: ZoneManifest;
  readonly #role: Role;
  readonly #userDataOf: RenderUserData;

  constructor(manifest: ZoneManifest, role: Role, userDataOf: RenderUserData) {
    this.manifest = manifest;
    this.#role = role;
    this.#userDataOf = userDataOf;
  }

  get machines(): string[] {
    return machineNames(this.manifest).filter((name) => roleOfMachine(name) === this.#role);
  }

  join(): void {
    const join = planJoin(this.manifest, { role: this.#role }, this.#userDataOf);
    this.moves.push({ join });
    this.#has(join);
  }

  remove(machine: string): void {
    const parts = selectManifestEntries(this.manifest, selectorForMachineResources(machine));
    const remove = planMachineRemoval(zoneOverview(this.manifest), parts, {
      ...this.#request(machine),
      last: false,
    });
    this.moves.push({ remove });
    this.manifest = { ...this.manifest, made: this.manifest.made.filter((part) => !parts.includes(part)) };
  }

  replace(machine: string): void {
    const parts = selectManifestEntries(this.manifest, selectorForMachineResources(machine));
    if (hasResourcesToTakeOver(parts)) return void this.replaceInSlot(machine);
    const hasRoom =
      this.machines.length < maxDirectors(this.manifest.spec) && isComplete(this.manifest, machine);
    if (hasRoom) this.join();
    this.remove(machine);
    if (!hasRoom) this.join();
  }

  replaceInSlot(machine: string): SameAddressReplacement {
    const parts = selectManifestEntries(this.manifest, selectorForMachineResources(machine));
    const { hash: _, ...move } = planSameAddressReplacement(
      this.manifest,
      parts,
      this.#request(machine),
      this.#userDataOf,
    );
    this.moves.push(move);
    this.#has(move.join);
    return move;
  }

  #request(machine: string) {
    return { machine, instanceId: instanceIdOfMachine(this.manifest, machine), force: false };
  }

  /**
   * Adds a planned machine to the simulated manifest. Later joins only need a dummy entry for its certificates step.
   */
  #has({ machine, environment }: JoinPlan): void {
    const step = certificatesStep(machine.name);
    const owner = { environment, operation: '', step, incarnation: 1, name: machine.name };
    const part = { step, kind: 'machine-certificates', owner, plan: {}, ref: { id: 'to come' } } as const;
    this.manifest = { ...this.manifest, made: [...this.manifest.made, part] };
  }
}
