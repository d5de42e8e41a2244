import type { S3Client } from '@aws-sdk/client-s3';
import {
  MAX_RECOVERY_SET_BYTES,
  recoverySetKey,
  recoverySetSchema,
  type RecoverySet,
} from '../../../domain/backups/recovery-set.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { readObject } from './objects.ts';

export interface BackupFolderLocation {
  readonly bucket: string;
  /** The backup's folder, ending with a slash. */
  readonly folder: string;
}

/**
 * Reads a backup's recovery set. Returns `undefined` if it has none, like the backups of 0.1.0 and 0.2.0.
 *
 * @throws {InvalidInput} if the set is malformed or has a newer format
 */
export async function readRecoverySet(
  s3: S3Client,
  { bucket, folder }: BackupFolderLocation,
  signal: AbortSignal,
): Promise<RecoverySet | undefined> {
  const key = recoverySetKey(folder);
  const object = await readObject(s3, { bucket, key }, signal, MAX_RECOVERY_SET_BYTES);
  return object && parseStoredJsonText(recoverySetSchema, object.text, `recovery set "${bucket}/${key}"`);
}
