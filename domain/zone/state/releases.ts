/** The zonewright release of an image or a machine. */
import { AGENTS_TAG, BAKE_TAG, RELEASE_TAG } from '../../image/tags.ts';
import type { PlanOf } from '../../resources/index.ts';
import { roleOfMachine } from '../layout/machine-names.ts';
import { certificatesStep, instanceStep } from '../steps/machine-steps.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from './zone-manifest.ts';

export type Tags = Readonly<Record<string, string>>;

export interface MachineZonewrightVersion {
  /** The machine's name, e.g. `border-0`. */
  readonly machine: string;
  readonly role: string;
  /** The machine's own image, which can differ from the zone's. Null for a host outside EC2. */
  readonly imageId: string | null;
  /** The zonewright version that the machine runs, e.g. `0.8.0`. Null if it is unknown. */
  readonly release: string | null;
  /**
   * Where the release comes from: the machine's own report, its image's tags, or the zone manifest. The manifest has the
   * version that launched the machine, which counts until a machine with an untagged image has reported.
   */
  readonly source: 'report' | 'image' | 'manifest';
  /** The zonewright agents that run on the machine. Null if neither the machine nor its image lists them. */
  readonly agents: readonly string[] | null;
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

/** The images of the instances that a plan launches, found at any depth of the plan. */
export function imagesToLaunch(plan: unknown): string[] {
  if (typeof plan !== 'object' || plan === null) return [];
  const part = plan as {
    readonly kind?: unknown;
    readonly owner?: unknown;
    readonly plan?: { readonly imageId?: unknown };
  };
  if (part.kind !== 'instance') return [...new Set(Object.values(plan).flatMap(imagesToLaunch))];
  // An object with an owner is a manifest entry, so its machine already exists.
  return part.owner === undefined && typeof part.plan?.imageId === 'string' ? [part.plan.imageId] : [];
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
      role: roleOfMachine(machine) ?? '',
      imageId: (instance.plan as Partial<PlanOf<'instance'>> | undefined)?.imageId ?? null,
      instance,
      certificates: parts.get(certificatesStep(machine)),
    };
  });
}
