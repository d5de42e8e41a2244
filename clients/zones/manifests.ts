/** Reads the manifests of an environment's zones from the zone store. */
import type { AwsClients } from '../../connections/aws.ts';
import { listFolders, readDocument } from '../../connections/zone-store.ts';
import { skipUnreadable, type OnUnreadable } from '../../domain/store/formats.ts';
import { manifestKey, zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/manifest.ts';

/** Manifest of the zone `zone03`; undefined where there never was one. */
export const readManifest = (
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  zone: string,
): Promise<ZoneManifest | undefined> =>
  readDocument(aws, { bucket, key: manifestKey(zone) }, zoneManifestSchema, 'manifest');

/**
 * Manifests of all zones, destroyed ones included, in the order of their names.
 *
 * @param onUnreadable skips unreadable manifests and reports them. Without it they throw, which a caller needs if it
 *   concludes from the list that something is unused or free.
 */
export async function listManifests(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  onUnreadable?: OnUnreadable,
): Promise<ZoneManifest[]> {
  const zones = await listFolders(aws, bucket, 'zones/');
  const manifests = await Promise.all(
    zones.map((zone) => skipUnreadable(readManifest(aws, bucket, zone), onUnreadable)),
  );
  return manifests.filter((manifest) => manifest !== undefined);
}

/**
 * The same for a caller that looks for one zone: unreadable manifests of other zones are skipped.
 *
 * @param zone name or domain
 * @throws {InvalidInput} if the manifest of this zone is unreadable
 */
export async function listManifestsFor(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  zone: string,
): Promise<ZoneManifest[]> {
  const key = manifestKey(zone.split('.')[0] ?? zone);
  return listManifests(aws, bucket, (error) => {
    if (error.message.includes(`"${bucket}/${key}"`)) throw error;
  });
}
