/** Retries a large transfer, and continues a download where it has failed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TRANSFER_IDLE_MS } from '../domain/transfers.ts';
import type { Readable } from 'node:stream';
import { retry } from './retry.ts';

/** The pauses between attempts that make no progress. Together they outlast a change of Wi-Fi networks. */
const PAUSES_MS: readonly number[] = [250, 1_000, 2_000, 4_000, 8_000, 15_000, 30_000];

export interface TransferOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onBytes?: ((done: number, total: number) => void) | undefined;
  readonly idleMs?: number | undefined;
  readonly pausesMs?: readonly number[] | undefined;
}

const NETWORK_FAULT =
  /^(ECONN\w+|EPIPE|ETIMEDOUT|E\w+UNREACH|ENETDOWN|EADDRNOTAVAIL|ENOTFOUND|EAI_AGAIN|UND_ERR_(SOCKET|\w+_TIMEOUT)|ERR_STREAM_PREMATURE_CLOSE|TimeoutError|RequestTimeout)$/;

/** True for a fault of the network or the server, as opposed to a refusal. */
function isTransferFault(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const {
    code = '',
    $metadata,
    status = $metadata?.httpStatusCode ?? 0,
  } = error as {
    code?: string;
    status?: number;
    $metadata?: { httpStatusCode?: number };
  };
  return (
    [429, 500, 502, 503, 504].includes(status) ||
    NETWORK_FAULT.test(code) ||
    NETWORK_FAULT.test(error.name) ||
    isTransferFault(error.cause)
  );
}

export const retryTransfer = <T>(
  attempt: () => Promise<T>,
  { signal, pausesMs = PAUSES_MS }: TransferOptions = {},
): Promise<T> => retry(attempt, { pauseMs: pausesMs, isRetryable: isTransferFault, signal });

/** Only the time in which the reader waits for the server counts as idle. */
async function* failingWhenIdle(body: Readable, idleMs: number): AsyncGenerator<Uint8Array> {
  const fail = (): unknown =>
    body.destroy(
      Object.assign(new Error(`no data arrived for ${idleMs / 1_000} seconds`), { name: 'TimeoutError' }),
    );
  let timer = setTimeout(fail, idleMs);
  try {
    for await (const chunk of body as AsyncIterable<Uint8Array>) {
      clearTimeout(timer);
      yield chunk;
      timer = setTimeout(fail, idleMs);
    }
  } finally {
    clearTimeout(timer);
  }
}

export interface StartedDownload {
  readonly body: Readable;
  /** 0 if the server does not say. */
  readonly bytes: number;
  /** Requests the rest. `start` is 0 if the server ignores the range and sends everything again. */
  resume(offset: number): Promise<{ readonly body: Readable; readonly start: number }>;
}

/** Yields each byte once, however often the connection is cut or stalls. */
export async function* resumingDownload(
  download: StartedDownload,
  options: TransferOptions = {},
): AsyncGenerator<Uint8Array> {
  const { signal, onBytes, idleMs = TRANSFER_IDLE_MS, pausesMs = PAUSES_MS } = options;
  for (let done = 0, failures = 0, isFirst = true; ; isFirst = false) {
    try {
      const { body, start } = isFirst ? { ...download, start: 0 } : await download.resume(done);
      let position = start;
      for await (const chunk of failingWhenIdle(body, idleMs)) {
        const fresh = chunk.subarray(done - position);
        position += chunk.length;
        if (fresh.length === 0) continue;
        [done, failures] = [position, 0];
        onBytes?.(done, download.bytes);
        yield fresh;
      }
      return;
    } catch (error) {
      if (done > 0 && done === download.bytes) return;
      const pauseMs = pausesMs[failures++];
      if (pauseMs === undefined || !isTransferFault(error)) throw error;
      await sleep(pauseMs, undefined, { signal });
    }
  }
}
