/** Reads which zonewright release each machine of a zone runs. */
import type { OperationOnMachine } from '../../../domain/zone/state/border-needs.ts';
import { manifestKey, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import {
  findZonewrightVersionsOfMachines,
  type MachineVersionSources,
  assertBordersCanRunOperation,
} from '../../../connections/state/releases.ts';
import { assertImagesNotOutdated } from '../../../domain/compat/outdated-images.ts';
import type { MachineZonewrightVersion } from '../../../domain/zone/state/releases.ts';
import { describeImageTags } from '../../../connections/ec2-readers.ts';
import type { WorkerAwsClients } from '../aws/clients.ts';
import { readManifest } from './zone-manifests.ts';
import { readObject } from './objects.ts';

/** Returns the zonewright release of each machine of a zone, or only of the machines with the given role. */
export function listMachineSoftwareVersions(
  { ec2, s3 }: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  manifest: Pick<ZoneManifest, 'made'>,
  signal: AbortSignal,
  role?: string,
): Promise<MachineZonewrightVersion[]> {
  const sources: MachineVersionSources = {
    imageTags: (ids) => describeImageTags({ ec2 }, ids, signal),
    text: async (name) => (await readObject(s3, name, signal))?.text,
  };
  return findZonewrightVersionsOfMachines(manifest, sources, role);
}

/** @throws {ZonewrightError} `Conflict` if a border of the zone is too old for the operation */
export async function requireBordersSupportOperation(
  clients: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  operation: OperationOnMachine,
  signal: AbortSignal,
): Promise<void> {
  const found = await readManifest(clients.s3, { bucket, key: manifestKey(zone) }, signal);
  if (found === undefined) return;
  const { manifest } = found;
  await assertBordersCanRunOperation(manifest, operation, () =>
    listMachineSoftwareVersions(clients, manifest, signal, 'border'),
  );
}

/** @throws {InvalidInput} if one of the images is too old for a machine launched from it to join the zone */
export async function assertImagesCanJoinZone(
  { ec2 }: Pick<WorkerAwsClients, 'ec2'>,
  zone: string,
  imageIds: readonly string[],
  signal: AbortSignal,
  encryptsSecrets = false,
  withEtcdQuota: readonly string[] = [],
): Promise<void> {
  if (imageIds.length > 0)
    assertImagesNotOutdated(
      zone,
      await describeImageTags({ ec2 }, imageIds, signal),
      encryptsSecrets,
      withEtcdQuota,
    );
}
