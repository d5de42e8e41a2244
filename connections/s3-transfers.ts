/** Uploads and downloads large objects, over a network that can cut or stall a connection. */
import { createHash, hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { addAbortSignal, Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  PutObjectCommand,
  UploadPartCommand,
  type CompletedPart,
  type GetObjectCommandInput,
  type GetObjectCommandOutput,
  type PutObjectCommandInput,
  type S3Client,
} from '@aws-sdk/client-s3';
import { resumingDownload, retryTransfer, type TransferOptions } from './transfers.ts';

type S3 = Pick<S3Client, 'send'>;

/** Like GetObject, but the body continues where a connection has failed. It fails if the object has changed by then. */
export async function downloadObject(
  s3: S3,
  input: GetObjectCommandInput,
  options: TransferOptions = {},
): Promise<Omit<GetObjectCommandOutput, 'Body'> & { readonly Body: Readable }> {
  const closed = new AbortController();
  const signal = AbortSignal.any([closed.signal, options.signal ?? []].flat());
  const get = async (
    range: Pick<GetObjectCommandInput, 'Range' | 'IfMatch'>,
  ): Promise<GetObjectCommandOutput & { body: Readable; start: number }> => {
    const object = await s3.send(new GetObjectCommand({ ...input, ...range }), { abortSignal: signal });
    // An error before the first read is thrown by that read.
    const body = addAbortSignal(signal, object.Body as Readable).on('error', () => undefined);
    return { ...object, body, start: Number(/\d+/.exec(object.ContentRange ?? '0')) };
  };
  const first = await get({});
  const chunks = resumingDownload(
    {
      body: first.body,
      bytes: first.ContentLength ?? 0,
      resume: (offset) => get({ Range: `bytes=${offset}-`, IfMatch: first.ETag }),
    },
    { ...options, signal },
  );
  const Body = Readable.from(chunks, { highWaterMark: 1 });
  Body.once('close', () => Body.readableEnded || closed.abort());
  return { ...first, Body };
}

const PART_BYTES = 8 * 1024 * 1024;
const PARALLEL_PARTS = 3;
/** A part can take any time on a slow link. The client's `socketTimeout` ends a request that has stalled. */
const NO_DEADLINE = { requestTimeout: 0 };

export interface FileUpload extends Pick<
  PutObjectCommandInput,
  'Bucket' | 'Key' | 'ContentType' | 'Metadata' | 'IfNoneMatch'
> {
  readonly file: string;
  /** In hexadecimal. A file with another checksum is not stored. */
  readonly sha256?: string;
}

export async function uploadFile(s3: S3, upload: FileUpload, options: TransferOptions = {}): Promise<void> {
  const { file, sha256, IfNoneMatch, ...object } = upload;
  const retry = <T>(send: () => Promise<T>): Promise<T> => retryTransfer(send, options);
  if ((await stat(file)).size <= PART_BYTES) {
    const ChecksumSHA256 = sha256 && Buffer.from(sha256, 'hex').toString('base64');
    const input = { ...object, IfNoneMatch, ChecksumSHA256, Body: await readFile(file) };
    return void (await retry(() => s3.send(new PutObjectCommand(input), NO_DEADLINE)));
  }
  const { UploadId } = await retry(() =>
    s3.send(new CreateMultipartUploadCommand({ ...object, ChecksumAlgorithm: 'SHA256' })),
  );
  const target = { Bucket: object.Bucket, Key: object.Key, UploadId };
  try {
    const Parts = await sendParts(upload, options, async (Body, PartNumber) => {
      const part = { PartNumber, ChecksumSHA256: hash('sha256', Body, 'base64') };
      const { ETag } = await retry(() =>
        s3.send(new UploadPartCommand({ ...target, ...part, Body }), NO_DEADLINE),
      );
      return { ...part, ETag };
    });
    await retry(() =>
      s3.send(new CompleteMultipartUploadCommand({ ...target, IfNoneMatch, MultipartUpload: { Parts } })),
    );
  } catch (error) {
    // If this fails too, the bucket's lifecycle rule deletes the parts.
    await s3.send(new AbortMultipartUploadCommand(target)).catch(() => undefined);
    throw error;
  }
}

async function sendParts(
  { file, sha256 }: FileUpload,
  { onBytes }: TransferOptions,
  send: (body: Buffer, number: number) => Promise<CompletedPart>,
): Promise<CompletedPart[]> {
  const { size } = await stat(file);
  const whole = createHash('sha256');
  const chunks = (async function* (): AsyncGenerator<[index: number, body: Buffer]> {
    const stream = createReadStream(file, { highWaterMark: PART_BYTES });
    let index = 0;
    for await (const body of stream as AsyncIterable<Buffer>) {
      whole.update(body);
      yield [index++, body];
    }
  })();
  const parts: CompletedPart[] = [];
  let done = 0;
  const sendSome = async (): Promise<void> => {
    for await (const [index, body] of chunks) {
      parts[index] = await send(body, index + 1);
      onBytes?.((done += body.length), size);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_PARTS }, sendSome));
  const found = whole.digest('hex');
  if ((sha256 ?? found) !== found)
    throw new Error(`Cannot upload "${file}": its SHA-256 is ${found}, expected ${sha256}`);
  return parts;
}
