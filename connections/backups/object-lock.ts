/** Deletes from a bucket that may have S3 Object Lock, which protects each new version for a time. */
import {
  DeleteObjectCommand,
  HeadObjectCommand,
  S3ServiceException,
  type S3Client,
} from '@aws-sdk/client-s3';

export interface ObjectVersion {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId: string | undefined;
}

export const namesObjectLock = ({ message }: Error): boolean => /object lock|WORM/i.test(message);

/** Returns false if Object Lock protects the version. */
export async function deleteUnlessLocked(
  s3: S3Client,
  version: ObjectVersion,
  abortSignal?: AbortSignal,
): Promise<boolean> {
  const options = abortSignal && { abortSignal };
  try {
    await s3.send(new DeleteObjectCommand(version), options);
    return true;
  } catch (error) {
    if (!(error instanceof S3ServiceException) || version.VersionId === undefined) throw error;
    if (namesObjectLock(error)) return false;
    if (error.name !== 'AccessDenied') throw error;
    // Some stores report a locked version as a plain AccessDenied, so check the version's lock.
    const head = await s3.send(new HeadObjectCommand(version), options).catch(() => undefined);
    const isRetained = Number(head?.ObjectLockRetainUntilDate) > Date.now();
    if (isRetained || head?.ObjectLockLegalHoldStatus === 'ON') return false;
    throw error;
  }
}
