import { DefaultRateLimiter } from '@smithy/core/retry';
import { asyncLocalStorage as atWork } from '@temporalio/activity';
import { ZonewrightError } from '../../../domain/errors.ts';
import type { SdkClient } from './mutation-check.ts';
import { isThrottled } from './errors.ts';

/** Maximum wait in the rate limiter. After that the activity fails, and Temporal retries it with backoff. */
export const MAX_RATE_LIMIT_WAIT_MS = 10_000;

/** Rate limiting ends after this long without throttling. The SDK's limiter alone would delay bursts forever. */
const COOL_DOWN_MS = 60_000;

/** The lowest refill rate of any AWS API that zonewright uses. The SDK's default is one request in two seconds. */
const MIN_REQUESTS_PER_SECOND = 2;

/**
 * Limits the AWS request rate of all activities in a process. There is no limit until AWS throttles a request. After
 * that, requests are sent in FIFO order at the rate that the SDK's adaptive limiter estimates.
 */
export class AwsRateLimiter {
  readonly #limiter = new DefaultRateLimiter({ minFillRate: MIN_REQUESTS_PER_SECOND });
  readonly #queue = new Set<PromiseWithResolvers<void>>();
  #limitedUntil = 0;
  #isAdmitting = false;

  /**
   * Returns when the request may be sent.
   *
   * @throws {ZonewrightError} `CloudUnavailable` if the wait times out; the signal's reason on an abort
   */
  async acquire(request: string, signal?: AbortSignal): Promise<void> {
    if (Date.now() >= this.#limitedUntil) return;
    const waiter = Promise.withResolvers<void>();
    const timeout = setTimeout(() => waiter.reject(timeoutError(request)), MAX_RATE_LIMIT_WAIT_MS);
    const abort = () => waiter.reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#queue.add(waiter);
    void this.#admit();
    try {
      await waiter.promise;
    } finally {
      this.#queue.delete(waiter);
      clearTimeout(timeout);
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Adjusts the rate after a response. */
  recordResponse(isThrottled: boolean): void {
    if (isThrottled) this.#limitedUntil = Date.now() + COOL_DOWN_MS;
    this.#limiter.updateClientSendingRate(isThrottled ? { errorType: 'THROTTLING' } : {});
  }

  /**
   * Lets the queued AWS requests proceed in order, one per rate limiter token. A token is assigned only once it is
   * available, to the request that is then first in the queue, so a request that timed out while waiting uses no token.
   */
  async #admit(): Promise<void> {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    while (this.#queue.size > 0) {
      await this.#limiter.getSendToken();
      const [first] = this.#queue;
      if (first) this.#queue.delete(first);
      first?.resolve();
    }
    this.#isAdmitting = false;
  }
}

const timeoutError = (request: string): ZonewrightError =>
  new ZonewrightError(
    'CloudUnavailable',
    `Cannot send ${request}: AWS is throttling requests; timed out after ${MAX_RATE_LIMIT_WAIT_MS / 1_000} s in the rate limiter`,
  );

/**
 * Adds rate limiting to a client. Requests wait before they are signed and before the fence is checked.
 *
 * @param bucketOf returns a request's rate limit bucket. EC2 throttles each action separately, other services as a
 * whole.
 */
export function withRateLimit<C extends SdkClient>(
  client: C,
  bucketOf: (request: string) => string = () => '',
): C {
  const limiters = new Map<string, AwsRateLimiter>();
  const limiterOf = (request: string) =>
    limiters.getOrInsertComputed(bucketOf(request), () => new AwsRateLimiter());
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const request = commandName.replace(/Command$/, '');
        const limiter = limiterOf(request);
        await limiter.acquire(request, atWork.getStore()?.cancellationSignal);
        try {
          const response = await next(args);
          limiter.recordResponse(false);
          return response;
        } catch (error) {
          limiter.recordResponse(isThrottled(error));
          throw error;
        }
      },
    { name: 'waitForTurn', step: 'finalizeRequest', priority: 'high' },
  );
  return client;
}
