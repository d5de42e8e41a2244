import type { S3Client } from '@aws-sdk/client-s3';
import { FORMAT_METADATA } from '../../../domain/store/formats.ts';
import { operationIndexKey, type OperationIndexEntry } from '../../../domain/store/operation-index.ts';
import { isAlreadyExists } from '../aws/errors.ts';
import { putObject } from './objects.ts';

/** Adds an operation record to the index by end time, unless it is already there. */
export async function indexOperationRecord(
  s3: S3Client,
  bucket: string,
  entry: OperationIndexEntry,
  signal: AbortSignal,
): Promise<void> {
  const name = { bucket, key: operationIndexKey(entry) };
  try {
    await putObject(s3, name, '{}', { ifNew: true }, { signal, metadata: FORMAT_METADATA });
  } catch (error) {
    if (!isAlreadyExists(error)) throw error;
  }
}
