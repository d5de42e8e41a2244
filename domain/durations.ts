/** Durations, in milliseconds: constants, formatting and the polling interval. */
export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const YEAR = 365 * DAY;

/**
 * The maximum duration; longer ones are capped to it. Temporal's timers allow no more, and a date 100 years ahead can
 * still be formatted.
 */
export const MAX_DURATION_MS = 100 * YEAR;

/** Formats a duration for display: in seconds below two minutes, in days from two days. */
export function formatDuration(ms: number): string {
  if (ms < 2 * MINUTE) return `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`;
  const seconds = Math.round(ms / 1000);
  const hours = Math.floor(seconds / 3600);
  if (hours >= 48) return `${Math.floor(hours / 24)} d ${hours % 24} h`;
  const minutes = Math.floor((seconds % 3600) / 60);
  return hours > 0 ? `${hours} h ${minutes} min` : `${minutes} min ${seconds % 60} s`;
}

/**
 * The delay before the next poll: 2 % of the time waited so far, but at least `pollMs`. Backing off therefore lengthens
 * a wait by at most 2 %. It stops growing at five minutes.
 */
export const nextPollDelayMs = (pollMs: number, ageMs: number): number =>
  Math.max(pollMs, Math.min(Math.round(ageMs / 50), 5 * MINUTE));
