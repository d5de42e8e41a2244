/** Plans the replacement of several failed directors in one operation, if etcd has no quorum after replacing only one director. */
import { InvalidInput } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { NodeJoinResult } from '../../operations/node.ts';
import type { AutomaticRepair } from '../../automatic-repair.ts';
import {
  availabilityZoneIndex,
  selectorForMachineResources,
  roleOfMachine,
} from '../../zone/layout/machine-names.ts';
import type { ControlPlaneState, ObservedMachine } from '../../zone/state/control-plane.ts';
import { selectManifestEntries, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planInNextAvailabilityZone, planWithoutJoin, successorOf } from './repair.ts';
import { hasResourcesToTakeOver } from './replace-in-slot.ts';
import { planMachineReplacement, type ReplacePlan, type ReplaceRequest } from './replace.ts';

export type FailedDirector = Pick<ReplaceRequest, 'machine' | 'instanceId'>;

export interface NodeReplacePlan extends ReplacePlan {
  /** The other failed directors that etcd needs for a quorum. Each keeps its slot and its etcd volume. */
  readonly together?: readonly ReplacePlan[];
  /** The machine that `remove` names is only started again. Nothing is joined or removed. */
  readonly restart?: true;
  /** The node that an earlier attempt of a repair has joined. Only the removal is left. */
  readonly joined?: NodeJoinResult;
}

/**
 * Chooses the fewest other failed directors that give etcd a quorum together with `machine`. Returns none if `machine` is
 * enough, or if too few etcd volumes are left.
 */
export function directorsNeededForQuorum(
  { directors, outages = [] }: ControlPlaneState,
  machine: string,
): FailedDirector[] {
  const failed = directors.filter(({ state }) => state !== 'running');
  const replaceable = failed.filter(({ hasVolume }) => hasVolume);
  const others = replaceable.filter((one) => one.machine !== machine);
  const missing = Math.floor(directors.length / 2) - (directors.length - failed.length);
  if (others.length === replaceable.length || missing <= 0 || others.length < missing) return [];
  // A launch fails in an availability zone that is down, and a stopped instance may still be started.
  const cost = (one: ObservedMachine): number =>
    (outages.includes(availabilityZoneIndex(one.machine)) ? 2 : 0) + Number(one.state === 'stopped');
  return others
    .toSorted((a, b) => cost(a) - cost(b))
    .slice(0, missing)
    .map((one) => ({ machine: one.machine, instanceId: one.instanceId }));
}

/** @throws {InvalidInput} if `together` is given, but the machines are not different directors with etcd volumes */
export function planNodeReplace(
  manifest: ZoneManifest,
  {
    together = [],
    restart,
    repair,
    ...request
  }: ReplaceRequest & {
    readonly together?: readonly FailedDirector[] | undefined;
    readonly restart?: true | undefined;
    readonly repair?: AutomaticRepair | undefined;
  },
  userDataOf: RenderUserData,
): NodeReplacePlan {
  const parts = selectManifestEntries(manifest, selectorForMachineResources(request.machine));
  const getsNewName = repair && roleOfMachine(request.machine) === 'worker' && !hasResourcesToTakeOver(parts);
  const joined = getsNewName && !restart ? successorOf(manifest, request.machine) : undefined;
  if (joined) return { ...planWithoutJoin(manifest, request, userDataOf), joined };
  if (getsNewName && !restart)
    return planInNextAvailabilityZone(manifest, request, repair.shortages ?? 0, userDataOf);
  const first = getsNewName
    ? planWithoutJoin(manifest, request, userDataOf)
    : planMachineReplacement(manifest, request, userDataOf);
  // The approval of a restart must not fit a replacement, which deletes the machine's disk.
  if (restart) {
    const hash = sha256Hex(canonicalJson({ restart: first.remove.hash }));
    return { ...first, join: { ...first.join, steps: [] }, restart, hash };
  }
  if (together.length === 0) return first;
  const others = together.map((one) =>
    planMachineReplacement(
      manifest,
      { ...one, force: false, provenSettings: request.provenSettings },
      userDataOf,
    ),
  );
  const all = [first, ...others];
  const names = all.flatMap(({ remove, inSlot }) =>
    remove.role === 'director' && inSlot ? remove.machine : [],
  );
  if (new Set(names).size < all.length)
    throw new InvalidInput('the directors to replace together', [
      { path: 'together', value: together, expected: 'different directors that each have an etcd volume' },
    ]);
  return {
    ...first,
    together: others,
    hash: sha256Hex(canonicalJson({ together: all.map(({ hash }) => hash) })),
  };
}
