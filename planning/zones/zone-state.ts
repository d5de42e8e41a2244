/** Reads a zone's state, such as its recorded services, from the zone store. Service plans are based on it. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readDocument } from '../../connections/zone-store.ts';
import type { OperationType } from '../../domain/operations.ts';
import { zoneStateOf, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { servicesRecordKey, servicesRecordSchema } from '../../domain/services/state/record.ts';
import { withCommittedVersions } from '../../connections/state/committed-versions.ts';
import {
  currentRevisions,
  revisionsKey,
  revisionsSchema,
  type Revision,
} from '../../domain/services/state/revisions.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';
import { nearestWord } from '../../domain/text/spelling.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { listZoneManifests, listManifestsToFindZone } from './zone-manifests.ts';
import { assertSupportedZone } from './releases.ts';

/**
 * Reads the state of one active zone, including its recorded services.
 *
 * @param zone name or domain. Default: the only active zone.
 * @param operation the operation being planned, which the zone's machines must support
 * @throws {ClientError} if the zone does not exist or is not active
 */
export async function readZoneState(
  context: ZonewrightContext,
  zone: string | undefined,
  operation?: OperationType,
): Promise<ZoneState> {
  return withAws(context, async (aws) => {
    const { bucket } = context.store;
    const manifests = await (zone === undefined
      ? listZoneManifests(aws, bucket)
      : listManifestsToFindZone(aws, bucket, zone));
    const manifest = pick(manifests, zone);
    if (operation !== undefined) await assertSupportedZone(context, manifest, operation);
    return readZoneStateForManifest(aws, bucket, manifest);
  });
}

/** Reads the state of all active zones. If `onUnreadable` is given, unreadable ones are reported to it and skipped. */
export const readZoneStates = (
  context: ZonewrightContext,
  onUnreadable?: OnUnreadable,
): Promise<ZoneState[]> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const manifests = (await listZoneManifests(aws, bucket, onUnreadable)).filter(
      ({ state }) => state === 'active',
    );
    const states = await Promise.all(
      manifests.map((manifest) =>
        skipUnreadable(readZoneStateForManifest(aws, bucket, manifest), onUnreadable),
      ),
    );
    return states.filter((zoneState) => zoneState !== undefined);
  });

/** Reads the state of a zone whose manifest is already loaded. */
export async function readZoneStateForManifest(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  manifest: ZoneManifest,
): Promise<ZoneState> {
  const key = servicesRecordKey(manifest.zone);
  const state = zoneStateOf(
    manifest,
    await readDocument(aws, { bucket, key }, servicesRecordSchema, 'record'),
  );
  return withCommittedVersions(state, (service) => readStoredRevisions(aws, bucket, state, service));
}

/** Reads a service's revisions, oldest first. */
export async function readStoredRevisions(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  { zone, zoneCreatedAt }: ZoneState,
  service: string,
): Promise<readonly Revision[]> {
  const object = { bucket, key: revisionsKey(zone, service) };
  return currentRevisions(zoneCreatedAt, await readDocument(aws, object, revisionsSchema, 'revisions'));
}

function pick(manifests: readonly ZoneManifest[], zone: string | undefined): ZoneManifest {
  const active = manifests.filter(({ state }) => state === 'active');
  const names = active.map((one) => one.zone);
  const known = names.length > 0 ? `one of ${names.join(', ')}` : 'an active zone; there is none';
  if (zone === undefined) {
    const [only, ...others] = active;
    if (only && others.length === 0) return only;
    throw new ClientError('usage', 'Cannot tell which zone is meant', {
      expectation: `--zone with ${known}`,
    });
  }
  const found = manifests.find((one) => one.zone === zone || one.domain === zone);
  if (found?.state === 'active') return found;
  if (found) throw new ClientError('refused', `Cannot use services of zone "${zone}": it is ${found.state}`);
  throw new ClientError('usage', `Cannot find zone "${zone}"`, { expectation: known });
}

/** Looks up a service by name. @throws {ClientError} if it is not in `known` */
export function requireService<T>(known: Readonly<Record<string, T>>, service: string, where: string): T {
  const found = Object.hasOwn(known, service) ? known[service] : undefined;
  if (found !== undefined) return found;
  const names = Object.keys(known);
  const nearest = nearestWord(service, names);
  throw new ClientError('usage', `Cannot find service "${service}" in ${where}`, {
    expectation:
      nearest !== undefined
        ? `did you mean "${nearest}"?`
        : names.length > 0
          ? `one of ${names.join(', ')}`
          : 'the name of an existing service, but there are no services',
  });
}
