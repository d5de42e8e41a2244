/** Finds the zonewright release that each machine runs. It contacts no machine, so it also works when they are down. */
import { z } from 'zod';
import { AGENTS } from '../../domain/agents.ts';
import { chunksOf, BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { AGENTS_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import {
  zoneStoreKeysOfMachine,
  machineSoftwareSchema,
  type MachineSoftware,
} from '../../domain/machine-config.ts';
import type { Agents } from '../../domain/machines/agent.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { activitiesServedByBorder } from '../../domain/zone/state/border-activities.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { inferVersionFromManifestEntry } from '../../domain/compat/untagged-machines.ts';
import {
  type Tags,
  type MachineZonewrightVersion,
  zonewrightVersionOfImage,
  type ListedMachine,
  listedMachines,
  oldestPossibleBorderVersions,
} from '../../domain/zone/state/releases.ts';
import type { ZoneReleases } from '../../domain/zone/state/supported-machines.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  type OperationOnMachine,
  borderRequirementsOf,
  zoneMigrationCommandLine,
  whyBorderIsTooOld,
} from '../../domain/zone/state/border-needs.ts';

export interface MachineVersionSources {
  /** Returns the tags of the given images, keyed by image id. Deregistered images are left out. */
  readonly imageTags: (ids: readonly string[]) => Promise<ReadonlyMap<string, Tags>>;
  /** The text of an object in the zone store, or `undefined` if there is none. */
  readonly text: (name: { readonly bucket: string; readonly key: string }) => Promise<string | undefined>;
}

/** The release of every machine that has an instance or a host in the manifest, or only of the machines of one role. */
export async function findZonewrightVersionsOfMachines(
  manifest: Pick<ZoneManifest, 'made'>,
  sources: MachineVersionSources,
  role?: string,
): Promise<MachineZonewrightVersion[]> {
  const machines = listedMachines(manifest).filter((machine) => role === undefined || machine.role === role);
  const ids = [...new Set(machines.flatMap(({ imageId }) => imageId ?? []))];
  const images = ids.length === 0 ? new Map<string, Tags>() : await sources.imageTags(ids);
  const releases: MachineZonewrightVersion[] = [];
  for (const batch of chunksOf(machines, BOUNDED_CONCURRENCY.concurrency)) {
    const found = batch.map((machine) =>
      releaseOf(machine, images.get(machine.imageId ?? '') ?? {}, sources),
    );
    releases.push(...(await Promise.all(found)));
  }
  return releases;
}

/** The releases of a zone's machines and of its image. */
export async function findReleasesOfZone(
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
  sources: MachineVersionSources,
): Promise<ZoneReleases> {
  const { zone, imageId } = manifest;
  const [machines, images] = await Promise.all([
    findZonewrightVersionsOfMachines(manifest, sources),
    sources.imageTags([imageId]),
  ]);
  return { zone, machines, imageId, imageRelease: zonewrightVersionOfImage(images.get(imageId) ?? {}) };
}

async function releaseOf(
  listed: ListedMachine,
  tags: Tags,
  sources: MachineVersionSources,
): Promise<MachineZonewrightVersion> {
  const { machine, role, imageId } = listed;
  const tagged = zonewrightVersionOfImage(tags);
  // Read the machine's own report only if the image tags are not enough: one request per machine is slow in a large
  // zone.
  const wantsReport = tagged === undefined || (role === 'border' && RELEASE_TAG in tags);
  const report = wantsReport ? await readReport(listed, sources) : undefined;
  const release = report?.release ?? tagged ?? inferVersionFromManifestEntry(listed.instance);
  return {
    machine,
    role,
    imageId,
    release,
    source: report ? 'report' : tagged ? 'image' : 'manifest',
    agents: report?.agents ?? tags[AGENTS_TAG]?.split(' ').filter((name) => runsOn(role, name)) ?? null,
    activities: role === 'border' ? (report?.activities ?? activitiesServedByBorder(release)) : null,
  };
}

/**
 * Whether an agent runs on machines of a role. An agent that this release does not know is assumed to run on all roles.
 */
function runsOn(role: string, agent: string): boolean {
  const on: readonly string[] | 'every boot' = (AGENTS as Agents)[agent]?.on ?? 'every boot';
  return on === 'every boot' || on.includes(role);
}

const reportSchema = z.object({ software: machineSoftwareSchema });

/** Reads a machine's report of its installed software from the zone store. A malformed report is treated as missing. */
async function readReport(
  { certificates }: ListedMachine,
  sources: MachineVersionSources,
): Promise<MachineSoftware | undefined> {
  const plan = certificates?.plan as Partial<PlanOf<'machine-certificates'>> | undefined;
  if (plan?.bucket === undefined) return undefined;
  const key = zoneStoreKeysOfMachine(`${plan.roleId}:${plan.instanceId}`, plan.storePrefix).phase;
  const text = await sources.text({ bucket: plan.bucket, key });
  try {
    return text === undefined ? undefined : parseStoredJsonText(reportSchema, text, key).software;
  } catch {
    return undefined;
  }
}

/**
 * Throws if any border of the zone is too old for the operation. All borders poll the same task queue, so all must
 * qualify.
 *
 * @param readBorders looks up the borders' releases in AWS. It is called only if the manifest is inconclusive.
 * @throws {ZonewrightError} `Conflict`, naming the command that upgrades the borders
 */
export async function assertBordersCanRunOperation(
  manifest: Pick<ZoneManifest, 'zone' | 'made'>,
  operation: OperationOnMachine,
  readBorders: () => Promise<readonly MachineZonewrightVersion[]>,
): Promise<void> {
  const { zone } = manifest;
  const needs = borderRequirementsOf(operation);
  if (
    oldestPossibleBorderVersions(manifest).every((border) => whyBorderIsTooOld(border, needs) === undefined)
  )
    return;
  for (const border of await readBorders()) {
    const problem = whyBorderIsTooOld(border, needs);
    if (problem === undefined) continue;
    const { machine, release } = border;
    throw new ZonewrightError(
      'Conflict',
      `Cannot run ${operation.type} on zone "${zone}": ${machine} runs zonewright ${release}, which ${problem}. Run "${zoneMigrationCommandLine(zone)}" first`,
      { details: { zone, machine, release } },
    );
  }
}
