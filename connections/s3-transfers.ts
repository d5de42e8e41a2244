/** Uploads and downloads large objects, over a network that can cut or stall a connection. */
import { readFile, stat, open } from 'node:fs/promises';
import { addAbortSignal, Readable } from 'node:stream';
import {
  GetObjectCommand,
  PutObjectCommand,
  type GetObjectCommandInput,
  type GetObjectCommandOutput,
  type S3Client,
} from '@aws-sdk/client-s3';
import { resumingDownload, retryTransfer, type TransferOptions } from './transfers.ts';
import { uploadInParts, type NewObject } from './multipart-upload.ts';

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
/** A part can take any time on a slow link. The client's `socketTimeout` ends a request that has stalled. */
const NO_DEADLINE = { requestTimeout: 0 };

export interface FileUpload extends NewObject {
  readonly file: string;
  /** In hexadecimal. A file with another checksum is not stored. */
  readonly sha256?: string;
}

export async function uploadFile(s3: S3, upload: FileUpload, options: TransferOptions = {}): Promise<void> {
  const { file, sha256, ...object } = upload;
  const retry = <T>(send: () => Promise<T>): Promise<T> => retryTransfer(send, options);
  const { size } = await stat(file);
  if (size <= PART_BYTES) {
    const ChecksumSHA256 = sha256 && Buffer.from(sha256, 'hex').toString('base64');
    const input = { ...object, ChecksumSHA256, Body: await readFile(file) };
    return void (await retry(() => s3.send(new PutObjectCommand(input), NO_DEADLINE)));
  }
  await using handle = await open(file);
  await uploadInParts(s3, object, handle.createReadStream({ highWaterMark: 1 << 20 }), {
    partBytes: PART_BYTES,
    partRequest: NO_DEADLINE,
    retry,
    retryPart: retry,
    onStored: (bytes) => options.onBytes?.(bytes, size),
    verify: ({ sha256: found }) => {
      if ((sha256 ?? found) !== found)
        throw new Error(`Cannot upload "${file}": its SHA-256 is ${found}, expected ${sha256}`);
    },
  });
}
