/** Refuses operations for which a zone's machines or images are too old. */
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { assertZoneCanRun } from '../../../connections/state/releases.ts';
import { imagesToLaunch } from '../../../domain/zone/state/releases.ts';
import { describeImageTags } from '../../../connections/ec2-readers.ts';
import type { WorkerAwsClients } from '../aws/clients.ts';
import { readManifest } from './zone-manifests.ts';
import { readObject } from './objects.ts';
import { assertImagesSupported, machinesToCheck } from '../../../domain/zone/state/supported-machines.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { createsEncryptingDirector } from '../../../domain/image/encryption-support.ts';

/** @throws {ZonewrightError} `Conflict` if a machine or the image of the zone is too old for the operation */
export async function requireSupportedZone(
  { ec2, s3 }: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  type: OperationType,
  signal: AbortSignal,
): Promise<void> {
  if (machinesToCheck(type) === 'none') return;
  const found = await readManifest(s3, { bucket, key: manifestKey(zone) }, signal);
  if (found === undefined) return;
  await assertZoneCanRun(type, found.manifest, {
    imageTags: (ids) => describeImageTags({ ec2 }, ids, signal),
    text: async ({ key }) => (await readObject(s3, { bucket, key }, signal))?.text,
  });
}

/** @throws {InvalidInput} if a machine that the plan launches could not join the zone */
export async function requireSupportedImages(
  { ec2 }: Pick<WorkerAwsClients, 'ec2'>,
  zone: string,
  plan: unknown,
  signal: AbortSignal,
): Promise<void> {
  const imageIds = imagesToLaunch(plan);
  if (imageIds.length === 0) return;
  const images = await describeImageTags({ ec2 }, imageIds, signal);
  assertImagesSupported(zone, images, createsEncryptingDirector(plan));
}
