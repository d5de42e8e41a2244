import type { S3Client } from '@aws-sdk/client-s3';
import {
  ENVIRONMENT_KEY,
  environmentRecordSchema,
  type EnvironmentRecord,
} from '../../../domain/environment.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { readObject } from './objects.ts';

/** Reads the record of which zones the environment's DNS records point at; `undefined` before the first promotion. */
export async function readEnvironmentDnsState(
  s3: S3Client,
  bucket: string,
  signal: AbortSignal,
): Promise<{ readonly record: EnvironmentRecord; readonly etag: string } | undefined> {
  const object = await readObject(s3, { bucket, key: ENVIRONMENT_KEY }, signal);
  if (object === undefined) return undefined;
  const record = parseStoredJsonText(environmentRecordSchema, object.text, `record "${ENVIRONMENT_KEY}"`);
  return { record, etag: object.etag };
}
