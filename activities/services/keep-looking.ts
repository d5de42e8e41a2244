import { Context } from '@temporalio/activity';
import { setTimeout as sleep } from 'node:timers/promises';
import { NotYet } from '../../domain/errors.ts';
import type { Effect } from '../frame/effect-types.ts';
import type { ServicesAccess } from './access.ts';
import { listening } from './changes.ts';
import { temporalNow } from '../frame/clock.ts';

/** After this long an attempt fails with what it waits for, which people read there, and the next one goes on. */
const ATTEMPT_MS = 5_000;
/** Between two looks, however much changes; as long as a look takes where that is more, so that servers do other work, too. */
const PAUSE_MS = 20;
/** So near to the deadline of a wait no other attempt begins: it would end without saying what was missing. */
const LAST_MS = 900;

/**
 * Looks whether something is so until it is: whenever something of services changes, and ever more seldom while nothing
 * does, since not everything is heard of. An attempt of its own for each look takes longer than what is waited for.
 *
 * @param look throws `NotYet` until it is so, with the longest pause before the next; only the words of the last are read
 * @throws {NotYet} the last of these, when the attempt has had its time
 */
export const keepLooking = <T>(access: ServicesAccess, look: (isLast: boolean) => Promise<T>): Promise<T> =>
  listening(access, async (changes) => {
    const { cancellationSignal: signal, info } = Context.current();
    const end = temporalNow() + (access.attemptMs ?? ATTEMPT_MS);
    const last = info.scheduledTimestampMs + info.scheduleToCloseTimeoutMs - LAST_MS;
    for (let quiet = PAUSE_MS; ; quiet *= 2) {
      const { count } = changes;
      const began = temporalNow();
      const isLast = began >= Math.min(end, last);
      let longest: number;
      try {
        return await look(isLast);
      } catch (error) {
        if (!(error instanceof NotYet) || temporalNow() >= last + (isLast ? 0 : LAST_MS / 2)) throw error;
        if (isLast) throw new NotYet(error.message, PAUSE_MS, error.details);
        longest = error.nextDelayMs;
      }
      const within = (ms: number) => Math.max(0, Math.min(ms, longest, Math.min(end, last) - temporalNow()));
      await sleep(within(Math.max(PAUSE_MS, temporalNow() - began)), undefined, { signal });
      await changes.after(count, within(quiet), signal);
      if (changes.count !== count) quiet = PAUSE_MS;
    }
  });

/** The same effect, waiting by many looks in one attempt. What it makes it makes only once it has nothing to wait for. */
export const lookingOn = <Plan, Ref>(
  access: ServicesAccess,
  effect: Effect<Plan, Ref>,
): Effect<Plan, Ref> => ({
  ...effect,
  create: (...args) => keepLooking(access, () => effect.create(...args)),
  complete: (ref, ...args) => keepLooking(access, async () => (await effect.complete?.(ref, ...args)) ?? ref),
  remove: (...args) => keepLooking(access, () => effect.remove(...args)),
});
