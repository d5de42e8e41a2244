/** Streams a snapshot from an etcd member. */
import { connect, constants, type ClientHttp2Stream } from 'node:http2';
import { ZonewrightError } from '../../domain/errors.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { etcdTlsOptions } from '../../connections/backups/etcd-check.ts';

/** A member that sends no data for this long, while the reader is waiting, is considered hung. */
const STALL_MS = 60_000;

/**
 * Streams a snapshot with backpressure, including etcd's checksum trailer.
 * Each chunk is only valid until the next one is requested.
 */
export async function* streamSnapshot(
  { access, endpoint }: { readonly access: EtcdAccess; readonly endpoint: string },
  signal: AbortSignal,
): AsyncGenerator<Buffer, void> {
  const stalled = new AbortController();
  // The timer only runs while waiting for the member, so a slow consumer does not trigger it.
  const watch = () =>
    setTimeout(() => stalled.abort(new Error(`it sent nothing for ${STALL_MS / 1000} s`)), STALL_MS);
  let timer = watch();
  try {
    for await (const piece of readSnapshot(access, endpoint, AbortSignal.any([signal, stalled.signal]))) {
      clearTimeout(timer);
      yield piece;
      timer = watch();
    }
  } catch (error) {
    signal.throwIfAborted();
    throw new ZonewrightError(
      'CloudUnavailable',
      `Cannot take a snapshot of ${endpoint}: ${(error as Error).message}`,
      { cause: error },
    );
  } finally {
    clearTimeout(timer);
  }
}

/*
 * The rest of this file implements etcd's Snapshot RPC over plain HTTP/2. Gigabytes arrive in 32 KiB messages, and a
 * gRPC client that decodes each message into new objects and buffers uses three times as much CPU.
 */

/** HTTP/2 flow-control window. Large enough not to stall a member on the same network. */
const WINDOW_BYTES = 1024 * 1024;
/** gRPC message prefix: one byte for the compression flag, four for the length. */
const PREFIX_BYTES = 5;

/**
 * Streams a snapshot from one member. The buffer is reused, so each chunk is only valid until the next is requested.
 *
 * @throws {Error} the member's error, or the signal's abort reason
 */
export async function* readSnapshot(
  access: EtcdAccess,
  endpoint: string,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void> {
  const session = connect(endpoint, {
    ...etcdTlsOptions(access, endpoint),
    settings: { initialWindowSize: WINDOW_BYTES },
  });
  session.once('connect', () => session.setLocalWindowSize(WINDOW_BYTES));
  const call = session.request({
    [constants.HTTP2_HEADER_METHOD]: 'POST',
    [constants.HTTP2_HEADER_PATH]: '/etcdserverpb.Maintenance/Snapshot',
    [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
    [constants.HTTP2_HEADER_TE]: 'trailers',
  });
  // An empty message: the request has no fields.
  call.end(Buffer.alloc(PREFIX_BYTES));
  const status = statusOf(call);
  session.once('error', (error) => call.destroy(error));
  const stop = () => call.destroy(signal.reason as Error);
  signal.addEventListener('abort', stop);
  try {
    for await (const message of messagesOf(call)) yield blobOf(message);
    const problem = await status;
    if (problem !== '') throw new Error(problem);
  } catch (error) {
    // Node reports an interrupted stream as "Premature close".
    if ((error as NodeJS.ErrnoException).code !== 'ERR_STREAM_PREMATURE_CLOSE') throw error;
    throw new Error(CUT_OFF, { cause: error });
  } finally {
    signal.removeEventListener('abort', stop);
    session.destroy();
  }
}

const CUT_OFF = 'the connection closed before the snapshot was complete';

/** Resolves to the call's error message, or to an empty string on success. */
async function statusOf(call: ClientHttp2Stream): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const inspect = (headers: Readonly<Record<string, unknown>>) => {
    const { 'grpc-status': status, 'grpc-message': message = '' } = headers;
    if (status !== undefined) resolve(status === '0' ? '' : decodeURIComponent(String(message)));
  };
  // A call that is rejected immediately has its status in the response headers, and no trailers.
  call.on('response', inspect);
  call.on('trailers', inspect);
  call.once('close', () => resolve(CUT_OFF));
  return promise;
}

/** Splits the stream into gRPC messages, reusing one buffer. */
async function* messagesOf(call: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let buffer = Buffer.allocUnsafe(64 * 1024);
  let filled = 0;
  let length = PREFIX_BYTES;
  for await (const chunk of call) {
    for (let from = 0; from < chunk.length;) {
      const taken = chunk.copy(buffer, filled, from, from + length - filled);
      from += taken;
      filled += taken;
      if (filled < length) continue;
      if (length === PREFIX_BYTES) {
        length += buffer.readUInt32BE(1);
        if (length > buffer.length) buffer = Buffer.concat([buffer], length);
      }
      if (filled < length) continue;
      yield buffer.subarray(PREFIX_BYTES, length);
      [filled, length] = [0, PREFIX_BYTES];
    }
  }
}

const BLOB_FIELD = 3;

/** Extracts the `blob` field from a protobuf-encoded `SnapshotResponse`. */
function blobOf(message: Buffer): Buffer {
  let at = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let place = 1; ; place *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * place;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const tag = readVarint();
    const value = readVarint();
    // Wire type 0 is a varint. All other fields of this message are length-delimited.
    if ((tag & 7) === 0) continue;
    if (tag >> 3 === BLOB_FIELD) return message.subarray(at, at + value);
    at += value;
  }
  return message.subarray(0, 0);
}
