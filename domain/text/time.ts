/** Formats times for display, in UTC. The date is left out if it is today. */
import { formatDuration } from '../durations.ts';

/** `17:37:25` today, `2026-11-22 17:37:25` otherwise. */
export function formatTime(iso: string, now = Date.now()): string {
  const text = new Date(iso).toISOString().slice(0, 19).replace('T', ' ');
  return text.startsWith(new Date(now).toISOString().slice(0, 10)) ? text.slice(11) : text;
}

/** Formats a deadline with the time remaining: `17:37:25 UTC (in 16 min 3 s)`. */
export function formatDeadlineTime(iso: string, now = Date.now()): string {
  const left = Date.parse(iso) - now;
  return `${formatTime(iso, now)} UTC (${left > 0 ? `in ${formatDuration(left)}` : 'now'})`;
}
