import type { S3Client } from '@aws-sdk/client-s3';
import { parse } from '../../../domain/input/parse.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import {
  servicesRecordKey,
  servicesRecordSchema,
  type ServicesRecord,
} from '../../../domain/services/state/record.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import { zoneStateOf, type ZoneState } from '../../../domain/services/state/zone-state.ts';
import { servicesKey, servicesSchema, type ServicesSpec } from '../../../domain/services/spec/spec.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { readManifestOrThrow } from './zone-manifests.ts';
import { MAX_LARGE_OBJECT_BYTES, readObject } from './objects.ts';
import { withCommittedVersions } from '../../../connections/state/committed-versions.ts';
import {
  currentRevisions,
  revisionsKey,
  revisionsSchema,
  type Revisions,
} from '../../../domain/services/state/revisions.ts';

export interface ZoneServicesLocation {
  readonly bucket: string;
  readonly zone: string;
}

export interface StoredServices {
  readonly record: ServicesRecord;
  readonly etag: string;
}

/** Reads a zone's manifest and, if it exists, its services record. */
export async function readZoneServices(
  s3: S3Client,
  { bucket, zone }: ZoneServicesLocation,
  signal: AbortSignal,
) {
  const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
  const key = servicesRecordKey(zone);
  const found = await readObject(s3, { bucket, key }, signal, MAX_LARGE_OBJECT_BYTES);
  const stored: StoredServices | undefined = found && {
    record: parseStoredJsonText(servicesRecordSchema, found.text, `record "${key}"`),
    etag: found.etag,
  };
  return { manifest, stored };
}

/** Reads the zone state for planning service changes. @throws {ZonewrightError} `Conflict` unless the zone is active */
export async function readActiveZoneState(
  s3: S3Client,
  name: ZoneServicesLocation,
  signal: AbortSignal,
): Promise<ZoneState> {
  const { manifest, stored } = await readZoneServices(s3, name, signal);
  if (manifest.state !== 'active')
    throw new ZonewrightError(
      'Conflict',
      `Cannot change services of "${name.zone}": it is ${manifest.state}`,
    );
  return withCommittedVersions(zoneStateOf(manifest, stored?.record), async (service) => {
    const location = { bucket: name.bucket, key: revisionsKey(name.zone, service) };
    return currentRevisions(manifest.createdAt, (await readServiceRevisions(s3, location, signal)).stored);
  });
}

/** Reads the desired services that a client uploaded. `services` is the digest of the document. */
export async function readServicesSpecOrThrow(
  s3: S3Client,
  { bucket, services }: { readonly bucket: string; readonly services: string },
  signal: AbortSignal,
): Promise<ServicesSpec> {
  const key = servicesKey(services);
  const found = await readObject(s3, { bucket, key }, signal, MAX_LARGE_OBJECT_BYTES);
  if (found !== undefined && sha256Hex(found.text) === services)
    return parse(servicesSchema, JSON.parse(found.text), `"${key}"`);
  const reason = found === undefined ? 'the object does not exist' : 'the content does not match its digest';
  throw new ZonewrightError('InvalidInput', `Cannot read services "${bucket}/${key}": ${reason}`);
}

/** Size limit of a service's revision history: enough for thirty specs of several kilobytes each. */
const MAX_REVISIONS_BYTES = 4 * 1_048_576;

export async function readServiceRevisions(
  s3: S3Client,
  location: { readonly bucket: string; readonly key: string },
  signal: AbortSignal,
): Promise<{ readonly stored?: Revisions; readonly etag?: string }> {
  const found = await readObject(s3, location, signal, MAX_REVISIONS_BYTES);
  if (found === undefined) return {};
  return {
    stored: parseStoredJsonText(revisionsSchema, found.text, `revisions "${location.key}"`),
    etag: found.etag,
  };
}
