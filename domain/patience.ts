import { MINUTE } from './durations.ts';

/**
 * The delay before the next poll: 2 % of the time waited so far, but at least `pollMs`. Backing off therefore lengthens
 * a wait by at most 2 %. It stops growing at five minutes.
 */
export const nextPollDelayMs = (pollMs: number, ageMs: number): number =>
  Math.max(pollMs, Math.min(Math.round(ageMs / 50), 5 * MINUTE));
