import type { S3Client } from '@aws-sdk/client-s3';
import {
  attachedClusterKey,
  attachedClusterSchema,
  isAttachedClusterName,
  type AttachedCluster,
} from '../../../domain/attached-cluster.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { readObject } from './objects.ts';

/** Returns `undefined` unless a cluster with this name is attached now. A zone's name costs no request. */
export async function readAttachedCluster(
  s3: S3Client,
  bucket: string,
  name: string,
  signal: AbortSignal,
): Promise<AttachedCluster | undefined> {
  if (!isAttachedClusterName(name)) return undefined;
  const key = attachedClusterKey(name);
  const object = await readObject(s3, { bucket, key }, signal);
  const record =
    object && parseStoredJsonText(attachedClusterSchema, object.text, `attached cluster "${key}"`);
  return record?.state === 'attached' ? record : undefined;
}
