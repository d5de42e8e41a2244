/**
 * Plans what an update goes back to if its first new director does not come up. This is the undo of an approved change,
 * so the plan's hash does not cover it.
 */
import { isEqualJson } from '../../hash.ts';
import type { PlanOf } from '../../resources/index.ts';
import { pickInstanceOptions } from '../../resources/instance-options.ts';
import { formerSettingsOfInstance } from '../../zone/layout/former-settings.ts';
import { instanceIdOfMachine, machineMatchesSpec, planAt } from '../../zone/layout/pools.ts';
import { hasWorked } from '../../zone/layout/proven-settings.ts';
import { withKubernetesDefaults } from '../../zone/spec/new-zone-defaults.ts';
import { existingZoneSpecSchema, type ZoneSpec } from '../../zone/spec/spec.ts';
import { machineKubernetesVersions } from '../../zone/state/kubernetes-versions.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { instanceStep, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planLaunchInSlot, replacesOnlyDirector, type Relaunch } from '../node/fallback.ts';
import { placeholderEntry } from './migrate.ts';
import type { PlannedMachineChange } from './update-core.ts';
import type { UpdatePlan, UpdateRequest } from './update.ts';

/** What the zone manifest records, and what repairs and restores therefore launch directors with. */
export type RecordedSettings = Pick<ZoneManifest, 'spec' | 'imageId'>;

export interface DirectorRelaunch extends RecordedSettings, Relaunch {}

export interface DirectorFallback {
  /** The index in `moves` of the first new director. */
  readonly move: number;
  readonly previous: RecordedSettings;
  /** The machines to try on the etcd volume, in order. Empty unless the move replaces the zone's only director in its slot. */
  readonly relaunches: readonly DirectorRelaunch[];
}

/** Returns `undefined` if a director stays, which shows that the settings work, or if no director has any to go back to. */
export function planDirectorFallback(
  manifest: ZoneManifest,
  request: Pick<UpdateRequest, 'spec' | 'imageId'>,
  { moves, encryption }: Pick<UpdatePlan, 'moves' | 'encryption'>,
  userDataOf: RenderUserData,
): DirectorFallback | undefined {
  const move = moves.findIndex(({ join }) => join?.machine.role === 'director');
  const change = moves[move];
  const machine = directorToGoBackTo(manifest, moves);
  if (change === undefined || machine === undefined) return undefined;
  const wanted = withKubernetesDefaults(request.spec, manifest.spec.kubernetes);
  const keepsVersion = wanted.kubernetes.version === manifest.spec.kubernetes.version;
  // A Kubernetes upgrade records nothing until its first director works.
  const spec = withSettingsOfDirector(keepsVersion ? wanted : manifest.spec, manifest, machine);
  const previous = { spec, imageId: manifest.imageId };
  if (!replacesOnlyDirector(change)) return { move, previous, relaunches: [] };
  const made = [...manifest.made, ...(encryption?.key ?? []).map((step) => placeholderEntry(manifest, step))];
  const relaunch = (recorded: RecordedSettings, imageId: string): DirectorRelaunch => ({
    ...recorded,
    join: planLaunchInSlot({ ...manifest, made, spec: recorded.spec, imageId }, machine, userDataOf),
  });
  const { imageId } = instanceOf(manifest, machine);
  // The previous image fails if it is gone, or if a newer etcd has already upgraded the data.
  const onNewImage = { spec: { ...spec, image: wanted.image }, imageId: request.imageId };
  const mayKeepImage = keepsVersion && request.imageId !== imageId && !isEqualJson(onNewImage.spec, wanted);
  return {
    move,
    previous,
    relaunches: [
      relaunch(previous, imageId),
      ...(mayKeepImage
        ? [{ ...relaunch(onNewImage, request.imageId), what: 'its previous settings on the new image' }]
        : []),
    ],
  };
}

/** Prefers a director that matches the zone manifest, because another may be the failed director of an earlier update. */
function directorToGoBackTo(
  manifest: ZoneManifest,
  moves: readonly PlannedMachineChange[],
): string | undefined {
  const directors = machineKubernetesVersions(manifest).filter(({ role }) => role === 'director');
  if (!directors.every(({ machine }) => moves.some(({ remove }) => remove?.machine === machine)))
    return undefined;
  const usable = directors
    .filter(({ isHost, version }) => !isHost && version === manifest.spec.kubernetes.version)
    .map(({ machine }) => machine)
    .filter((machine) => hasWorked(manifest, machine));
  return usable.find((machine) => machineMatchesSpec(manifest, machine)) ?? usable[0];
}

const instanceOf = ({ made }: ZoneManifest, machine: string): PlanOf<'instance'> =>
  planAt(made, instanceStep(machine)) as PlanOf<'instance'>;

/**
 * Gives `spec` the settings that a director runs with. The other keys keep their new values, because labels, tags and
 * schedules have already changed by the time that a director is replaced.
 */
function withSettingsOfDirector(spec: ZoneSpec, manifest: ZoneManifest, machine: string): ZoneSpec {
  const former = formerSettingsOfInstance(manifest, instanceIdOfMachine(manifest, machine) ?? '');
  const { kubernetes, monitoring, alerts, signIn, ingress, awsRoles } = (former ?? manifest).spec;
  const own = {
    ...spec,
    image: manifest.spec.image,
    director: { ...hardwareOf(manifest, machine), count: spec.director.count },
    kubernetes: {
      ...spec.kubernetes,
      apiServer: kubernetes.apiServer,
      // Without a value, the zone would keep the new one. `encryptSecrets` cannot be turned off again.
      hardened: kubernetes.hardened ?? (spec.kubernetes.hardened && false),
    },
  };
  // These keys depend on others: `signIn` cannot come back if the update turns off `https`.
  const all = { ...own, monitoring, alerts, signIn, ingress, awsRoles };
  return existingZoneSpecSchema.safeParse(all).success ? all : own;
}

/** The zone manifest's `director` section describes other hardware if an earlier update has stopped. */
function hardwareOf(manifest: ZoneManifest, machine: string): ZoneSpec['director'] {
  const { director } = manifest.spec;
  const actual = instanceOf(manifest, machine);
  if (machineMatchesSpec({ ...manifest, imageId: actual.imageId, formerSettings: undefined }, machine))
    return director;
  return {
    count: director.count,
    etcdVolume: director.etcdVolume,
    instanceType: actual.instanceType,
    rootVolume: actual.root?.volume,
    etcdQuotaGib: actual.etcdQuotaGib,
    ...pickInstanceOptions(actual),
  };
}
