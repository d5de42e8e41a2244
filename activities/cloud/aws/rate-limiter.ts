import { DefaultRateLimiter } from '@smithy/core/retry';
import { asyncLocalStorage as atWork } from '@temporalio/activity';
import { ZonewrightError } from '../../../domain/errors.ts';
import type { Client } from './read-requests.ts';
import { isThrottled } from './errors.ts';

/** So long a request waits for its turn. Then its activity fails, and is tried again later and later. */
export const LONGEST_WAIT_MS = 10_000;

/** Once AWS has refused nothing for so long, nobody waits. The SDK's limiter alone holds back bursts for ever after. */
const CALM_MS = 60_000;

/** No API that we use is refilled more slowly by AWS; the SDK would begin at one request in two seconds. */
const FEWEST_A_SECOND = 2;

/**
 * How fast AWS is asked for something, by all activities of a process together. As fast as they like, until AWS refuses
 * a request because there are too many; from then on one after the other, at the rate that the SDK's limiter finds out.
 */
export class Pace {
  readonly #limiter = new DefaultRateLimiter({ minFillRate: FEWEST_A_SECOND });
  readonly #line = new Set<PromiseWithResolvers<void>>();
  #heldUntil = 0;
  #admits = false;

  /**
   * Returns when the request may be sent.
   *
   * @throws {ZonewrightError} `CloudUnavailable` when its turn does not come in time; the signal's reason on an abort
   */
  async turn(request: string, signal?: AbortSignal): Promise<void> {
    if (Date.now() >= this.#heldUntil) return;
    const place = Promise.withResolvers<void>();
    const giveUp = setTimeout(() => place.reject(tooMany(request)), LONGEST_WAIT_MS);
    const abort = () => place.reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#line.add(place);
    void this.#admit();
    try {
      await place.promise;
    } finally {
      this.#line.delete(place);
      clearTimeout(giveUp);
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Learns from an answer of AWS. */
  answered(isThrottled: boolean): void {
    if (isThrottled) this.#heldUntil = Date.now() + CALM_MS;
    this.#limiter.updateClientSendingRate(isThrottled ? { errorType: 'THROTTLING' } : {});
  }

  /** Only the first in line waits for the limiter: who gives up takes no turn from the others. */
  async #admit(): Promise<void> {
    if (this.#admits) return;
    this.#admits = true;
    while (this.#line.size > 0) {
      await this.#limiter.getSendToken();
      const [first] = this.#line;
      if (first) this.#line.delete(first);
      first?.resolve();
    }
    this.#admits = false;
  }
}

const tooMany = (request: string): ZonewrightError =>
  new ZonewrightError(
    'CloudUnavailable',
    `Cannot send ${request}: AWS takes fewer than are asked for, and its turn did not come within ${LONGEST_WAIT_MS / 1_000} s`,
  );

/**
 * Lets a client's requests wait for their turn, before they are signed and before the lease is asked for.
 *
 * @param budget what AWS counts a request under: EC2 each API for itself, other services all of theirs together
 */
export function paced<C extends Client>(client: C, budget: (request: string) => string = () => ''): C {
  const paces = new Map<string, Pace>();
  const paceOf = (request: string) => {
    const pace = paces.get(budget(request)) ?? new Pace();
    paces.set(budget(request), pace);
    return pace;
  };
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const request = commandName.replace(/Command$/, '');
        const pace = paceOf(request);
        await pace.turn(request, atWork.getStore()?.cancellationSignal);
        try {
          const answer = await next(args);
          pace.answered(false);
          return answer;
        } catch (error) {
          pace.answered(isThrottled(error));
          throw error;
        }
      },
    { name: 'waitForTurn', step: 'finalizeRequest', priority: 'high' },
  );
  return client;
}
