/** Finds the zonewright release that each machine runs. It contacts no machine, so it also works when they are down. */
import { z } from 'zod';
import { AGENTS } from '../../domain/agents.ts';
import { chunksOf, BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { AGENTS_TAG } from '../../domain/image/tags.ts';
import {
  zoneStoreKeysOfMachine,
  machineSoftwareSchema,
  type MachineSoftware,
} from '../../domain/machine-config.ts';
import type { Agents } from '../../domain/machines/agent.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  type Tags,
  type MachineZonewrightVersion,
  zonewrightVersionOfImage,
  type ListedMachine,
  listedMachines,
} from '../../domain/zone/state/releases.ts';
import type { OperationType } from '../../domain/operations.ts';
import {
  assertReleasesAllow,
  machinesToCheck,
  type ZoneReleases,
} from '../../domain/zone/state/supported-machines.ts';

export interface MachineVersionSources {
  /** Returns the tags of the given images, keyed by image id. Deregistered images are left out. */
  readonly imageTags: (ids: readonly string[]) => Promise<ReadonlyMap<string, Tags>>;
  /** The text of an object in the zone store, or `undefined` if there is none. */
  readonly text: (name: { readonly bucket: string; readonly key: string }) => Promise<string | undefined>;
}

/** The releases of a zone's image and of its machines, or only of the machines of one role. */
export async function findReleasesOfZone(
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
  sources: MachineVersionSources,
  role?: string,
): Promise<ZoneReleases<MachineZonewrightVersion>> {
  const { zone, imageId } = manifest;
  const listed = listedMachines(manifest).filter((machine) => role === undefined || machine.role === role);
  const images = await sources.imageTags([
    ...new Set([imageId, ...listed.flatMap((one) => one.imageId ?? [])]),
  ]);
  const machines: MachineZonewrightVersion[] = [];
  for (const batch of chunksOf(listed, BOUNDED_CONCURRENCY.concurrency)) {
    const found = batch.map((one) => releaseOf(one, images.get(one.imageId ?? '') ?? {}, sources));
    machines.push(...(await Promise.all(found)));
  }
  return { zone, machines, imageId, imageRelease: zonewrightVersionOfImage(images.get(imageId) ?? {}) };
}

async function releaseOf(
  listed: ListedMachine,
  tags: Tags,
  sources: MachineVersionSources,
): Promise<MachineZonewrightVersion> {
  const { machine, role, imageId, instance } = listed;
  const named = { machine, role, imageId };
  const tagged = zonewrightVersionOfImage(tags);
  // The tags come first, because one request for each machine is slow in a large zone.
  if (tagged !== undefined) {
    const agents = tags[AGENTS_TAG]?.split(' ').filter((name) => runsOn(role, name)) ?? null;
    return { ...named, release: tagged, source: 'image', agents };
  }
  const report = await readReport(listed, sources);
  // A machine reports before it starts any agent, and no image is newer than the version that launches it.
  if (report === undefined)
    return { ...named, release: instance.owner.version ?? null, source: 'manifest', agents: null };
  const software = softwareIn(report);
  return { ...named, release: software?.release ?? null, source: 'report', agents: software?.agents ?? null };
}

/**
 * Whether an agent runs on machines of a role. An agent that this release does not know is assumed to run on all roles.
 */
function runsOn(role: string, agent: string): boolean {
  const on: readonly string[] | 'every boot' = (AGENTS as Agents)[agent]?.on ?? 'every boot';
  return on === 'every boot' || on.includes(role);
}

const reportSchema = z.object({ software: machineSoftwareSchema });

/** Reads a machine's join report from the zone store. Returns `undefined` if the machine has not begun to join. */
async function readReport(
  { certificates }: ListedMachine,
  sources: MachineVersionSources,
): Promise<string | undefined> {
  const plan = certificates?.plan as Partial<PlanOf<'machine-certificates'>> | undefined;
  if (plan?.bucket === undefined) return undefined;
  const key = zoneStoreKeysOfMachine(`${plan.roleId}:${plan.instanceId}`, plan.storePrefix).phase;
  return sources.text({ bucket: plan.bucket, key });
}

/** Returns `undefined` if the report is malformed, or names no release. */
function softwareIn(report: string): MachineSoftware | undefined {
  try {
    return parseStoredJsonText(reportSchema, report, 'the join report').software;
  } catch {
    return undefined;
  }
}

/**
 * The one check of releases before an operation on a zone. Clients make it while they plan, and the workers repeat it
 * for every caller.
 *
 * @throws {ZonewrightError} `Conflict` if a machine or the zone's image is too old for the operation
 */
export async function assertZoneCanRun(
  type: OperationType,
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
  sources: MachineVersionSources,
): Promise<void> {
  const checked = machinesToCheck(type);
  if (checked === 'none') return;
  const role = checked === 'borders' ? 'border' : undefined;
  assertReleasesAllow(type, await findReleasesOfZone(manifest, sources, role));
}
