import {
  AbortMultipartUploadCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../../domain/errors.ts';
import { allPages } from '../../../connections/pagination.ts';
import { fromCloudError, ignoreNotFound } from '../aws/errors.ts';
import type { S3ObjectLocation } from './objects.ts';
import { uploadInParts, type UploadResult } from '../../../connections/multipart-upload.ts';
import { retry } from '../../../connections/retry.ts';

export interface UploadOptions {
  readonly signal: AbortSignal;
  /** Called after each part, with the number of bytes that the store has accepted so far. */
  readonly onBytes?: (total: number) => void;
}

const PART_RETRY_PAUSES_MS = [500, 1_000, 2_000];

/**
 * Uploads a stream as a new object, in parts and in constant memory, with backpressure on the source. Then verifies the
 * size and checksum that S3 reports.
 *
 * @throws {ZonewrightError} `GateFailed` if the stored object differs or the stream was empty
 */
export async function uploadStream(
  s3: S3Client,
  name: S3ObjectLocation,
  source: AsyncIterable<Uint8Array>,
  { signal, onBytes }: UploadOptions,
): Promise<UploadResult> {
  const isRetryable = (error: unknown): boolean =>
    fromCloudError('upload a part', error)?.type === 'CloudUnavailable';
  const uploaded = await uploadInParts(s3, { Bucket: name.bucket, Key: name.key, IfNoneMatch: '*' }, source, {
    signal,
    onStored: (bytes) => onBytes?.(bytes),
    retryPart: (send) => retry(send, { pauseMs: PART_RETRY_PAUSES_MS, isRetryable, signal }),
    verify: ({ bytes }) => {
      if (bytes === 0)
        throw new ZonewrightError('GateFailed', `Cannot store "${name.key}": the stream is empty`);
    },
  });
  await compareStored(s3, { ...name, versionId: uploaded.versionId }, uploaded, signal);
  return uploaded;
}

async function compareStored(
  s3: S3Client,
  { bucket: Bucket, key: Key, versionId }: S3ObjectLocation & { readonly versionId: string },
  sent: Pick<UploadResult, 'bytes' | 'partsSha256'>,
  signal: AbortSignal,
): Promise<void> {
  const command = new HeadObjectCommand({
    Bucket,
    Key,
    ChecksumMode: 'ENABLED',
    ...(versionId === 'null' ? {} : { VersionId: versionId }),
  });
  const { ContentLength, ChecksumSHA256 = '' } = await s3.send(command, { abortSignal: signal });
  // Some S3 implementations omit the number of parts, or the whole checksum.
  const [stored] = ChecksumSHA256.split('-');
  const [expected] = sent.partsSha256.split('-');
  if (ContentLength === sent.bytes && (stored === expected || stored === '')) return;
  throw new ZonewrightError(
    'GateFailed',
    `Version ${versionId} of "${Bucket}/${Key}" differs from the upload: S3 has ${ContentLength} bytes with checksum ${ChecksumSHA256 || '(none)'}, expected ${sent.bytes} bytes with checksum ${sent.partsSha256}`,
  );
}

/** Aborts all incomplete multipart uploads with a prefix, and returns their number. */
export async function abortUploads(
  s3: S3Client,
  Bucket: string,
  Prefix: string,
  signal: AbortSignal,
): Promise<number> {
  const uploads = await allPages<{ Key: string; UploadId: string }>(async (marker) => {
    const [KeyMarker, UploadIdMarker] = marker?.split('\n') ?? [];
    const command = new ListMultipartUploadsCommand({
      Bucket,
      Prefix,
      ...(KeyMarker ? { KeyMarker } : {}),
      ...(UploadIdMarker ? { UploadIdMarker } : {}),
    });
    const page = await s3.send(command, { abortSignal: signal });
    return {
      items: (page.Uploads ?? []).map(({ Key = '', UploadId = '' }) => ({ Key, UploadId })),
      next: page.IsTruncated ? `${page.NextKeyMarker}\n${page.NextUploadIdMarker ?? ''}` : undefined,
    };
  });
  for (const upload of uploads) {
    await ignoreNotFound(
      s3.send(new AbortMultipartUploadCommand({ Bucket, ...upload }), { abortSignal: signal }),
    );
  }
  return uploads.length;
}
