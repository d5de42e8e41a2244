/**
 * Plans what a restore does besides swapping one director for another: it replaces dead borders, frees a director slot
 * and joins the remaining directors.
 */
import { ZonewrightError } from '../../errors.ts';
import { maxDirectors } from '../../zone/layout/addresses.ts';
import { planMachineInSlot, type MachinePlan } from '../../zone/layout/layout.ts';
import {
  availabilityZoneIndex,
  parseMachineName,
  selectorForMachineResources,
} from '../../zone/layout/machine-names.ts';
import { provenSettingsFor } from '../../zone/layout/proven-settings.ts';
import { isDataLost, type ControlPlaneState, type ObservedMachine } from '../../zone/state/control-plane.ts';
import {
  selectManifestEntries,
  type ManifestEntry,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { certificatesStep, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planJoin, type JoinPlan } from '../node/join.ts';
import { hasResourcesToTakeOver, planSameAddressReplacement } from '../node/replace-in-slot.ts';
import { isComplete, type SameAddressReplacement } from '../zone/update-core.ts';

export interface RecoveryPlan {
  /** The old directors. All of them are deleted once the restored zone works. */
  readonly directors: readonly ObservedMachine[];
  /** Set if no slot is free: the old director whose instance is terminated first, because the new one needs its address. */
  readonly displaced?: ObservedMachine;
  /** Whether enough directors for a quorum are running, could be started, or are terminated. */
  readonly quorum: ObservedMachine['state'];
  /** If no border works, their replacements. They come first, because a restore works through a border. */
  readonly borders: readonly SameAddressReplacement[];
  /** The directors that join the restored one, in order. */
  readonly joins: readonly JoinPlan[];
  /** Machines that the zone works without: other dead borders, and directors in an availability zone that is down. */
  readonly optional?: readonly Pick<ObservedMachine, 'machine' | 'instanceId'>[];
}

/** True unless the zone has, and should have, one director, and that director and all borders are running. */
export const needsRecovery = (
  manifest: ZoneManifest,
  { directors, borders, outages }: ControlPlaneState,
): boolean =>
  outages !== undefined ||
  manifest.spec.director.count !== 1 ||
  directors.length !== 1 ||
  directors.some(({ state }) => state !== 'running') ||
  borders.some((border) => !isWorking(manifest, border));

const isWorking = (manifest: ZoneManifest, { machine, state }: ObservedMachine): boolean =>
  state === 'running' && isComplete(manifest, machine);

/** Returns the lowest director slot that no machine has, if there is one. */
export const freeDirectorSlot = ({ spec }: ZoneManifest, taken: readonly string[]): number | undefined =>
  Array.from({ length: maxDirectors(spec) }, (_, slot) => slot).find(
    (slot) => !taken.includes(`director-${slot}`),
  );

/** @returns the plan, and the director that the backup is restored on */
export function planRecovery(
  manifest: ZoneManifest,
  { directors, borders, outages = [] }: ControlPlaneState,
  userDataOf: RenderUserData,
): { readonly recovery: RecoveryPlan; readonly machine: MachinePlan } {
  const isReachable = (name: string): boolean => !outages.includes(availabilityZoneIndex(name));
  const slots = Array.from({ length: maxDirectors(manifest.spec) }, (_, slot) => `director-${slot}`);
  const avoided = slots.filter((name) => !isReachable(name));
  const quorum = quorumState(directors);
  const free = freeDirectorSlot(manifest, [...directors.map(({ machine }) => machine), ...avoided]);
  const candidates = directors.filter(({ machine }) => isReachable(machine));
  const displaced = free === undefined ? chooseDisplaced(candidates, quorum) : undefined;
  const slot = free ?? parseMachineName(displaced?.machine ?? '')?.slot ?? 0;
  const machine = planMachineInSlot(manifest.spec, 'director', slot);
  const restored = withOnlyDirector(manifest, machine.name, borders);
  // Directors may have joined without a change to the zone file. An even number is left by an unfinished operation.
  const count = Math.max(manifest.spec.director.count, directors.length - 1 + (directors.length % 2));
  const joining = [...slots.filter(isReachable), ...avoided]
    .filter((name) => name !== machine.name)
    .slice(0, count - 1);
  const joins = joining
    .filter(isReachable)
    .map((name, at) =>
      planJoin(restored, { role: 'director', machine: name, joiningFirst: joining.slice(0, at) }, userDataOf),
    );
  const dead = borders.filter((border) => !isWorking(manifest, border));
  const replacements = dead.flatMap((border) => {
    const proven = provenSettingsFor(manifest, { role: 'border', replaces: border.machine });
    const then = { ...(proven?.manifest ?? manifest), made: restored.made };
    return replacementOf(manifest, then, border, userDataOf, proven?.settingsOf);
  });
  const first =
    dead.length < borders.length ? [] : bordersToReplaceFirst(manifest, replacements, isReachable);
  const optional = [
    ...joining.filter((name) => !isReachable(name)).map((name) => ({ machine: name })),
    ...dead.filter((border) =>
      replacements.some((one) => one.remove.machine === border.machine && !first.includes(one)),
    ),
  ];
  const recovery = { directors, ...(displaced && { displaced }), quorum, borders: first, joins };
  return { machine, recovery: { ...recovery, ...(optional.length > 0 && { optional }) } };
}

function bordersToReplaceFirst(
  { zone }: ZoneManifest,
  all: readonly SameAddressReplacement[],
  isReachable: (machine: string) => boolean,
): readonly SameAddressReplacement[] {
  if (all.length === 0)
    throw new ZonewrightError(
      'Conflict',
      `Cannot restore zone "${zone}": its manifest lists no border that runs or can be replaced`,
    );
  const reachable = all.filter(({ remove }) => isReachable(remove.machine));
  return reachable.length > 0 ? reachable : all;
}

function quorumState(directors: readonly ObservedMachine[]): RecoveryPlan['quorum'] {
  const isMajority = (...states: readonly ObservedMachine['state'][]) =>
    directors.filter(({ state }) => states.includes(state)).length > directors.length / 2;
  if (isMajority('running')) return 'running';
  return isMajority('running', 'stopped') ? 'stopped' : 'terminated';
}

/**
 * Chooses the director that the old etcd can spare most easily. If the quorum is stopped, that is a running one: it
 * serves no requests, and might be the new director of a restore that failed and was kept.
 */
function chooseDisplaced(
  directors: readonly ObservedMachine[],
  quorum: RecoveryPlan['quorum'],
): ObservedMachine | undefined {
  const lastThatIs = (wanted: ObservedMachine['state']) =>
    directors.findLast(({ state }) => state === wanted);
  return (
    directors.findLast(isDataLost) ??
    lastThatIs('terminated') ??
    lastThatIs(quorum === 'running' ? 'stopped' : 'running') ??
    directors.at(-1)
  );
}

/**
 * Returns the manifest as later steps will find it: with one director, and with certificates for all borders. Planning
 * a join only needs those entries to exist.
 */
function withOnlyDirector(
  manifest: ZoneManifest,
  director: string,
  borders: readonly ObservedMachine[],
): ZoneManifest {
  const { environment, made } = manifest;
  const placeholders = [director, ...borders.map(({ machine }) => machine)].map((name): ManifestEntry => {
    const step = certificatesStep(name);
    const owner = { environment, operation: '', step, incarnation: 1, name };
    return { step, kind: 'machine-certificates', owner, plan: {}, ref: { id: 'to come' } };
  });
  const others = made.filter(({ step }) => !step.startsWith('machines/director-'));
  return { ...manifest, made: [...others, ...placeholders] };
}

/** Plans nothing for a border whose join ended before it had an Elastic IP. */
function replacementOf(
  manifest: ZoneManifest,
  restored: ZoneManifest,
  { machine, instanceId }: ObservedMachine,
  userDataOf: RenderUserData,
  settingsOf: string | undefined,
): SameAddressReplacement[] {
  const parts = selectManifestEntries(manifest, selectorForMachineResources(machine));
  if (!hasResourcesToTakeOver(parts)) return [];
  const request = { machine, instanceId, force: false };
  const { hash: _, ...replacement } = planSameAddressReplacement(restored, parts, request, userDataOf, {
    settingsOf,
  });
  return [replacement];
}
