/** Durations, in milliseconds: constants, parsing, formatting and the polling interval. */
export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const YEAR = 365 * DAY;

/**
 * The maximum duration; longer ones are capped to it. Temporal's timers allow no more, and a date 100 years ahead can
 * still be formatted.
 */
export const MAX_DURATION_MS = 100 * YEAR;

/** Adds up a duration such as `1h30m` or `90 min`. Returns `NaN` if it is malformed, or `unitMs` lacks a unit. */
export function sumDurationMs(text: string, unitMs: (unit: string) => number | undefined): number {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?|\.\d+) *([a-z]+) */giy)];
  if (text === '' || parts.map(([part]) => part).join('') !== text) return NaN;
  return parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * (unitMs(unit) ?? NaN), 0);
}

const GO_UNITS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  ms: 1,
  s: 1_000,
  m: MINUTE,
  h: HOUR,
};

/** Reads a duration as Kubernetes and Docker do: without spaces, and in hours at most. Otherwise returns `NaN`. */
export const goDurationMs = (text: string): number =>
  text.includes(' ') ? NaN : sumDurationMs(text, (unit) => GO_UNITS[unit]);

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
