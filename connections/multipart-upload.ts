/** S3's multipart uploads, with a SHA-256 checksum for each part. */
import { createHash, hash, webcrypto } from 'node:crypto';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  UploadPartCommand,
  type CompletedPart,
  type PutObjectCommandInput,
  type S3Client,
  type UploadPartCommandInput,
} from '@aws-sdk/client-s3';
import type { HttpRequest } from '@smithy/types';
import { ZonewrightError } from '../domain/errors.ts';
import { isNotImplemented } from './backups/s3-fallbacks.ts';

type S3 = Pick<S3Client, 'send'>;
type Retry = <T>(send: () => Promise<T>) => Promise<T>;

/** S3's minimum. A backup's `partsSha256` describes every copy that was uploaded with this size. */
const DEFAULT_PART_BYTES = 5 * 1024 * 1024;
const MAX_PARTS = 10_000;
/** The parts that are being read or sent at one time. This bounds the use of memory. */
const PARALLEL_PARTS = 4;

const withoutRetry: Retry = (send) => send();

export type NewObject = Pick<
  PutObjectCommandInput,
  'Bucket' | 'Key' | 'ContentType' | 'Metadata' | 'IfNoneMatch'
>;

export interface MultipartOptions {
  readonly signal?: AbortSignal | undefined;
  /** Repeats the requests that begin and complete the upload. */
  readonly retry?: Retry;
}

export interface StartedUpload {
  /** Identifies the upload in the request for a part. */
  readonly target: Pick<UploadPartCommandInput, 'Bucket' | 'Key' | 'UploadId'>;
  /** Whether the store has confirmed that it uses S3's checksums. */
  readonly hasChecksums: boolean;
}

/**
 * Begins an upload, and completes it with the parts that `addParts` returns, or else aborts it.
 *
 * @returns the object's version id
 */
export async function withMultipartUpload(
  s3: S3,
  { IfNoneMatch, ...object }: NewObject,
  addParts: (upload: StartedUpload) => Promise<CompletedPart[]>,
  { signal, retry = withoutRetry }: MultipartOptions,
): Promise<string> {
  const request = signal ? { abortSignal: signal } : {};
  const { UploadId, ChecksumAlgorithm } = await retry(() =>
    s3.send(new CreateMultipartUploadCommand({ ...object, ChecksumAlgorithm: 'SHA256' }), request),
  );
  const target = { Bucket: object.Bucket, Key: object.Key, UploadId };
  try {
    const Parts = await addParts({ target, hasChecksums: ChecksumAlgorithm !== undefined });
    const complete = (condition?: string) => {
      const input = { ...target, IfNoneMatch: condition, MultipartUpload: { Parts } };
      return retry(() => s3.send(new CompleteMultipartUploadCommand(input), request));
    };
    // Some stores support conditions only on PutObject. The keys of large objects are unique anyway.
    const { VersionId = 'null' } = await complete(IfNoneMatch).catch((error: Error) =>
      isNotImplemented(error) ? complete() : Promise.reject(error),
    );
    return VersionId;
  } catch (error) {
    // If this fails too, the next attempt or the bucket's lifecycle rule deletes the parts.
    await s3.send(new AbortMultipartUploadCommand(target)).catch(() => undefined);
    throw error;
  }
}

/** Handles a few parts in parallel, and keeps their order. After a failure it starts no more, and waits for those in flight. */
export async function mapParts<Part, Result>(
  parts: AsyncGenerator<[index: number, part: Part]> | IterableIterator<[index: number, part: Part]>,
  handle: (part: Part, PartNumber: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    for await (const [index, part] of parts) {
      if (failures.length > 0) return;
      results[index] = await handle(part, index + 1);
    }
  };
  const workers = Array.from({ length: PARALLEL_PARTS }, () =>
    work().catch((error: unknown) => failures.push(error)),
  );
  await Promise.all(workers);
  if (failures.length > 0) throw failures[0];
  return results;
}

export interface UploadedContent {
  readonly bytes: number;
  /** Hexadecimal checksum of the whole object. */
  readonly sha256: string;
  /** S3's composite checksum of a multipart object: `<base64>-<parts>`. */
  readonly partsSha256: string;
}

export interface UploadResult extends UploadedContent {
  readonly versionId: string;
}

export interface StreamOptions extends MultipartOptions {
  readonly partBytes?: number;
  /** Repeats a part from memory, so that throttling or a lost connection does not restart the stream. */
  readonly retryPart?: Retry;
  /** Overrides the client's deadline for the request of a part. */
  readonly partRequest?: { readonly requestTimeout: number };
  /** Called after each part, with the number of bytes that the store has accepted so far. */
  readonly onStored?: (bytes: number) => void;
  /** Runs after the last part. If it throws, the object is not created. */
  readonly verify: (content: UploadedContent) => void;
}

/** Uploads a stream in constant memory, with backpressure on the source. The source may reuse its buffers. */
export async function uploadInParts(
  s3: S3,
  object: NewObject,
  source: AsyncIterable<Uint8Array>,
  options: StreamOptions,
): Promise<UploadResult> {
  const whole = createHash('sha256');
  const spare: Buffer<ArrayBuffer>[] = [];
  let bytes = 0;
  let content!: UploadedContent;
  const addParts = async ({ target, hasChecksums }: StartedUpload): Promise<CompletedPart[]> => {
    const bodies = splitIntoParts(source, spare, options, (chunk) => whole.update(chunk));
    const sent = await mapParts(bodies, async (Body, PartNumber) => {
      const part = await sendPart(s3, { ...target, PartNumber, Body }, options);
      spare.push(Body);
      bytes += Body.length;
      options.onStored?.(bytes);
      return part;
    });
    const composite = hash('sha256', Buffer.concat(sent.map(({ digest }) => digest)), 'base64');
    content = { bytes, sha256: whole.digest('hex'), partsSha256: `${composite}-${sent.length}` };
    options.verify(content);
    // A store without S3's checksums returns none. The signature of each part still covers its SHA-256.
    const listsChecksums = hasChecksums || sent.some(({ isEchoed }) => isEchoed);
    return sent.map(({ ETag, digest }, index) => ({
      PartNumber: index + 1,
      ETag,
      ...(listsChecksums && { ChecksumSHA256: digest.toString('base64') }),
    }));
  };
  const versionId = await withMultipartUpload(s3, object, addParts, options);
  return { versionId, ...content };
}

/** @param spare the buffers of parts that have been sent, which are filled again */
async function* splitIntoParts(
  source: AsyncIterable<Uint8Array>,
  spare: Buffer<ArrayBuffer>[],
  { signal, partBytes = DEFAULT_PART_BYTES }: StreamOptions,
  onChunk: (chunk: Uint8Array) => unknown,
): AsyncGenerator<[index: number, body: Buffer<ArrayBuffer>]> {
  let buffer = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  let index = 0;
  for await (const chunk of source) {
    signal?.throwIfAborted();
    onChunk(chunk);
    for (let from = 0; from < chunk.length;) {
      const length = Math.min(partBytes - filled, chunk.length - from);
      buffer.set(chunk.subarray(from, from + length), filled);
      from += length;
      filled += length;
      if (filled < partBytes) continue;
      yield [index++, buffer];
      buffer = spare.pop() ?? Buffer.allocUnsafe(partBytes);
      filled = 0;
    }
  }
  if (filled > 0) yield [index, buffer.subarray(0, filled)];
}

interface SentPart {
  readonly ETag: string | undefined;
  readonly digest: Buffer;
  /** Whether the store's response repeated the part's checksum. */
  readonly isEchoed: boolean;
}

async function sendPart(
  s3: S3,
  part: StartedUpload['target'] & { readonly PartNumber: number; readonly Body: Buffer<ArrayBuffer> },
  { signal, retryPart = withoutRetry, partRequest, partBytes = DEFAULT_PART_BYTES }: StreamOptions,
): Promise<SentPart> {
  if (part.PartNumber > MAX_PARTS)
    throw new ZonewrightError(
      'GateFailed',
      `Cannot store "${part.Key}": it has more than ${MAX_PARTS} parts of ${partBytes} bytes`,
    );
  // WebCrypto hashes in the thread pool. The main thread is busy hashing the whole stream.
  const digest = Buffer.from(await webcrypto.subtle.digest('SHA-256', part.Body));
  const input = { ...part, ChecksumSHA256: digest.toString('base64') };
  const request = { ...partRequest, ...(signal && { abortSignal: signal }) };
  const { ETag, ChecksumSHA256 } = await retryPart(() =>
    s3.send(signedWith(digest, new UploadPartCommand(input)), request),
  );
  return { ETag, digest, isEchoed: ChecksumSHA256 !== undefined };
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
