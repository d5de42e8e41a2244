/** Finds the zonewright release that each machine runs. It contacts no machine, so it also works when they are down. */
import { z } from 'zod';
import { AGENTS } from '../../agents.ts';
import { chunksOf, BOUNDED_CONCURRENCY } from '../../pagination.ts';
import { InvalidInput } from '../../errors.ts';
import { AGENTS_TAG, BAKE_TAG, RELEASE_TAG } from '../../image/plan.ts';
import { machineKeys, softwareSchema, type Software } from '../../machine-config.ts';
import type { Agents } from '../../machines/agent.ts';
import type { PlanOf } from '../../resources/index.ts';
import { readStored } from '../../store/formats.ts';
import { borderActivities } from './border-activities.ts';
import { parseMachineName } from '../layout/machine-names.ts';
import { certificatesStep, instanceStep } from '../steps/machine-steps.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from './manifest.ts';

export type Tags = Readonly<Record<string, string>>;

export interface MachineRelease {
  /** `border-0` */
  readonly machine: string;
  readonly role: string;
  /** The machine's own image, which can differ from the zone's. Null for a host outside EC2. */
  readonly imageId: string | null;
  /** `0.2.0` */
  readonly release: string;
  /** Where the release comes from: the machine's own report, the tags of its image, or how the manifest lists it. */
  readonly source: 'report' | 'image' | 'manifest';
  /** Its agents. Null if neither the machine nor its image names them. */
  readonly agents: readonly string[] | null;
  /** The activities that a border serves. Null for other roles. */
  readonly activities: readonly string[] | null;
}

export interface ReleaseSources {
  /** Tags by image id. An image that has been deregistered is left out. */
  readonly imageTags: (ids: readonly string[]) => Promise<ReadonlyMap<string, Tags>>;
  /** The text of an object in the zone store, or `undefined` if there is none. */
  readonly text: (name: { readonly bucket: string; readonly key: string }) => Promise<string | undefined>;
}

/**
 * The release that baked an image, or `undefined` if it has no tags of a bake (a copy, or an image of another account).
 * 0.2.0 tagged the agents but not the release, and 0.1.0 tagged neither.
 */
export function imageRelease(tags: Tags): string | undefined {
  if (tags[RELEASE_TAG] !== undefined) return tags[RELEASE_TAG];
  if (tags[AGENTS_TAG] !== undefined) return '0.2.0';
  return tags[BAKE_TAG] === undefined ? undefined : '0.1.0';
}

/** Returns what was expected if the image's join agent would reject the current `machine.json`, otherwise `undefined`. */
export function outdatedImage(imageId: string, tags: Tags): string | undefined {
  if (imageRelease(tags) !== '0.1.0') return undefined;
  return `an image of zonewright 0.2.0 or later: ${imageId} was baked by 0.1.0, and its machines cannot read the configuration that they get now. Bake a new image with "zonewright image bake builtin:zone"; for an existing zone, run "zonewright migrate ZONE"`;
}

/** @throws {InvalidInput} if machines of one of these images could not join */
export function mustNotBeOutdated(zone: string, images: ReadonlyMap<string, Tags>): void {
  const issues = [...images].flatMap(([id, tags]) => {
    const expected = outdatedImage(id, tags);
    return expected === undefined ? [] : [{ path: 'image', value: id, expected }];
  });
  if (issues.length > 0) throw new InvalidInput(`zone "${zone}"`, issues);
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

/** The release of every machine that has an instance or a host in the manifest, or only of the machines of one role. */
export async function findReleases(
  manifest: Pick<ZoneManifest, 'made'>,
  sources: ReleaseSources,
  role?: string,
): Promise<MachineRelease[]> {
  const machines = listedMachines(manifest).filter((machine) => role === undefined || machine.role === role);
  const ids = [...new Set(machines.flatMap(({ imageId }) => imageId ?? []))];
  const images = ids.length === 0 ? new Map<string, Tags>() : await sources.imageTags(ids);
  const releases: MachineRelease[] = [];
  for (const batch of chunksOf(machines, BOUNDED_CONCURRENCY.concurrency)) {
    const found = batch.map((machine) =>
      releaseOf(machine, images.get(machine.imageId ?? '') ?? {}, sources),
    );
    releases.push(...(await Promise.all(found)));
  }
  return releases;
}

/** Each border with the oldest release that its entry in the manifest allows. The real release can only be newer. */
export function oldestPossibleBorders(manifest: Pick<ZoneManifest, 'made'>): MachineRelease[] {
  return listedMachines(manifest)
    .filter(({ role }) => role === 'border')
    .map(({ machine, role, imageId, instance }) => {
      const release = releaseInManifest(instance);
      const activities = borderActivities(release);
      return { machine, role, imageId, release, source: 'manifest', agents: null, activities };
    });
}

interface ListedMachine extends Pick<MachineRelease, 'machine' | 'role' | 'imageId'> {
  readonly instance: ManifestEntry;
  readonly certificates: ManifestEntry | undefined;
}

function listedMachines(manifest: Pick<ZoneManifest, 'made'>): ListedMachine[] {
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

async function releaseOf(
  listed: ListedMachine,
  tags: Tags,
  sources: ReleaseSources,
): Promise<MachineRelease> {
  const { machine, role, imageId } = listed;
  const tagged = imageRelease(tags);
  // One request per machine would be slow in a large zone, and a report adds to the tags only for a border.
  const wantsReport = tagged === undefined || (role === 'border' && RELEASE_TAG in tags);
  const report = wantsReport ? await readReport(listed, sources) : undefined;
  const release = report?.release ?? tagged ?? releaseInManifest(listed.instance);
  return {
    machine,
    role,
    imageId,
    release,
    source: report ? 'report' : tagged ? 'image' : 'manifest',
    agents: report?.agents ?? tags[AGENTS_TAG]?.split(' ').filter((name) => runsOn(role, name)) ?? null,
    activities: role === 'border' ? (report?.activities ?? borderActivities(release)) : null,
  };
}

/** An image has the agents of all roles. One that this release does not know counts for every role. */
function runsOn(role: string, agent: string): boolean {
  const on: readonly string[] | 'every boot' = (AGENTS as Agents)[agent]?.on ?? 'every boot';
  return on === 'every boot' || on.includes(role);
}

/**
 * For a machine with neither a report nor image tags. Machines report since 0.3.0, so it is older. Only 0.1.0 recorded
 * user data inline with neither its version nor a root volume, and no later release can boot an image of 0.1.0.
 */
export function releaseInManifest({ owner, plan }: ManifestEntry): string {
  const { root, userData } = (plan ?? {}) as Partial<PlanOf<'instance'>>;
  const isFirstRelease = owner.version === undefined && root === undefined && typeof userData === 'string';
  return isFirstRelease ? '0.1.0' : '0.2.0';
}

const reportSchema = z.object({ software: softwareSchema });

/** The machine writes the report itself, so a malformed one counts as none. */
async function readReport(
  { certificates }: ListedMachine,
  sources: ReleaseSources,
): Promise<Software | undefined> {
  const plan = certificates?.plan as Partial<PlanOf<'machine-certificates'>> | undefined;
  if (plan?.bucket === undefined) return undefined;
  const key = machineKeys(`${plan.roleId}:${plan.instanceId}`, plan.storePrefix).phase;
  const text = await sources.text({ bucket: plan.bucket, key });
  try {
    return text === undefined ? undefined : readStored(reportSchema, text, key).software;
  } catch {
    return undefined;
  }
}
