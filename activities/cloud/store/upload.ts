import { createHash, webcrypto } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  UploadPartCommand,
  type CompletedPart,
  type S3Client,
  type UploadPartCommandInput,
} from '@aws-sdk/client-s3';
import type { HttpRequest } from '@smithy/types';
import { ZonewrightError } from '../../../domain/errors.ts';
import { allPages } from '../../../connections/pagination.ts';
import { fromCloudError, ignoreNotFound } from '../aws/errors.ts';
import type { S3ObjectLocation } from './objects.ts';
import { requireAwsResponseField } from '../aws/tags.ts';
import { isNotImplemented } from '../../../connections/backups/s3-fallbacks.ts';

export interface UploadOptions {
  readonly signal: AbortSignal;
  /** Called after each chunk with the total number of bytes read so far. */
  readonly onBytes?: (total: number) => void;
  /** Part size. S3 requires at least 5 MiB for all but the last part, and allows at most 10,000 parts. */
  readonly partBytes?: number;
}

export interface UploadResult {
  readonly versionId: string;
  readonly bytes: number;
  /** Hexadecimal checksum of the whole object. */
  readonly sha256: string;
  /** S3's composite checksum of a multipart object: `<base64>-<parts>`. */
  readonly partsSha256: string;
}

const PART_BYTES = 5 * 1024 * 1024;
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
  options: UploadOptions,
): Promise<UploadResult> {
  const { bucket: Bucket, key: Key } = name;
  const { signal } = options;
  const begin = new CreateMultipartUploadCommand({ Bucket, Key, ChecksumAlgorithm: 'SHA256' });
  const { UploadId, ChecksumAlgorithm } = await s3.send(begin, { abortSignal: signal });
  const upload = { Bucket, Key, UploadId: requireAwsResponseField(UploadId, 'UploadId') };
  try {
    const sent = await sendParts(s3, upload, source, options);
    // A store that does not support S3 checksums returns no checksum. The signature of each part still covers its SHA-256.
    const hasChecksums = ChecksumAlgorithm !== undefined || sent.parts.some(({ isEchoed }) => isEchoed);
    const Parts = sent.parts.map(({ PartNumber, ETag, ChecksumSHA256 }) => ({
      PartNumber,
      ETag,
      ...(hasChecksums && { ChecksumSHA256 }),
    }));
    const VersionId = await completeUpload(s3, upload, Parts, signal);
    const { bytes, sha256, partsSha256 } = sent;
    await compareStored(s3, { ...name, versionId: VersionId }, { bytes, partsSha256 }, signal);
    return { versionId: VersionId, bytes, sha256, partsSha256 };
  } catch (error) {
    // If the abort fails, the next attempt cleans up the upload.
    await s3.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined);
    throw error;
  }
}

/** Returns the version id. Some stores support conditions only on PutObject; a snapshot's key is unique anyway. */
async function completeUpload(
  s3: S3Client,
  upload: MultipartUploadRef,
  Parts: CompletedPart[],
  abortSignal: AbortSignal,
): Promise<string> {
  const complete = (IfNoneMatch?: string) =>
    s3.send(new CompleteMultipartUploadCommand({ ...upload, IfNoneMatch, MultipartUpload: { Parts } }), {
      abortSignal,
    });
  const { VersionId = 'null' } = await complete('*').catch((error: Error) =>
    isNotImplemented(error) ? complete() : Promise.reject(error),
  );
  return VersionId;
}

async function sendParts(
  s3: S3Client,
  upload: MultipartUploadRef,
  source: AsyncIterable<Uint8Array>,
  { signal, onBytes, partBytes = PART_BYTES }: UploadOptions,
) {
  const whole = createHash('sha256');
  const parts = new PartUploader(s3, upload, signal);
  let bytes = 0;
  let buffer = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  try {
    for await (const chunk of source) {
      signal.throwIfAborted();
      whole.update(chunk);
      bytes += chunk.length;
      for (let from = 0; from < chunk.length;) {
        const length = Math.min(partBytes - filled, chunk.length - from);
        buffer.set(chunk.subarray(from, from + length), filled);
        from += length;
        filled += length;
        if (filled < partBytes) continue;
        await parts.send(buffer, partBytes);
        buffer = parts.free() ?? Buffer.allocUnsafe(partBytes);
        filled = 0;
      }
      onBytes?.(bytes);
    }
    if (bytes === 0)
      throw new ZonewrightError('GateFailed', `Cannot store "${upload.Key}": the stream is empty`);
    if (filled > 0) await parts.send(buffer, filled);
  } finally {
    await parts.settled();
  }
  return { ...parts.completed(), bytes, sha256: whole.digest('hex') };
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

const MAX_PARTS = 10_000;
/** Parts uploaded in parallel. Together with the part being filled, this bounds memory use. */
const IN_FLIGHT = 3;
const MAX_ATTEMPTS = 4;

/** Identifies a multipart upload in progress. */
export interface MultipartUploadRef {
  readonly Bucket: string;
  readonly Key: string;
  readonly UploadId: string;
}

interface SentPart extends CompletedPart {
  /** Whether the store's response repeated the part's checksum. */
  readonly isEchoed: boolean;
}

/** Uploads a few parts in parallel and reuses their buffers. */
class PartUploader {
  readonly #s3: S3Client;
  readonly #upload: MultipartUploadRef;
  readonly #signal: AbortSignal;
  readonly #parts: SentPart[] = [];
  readonly #digests: Buffer[] = [];
  readonly #free: Buffer<ArrayBuffer>[] = [];
  readonly #flying = new Set<Promise<void>>();
  #launched = 0;
  #failure: Error | undefined;

  constructor(s3: S3Client, upload: MultipartUploadRef, signal: AbortSignal) {
    this.#s3 = s3;
    this.#upload = upload;
    this.#signal = signal;
  }

  /** Returns the buffer of an uploaded part for reuse, if there is one. */
  free(): Buffer<ArrayBuffer> | undefined {
    return this.#free.pop();
  }

  /** Takes ownership of the buffer and starts its upload. Returns once there is room for another part. */
  async send(buffer: Buffer<ArrayBuffer>, bytes: number): Promise<void> {
    const at = this.#launched++;
    if (at >= MAX_PARTS)
      throw new ZonewrightError(
        'GateFailed',
        `Cannot store "${this.#upload.Key}": it has more than ${MAX_PARTS} parts of ${buffer.length} bytes`,
      );
    const task: Promise<void> = this.#send(buffer, bytes, at)
      .catch((error: Error) => void (this.#failure ??= error))
      .finally(() => this.#flying.delete(task));
    this.#flying.add(task);
    if (this.#flying.size >= IN_FLIGHT) await Promise.race(this.#flying);
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #send(buffer: Buffer<ArrayBuffer>, bytes: number, at: number): Promise<void> {
    const body = buffer.subarray(0, bytes);
    // WebCrypto hashes in the thread pool. The main thread is busy hashing the whole stream.
    const digest = Buffer.from(await webcrypto.subtle.digest('SHA-256', body));
    this.#digests[at] = digest;
    this.#parts[at] = await sendPart(
      this.#s3,
      { ...this.#upload, PartNumber: at + 1, Body: body },
      digest,
      this.#signal,
    );
    this.#free.push(buffer);
  }

  /** Waits until no part is in flight. */
  settled(): Promise<unknown> {
    return Promise.allSettled(this.#flying);
  }

  /** @throws {Error} the error of the first part that failed */
  completed(): { readonly parts: readonly SentPart[]; readonly partsSha256: string } {
    if (this.#failure !== undefined) throw this.#failure;
    const digest = createHash('sha256').update(Buffer.concat(this.#digests)).digest('base64');
    return { parts: this.#parts, partsSha256: `${digest}-${this.#parts.length}` };
  }
}

/** Uploads one part, with retries from memory, so throttling or a lost connection does not restart the stream. */
async function sendPart(
  s3: S3Client,
  part: UploadPartCommandInput,
  digest: Buffer,
  signal: AbortSignal,
): Promise<SentPart> {
  const ChecksumSHA256 = digest.toString('base64');
  for (let attempt = 1; ; attempt++) {
    try {
      const command = signedWith(digest, new UploadPartCommand({ ...part, ChecksumSHA256 }));
      const { ETag, ChecksumSHA256: echoed } = await s3.send(command, { abortSignal: signal });
      return { PartNumber: part.PartNumber, ETag, ChecksumSHA256, isEchoed: echoed !== undefined };
    } catch (error) {
      const isTransient = fromCloudError('upload a part', error)?.type === 'CloudUnavailable';
      if (!isTransient || attempt === MAX_ATTEMPTS || signal.aborted) throw error;
      await sleep(250 * 2 ** attempt, undefined, { signal });
    }
  }
}

/** Passes the body's SHA-256 to the request signer, which would otherwise compute it again. */
function signedWith(digest: Buffer, command: UploadPartCommand): UploadPartCommand {
  command.middlewareStack.add(
    (next) => (args) => {
      (args.request as HttpRequest).headers['x-amz-content-sha256'] = digest.toString('hex');
      return next(args);
    },
    { name: 'signWithDigest', step: 'build' },
  );
  return command;
}
