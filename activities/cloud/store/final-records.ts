import { HeadObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { finalRecordKey } from '../../../domain/store/operation-text.ts';
import { undefinedIfNotFound } from '../aws/errors.ts';

/** Returns when the operation wrote its final record, if it has. */
export async function timeOfFinalRecord(
  s3: S3Client,
  bucket: string,
  operation: string,
  abortSignal: AbortSignal,
): Promise<Date | undefined> {
  const record = new HeadObjectCommand({ Bucket: bucket, Key: finalRecordKey(operation) });
  return (await undefinedIfNotFound(s3.send(record, { abortSignal })))?.LastModified;
}
