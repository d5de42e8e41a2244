/** Reads which release each machine of a zone runs. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import type { OperationOnMachine } from '../../domain/zone/state/border-needs.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  findReleasesOfZone,
  findZonewrightVersionsOfMachines,
  type MachineVersionSources,
  assertBordersCanRunOperation,
} from '../../connections/state/releases.ts';
import { assertImagesNotOutdated } from '../../domain/compat/outdated-images.ts';
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import type { ZoneReleases } from '../../domain/zone/state/supported-machines.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';

const sourcesOf = (aws: Pick<AwsClients, 'ec2' | 's3'>): MachineVersionSources => ({
  imageTags: (ids) => describeImageTags(aws, ids),
  text: ({ bucket, key }) => readObjectText(aws, bucket, key),
});

/** Finds the zonewright release that each machine of a zone runs. `role` limits the result to that role. */
export const findMachineReleaseVersions = (
  aws: Pick<AwsClients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'made'>,
  role?: string,
): Promise<MachineZonewrightVersion[]> => findZonewrightVersionsOfMachines(manifest, sourcesOf(aws), role);

/** Finds the releases of a zone's machines and of its image, for `tooOldText`. */
export const findZoneReleases = (
  aws: Pick<AwsClients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
): Promise<ZoneReleases> => findReleasesOfZone(manifest, sourcesOf(aws));

/** @throws {ZonewrightError} `Conflict` if a border of the zone is too old for the operation */
export function assertBordersSupportOperation(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  operation: OperationOnMachine,
): Promise<void> {
  return assertBordersCanRunOperation(manifest, operation, () =>
    withAws(context, (aws) => findMachineReleaseVersions(aws, manifest, 'border')),
  );
}

/** Throws `InvalidInput` if the zone's image is too old for a new machine to join with it. */
export async function assertZoneImageUsable(
  context: ZonewrightContext,
  { zone, imageId }: ZoneManifest,
): Promise<void> {
  assertImagesNotOutdated(zone, await withAws(context, (aws) => describeImageTags(aws, [imageId])));
}
