/** Reads which release each machine of a zone runs. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import type { OperationType } from '../../domain/operations.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  assertZoneCanRun,
  findReleasesOfZone,
  type MachineVersionSources,
} from '../../connections/state/releases.ts';
import type { MachineZonewrightVersion } from '../../domain/zone/state/releases.ts';
import type { ZoneReleases } from '../../domain/zone/state/supported-machines.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';
import { ZonewrightError } from '../../domain/errors.ts';

const sourcesOf = (aws: Pick<AwsClients, 'ec2' | 's3'>): MachineVersionSources => ({
  imageTags: (ids) => describeImageTags(aws, ids),
  text: ({ bucket, key }) => readObjectText(aws, bucket, key),
});

/** Finds the releases of a zone's machines and of its image. */
export const findZoneReleases = (
  aws: Pick<AwsClients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
): Promise<ZoneReleases<MachineZonewrightVersion>> => findReleasesOfZone(manifest, sourcesOf(aws));

/** @throws {ZonewrightError} `Conflict` if a machine or the image of the zone is too old for the operation */
export function assertSupportedZone(
  context: ZonewrightContext,
  manifest: Pick<ZoneManifest, 'zone' | 'imageId' | 'made'>,
  type: OperationType,
): Promise<void> {
  return withAws(context, (aws) =>
    assertZoneCanRun(type, manifest, sourcesOf(aws)).catch((error: unknown) => {
      // The workers repeat the check, so a user who may not read images or join reports can still start the operation.
      if (error instanceof ZonewrightError && error.type === 'Conflict') throw error;
    }),
  );
}
