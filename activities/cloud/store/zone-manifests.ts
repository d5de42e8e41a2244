import type { S3Client } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../../domain/errors.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { MAX_LARGE_OBJECT_BYTES, readObject, type S3ObjectLocation } from './objects.ts';

export interface StoredManifest {
  readonly manifest: ZoneManifest;
  readonly etag: string;
}

export async function readManifest(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<StoredManifest | undefined> {
  const object = await readObject(s3, name, signal, MAX_LARGE_OBJECT_BYTES);
  if (!object) return undefined;
  const manifest = parseStoredJsonText(zoneManifestSchema, object.text, `manifest "${name.key}"`);
  return { manifest, etag: object.etag };
}

/** @throws {ZonewrightError} `InvalidInput` if the manifest does not exist */
export async function readManifestOrThrow(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<StoredManifest> {
  const found = await readManifest(s3, name, signal);
  if (found) return found;
  throw new ZonewrightError(
    'InvalidInput',
    `Cannot find zone: there is no manifest "${name.bucket}/${name.key}" in the zone store (S3)`,
  );
}
