/** Formats times for display, in UTC unless a time zone is named. */
import { formatDuration } from '../durations.ts';
import { canonicalTimeZone, wallClock } from '../local-time.ts';

/** `17:37:25` today, `2026-11-22 17:37:25` otherwise. */
export function formatTime(iso: string, now = Date.now()): string {
  const text = new Date(iso).toISOString().slice(0, 19).replace('T', ' ');
  return text.startsWith(new Date(now).toISOString().slice(0, 10)) ? text.slice(11) : text;
}

/** `2026-11-22 17:37:25 UTC` */
export const formatUtcTime = (iso: string): string => `${iso.slice(0, 19).replace('T', ' ')} UTC`;

/** Formats a deadline with the time remaining: `17:37:25 UTC (in 16 min 3 s)`. */
export function formatDeadlineTime(iso: string, now = Date.now()): string {
  const left = Date.parse(iso) - now;
  return `${formatTime(iso, now)} UTC (${left > 0 ? `in ${formatDuration(left)}` : 'now'})`;
}

/**
 * Formats a time in a plan, which an approver may read on another day and in another place:
 * `Sat 2027-01-02 00:30:00 Europe/Berlin (Fri 2027-01-01 23:30:00 UTC)`.
 */
export function formatPlanTime(at: string | number, timeZone = 'UTC'): string {
  const local = new Date(wallClock(timeZone)(new Date(at).getTime()));
  const text = `${local.toUTCString().slice(0, 3)} ${local.toISOString().slice(0, 19).replace('T', ' ')}`;
  const name = canonicalTimeZone(timeZone);
  return name === 'UTC' ? `${text} UTC` : `${text} ${name} (${formatPlanTime(at)})`;
}
