import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { listManifestsToFindZone } from './zone-manifests.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';

/**
 * Finds a zone's manifest by zone name or domain.
 *
 * @throws {ClientError} if the zone does not exist
 */
export async function findZone(
  zone: string,
  context: ZonewrightContext = loadContext(),
): Promise<ZoneManifest> {
  const manifests = await withAws(context, (aws) => listManifestsToFindZone(aws, context.store.bucket, zone));
  const found = manifests.find((one) => one.zone === zone || one.domain === zone);
  if (found !== undefined) return found;
  if (isBackupOnlyContext(context))
    throw new ClientError('usage', `Cannot find cluster "${zone}" in context "${context.name}"`, {
      expectation: `one that "zonewright zone list" shows. If a lifecycle rule has deleted its record, run "zonewright etcd attach ${zone}" again`,
    });
  const known = manifests.filter(({ state }) => state !== 'destroyed').map((one) => one.zone);
  throw new ClientError('usage', `Cannot find zone "${zone}" in "${context.environment.domain}"`, {
    expectation: known.length > 0 ? `one of ${known.join(', ')}` : 'a zone that exists; there is none yet',
  });
}

/** Finds a zone's manifest by name or domain. @throws {ClientError} if the zone does not exist or is not active */
export async function findActiveZone(zone: string, context: ZonewrightContext): Promise<ZoneManifest> {
  const manifest = await findZone(zone, context);
  if (manifest.state === 'active') return manifest;
  throw new ClientError('refused', `Cannot operate on zone "${manifest.domain}": it is ${manifest.state}`, {
    expectation: 'an active zone',
  });
}
