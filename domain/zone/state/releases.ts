/** The zonewright release of an image or a machine. */
import { AGENTS_TAG, BAKE_TAG, RELEASE_TAG } from '../../image/tags.ts';
import type { PlanOf } from '../../resources/index.ts';
import { activitiesServedByBorder } from './border-activities.ts';
import { parseMachineName } from '../layout/machine-names.ts';
import { certificatesStep, instanceStep } from '../steps/machine-steps.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from './zone-manifest.ts';
import { inferVersionFromManifestEntry } from '../../compat/untagged-machines.ts';

export type Tags = Readonly<Record<string, string>>;

export interface MachineZonewrightVersion {
  /** The machine's name, e.g. `border-0`. */
  readonly machine: string;
  readonly role: string;
  /** The machine's own image, which can differ from the zone's. Null for a host outside EC2. */
  readonly imageId: string | null;
  /** The zonewright version that the machine runs, e.g. `0.2.0`. */
  readonly release: string;
  /**
   * How the release was determined: from the machine's own report, from its image's tags, or inferred from the
   * manifest.
   */
  readonly source: 'report' | 'image' | 'manifest';
  /** The zonewright agents that run on the machine. Null if neither the machine nor its image lists them. */
  readonly agents: readonly string[] | null;
  /** The activities that a border serves. Null for other roles. */
  readonly activities: readonly string[] | null;
}

/**
 * Returns the zonewright release that baked an image, or `undefined` if the image has no zonewright tags (a copy, or an
 * image of another account). Older releases are inferred: 0.2.0 tagged only the list of agents, and 0.1.0 not even
 * that.
 */
export function zonewrightVersionOfImage(tags: Tags): string | undefined {
  if (tags[RELEASE_TAG] !== undefined) return tags[RELEASE_TAG];
  if (tags[AGENTS_TAG] !== undefined) return '0.2.0';
  return tags[BAKE_TAG] === undefined ? undefined : '0.1.0';
}

/**
 * The images of the instances that a plan launches, found at any depth of the plan.
 *
 * @param having selects only the instances that set this field
 */
export function imagesToLaunch(plan: unknown, having: keyof PlanOf<'instance'> = 'imageId'): string[] {
  if (typeof plan !== 'object' || plan === null) return [];
  const part = plan as {
    readonly kind?: unknown;
    readonly owner?: unknown;
    readonly plan?: { readonly imageId?: unknown };
  };
  if (part.kind !== 'instance')
    return [...new Set(Object.values(plan).flatMap((each) => imagesToLaunch(each, having)))];
  if (part.plan === undefined || !(having in part.plan)) return [];
  // An object with an owner is a manifest entry, so its machine already exists.
  return part.owner === undefined && typeof part.plan?.imageId === 'string' ? [part.plan.imageId] : [];
}

/** Returns each border with the oldest release that it could be running, judging from the zone manifest alone. */
export function oldestPossibleBorderVersions(
  manifest: Pick<ZoneManifest, 'made'>,
): MachineZonewrightVersion[] {
  return listedMachines(manifest)
    .filter(({ role }) => role === 'border')
    .map(({ machine, role, imageId, instance }) => {
      const release = inferVersionFromManifestEntry(instance);
      const activities = activitiesServedByBorder(release);
      return { machine, role, imageId, release, source: 'manifest', agents: null, activities };
    });
}

export interface ListedMachine extends Pick<MachineZonewrightVersion, 'machine' | 'role' | 'imageId'> {
  readonly instance: ManifestEntry;
  readonly certificates: ManifestEntry | undefined;
}

export function listedMachines(manifest: Pick<ZoneManifest, 'made'>): ListedMachine[] {
  const parts = new Map(manifest.made.map((entry) => [entry.step, entry]));
  return machineNames(manifest).flatMap((machine) => {
    const instance = parts.get(instanceStep(machine));
    if (instance === undefined) return [];
    return {
      machine,
      role: parseMachineName(machine)?.role ?? '',
      imageId: (instance.plan as Partial<PlanOf<'instance'>> | undefined)?.imageId ?? null,
      instance,
      certificates: parts.get(certificatesStep(machine)),
    };
  });
}
