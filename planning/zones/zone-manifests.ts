/** Reads the manifests of an environment's zones from the zone store. */
import type { AwsClients } from '../../connections/aws.ts';
import { listFolders, readDocument } from '../../connections/zone-store.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';
import { manifestKey, zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { refuseAttachedCluster } from './zones-only.ts';

/** Reads the manifest of a zone, e.g. `zone03`. Returns undefined if the zone never existed. */
export const readZoneManifest = (
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  zone: string,
): Promise<ZoneManifest | undefined> =>
  readDocument(aws, { bucket, key: manifestKey(zone) }, zoneManifestSchema, 'manifest');

/**
 * Reads the manifests of all zones, including destroyed ones, sorted by name.
 *
 * @param onUnreadable if given, unreadable manifests are reported to it and skipped instead of throwing. Omit it when
 *   using the list to conclude that something is unused or free.
 */
export async function listZoneManifests(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  onUnreadable?: OnUnreadable,
): Promise<ZoneManifest[]> {
  const zones = await listFolders(aws, bucket, 'zones/');
  const manifests = await Promise.all(
    zones.map((zone) => skipUnreadable(readZoneManifest(aws, bucket, zone), onUnreadable)),
  );
  return manifests.filter((manifest) => manifest !== undefined);
}

/**
 * Reads the manifests of all zones for a caller that needs only one. Unreadable manifests of other zones are skipped.
 *
 * @param zone name or domain
 * @throws {InvalidInput} if the manifest of this zone is unreadable
 * @throws {ClientError} if the name is an attached cluster's
 */
export async function listManifestsToFindZone(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  zone: string,
): Promise<ZoneManifest[]> {
  await refuseAttachedCluster(aws, bucket, zone);
  const key = manifestKey(zone.split('.')[0] ?? zone);
  return listZoneManifests(aws, bucket, (error) => {
    if (error.message.includes(`"${bucket}/${key}"`)) throw error;
  });
}
