/** Durations in flags and Slack commands, written as in Kubernetes and Prometheus. */
import ms from 'ms';
import { printWarningOnce } from '../../connections/warnings.ts';
import { MAX_DURATION_MS, YEAR, sumDurationMs } from '../../domain/durations.ts';

/** Parses a duration such as `0`, `30s`, `90 min` or `1h30m` into ms, capped at 100 years; undefined if invalid. */
export function parseDurationOrZeroMs(text: string): number | undefined {
  if (text === '0') return 0;
  if (text.length > 100) return undefined;
  const note = ambiguousDurationWarning(text);
  // In a compound such as "1y6M", "M" must mean months, which are not supported.
  const total = sumDurationMs(text, (unit) =>
    unit === 'M' && note === undefined ? undefined : unitMs(unit),
  );
  if (Number.isNaN(total)) return undefined;
  if (note !== undefined) printWarningOnce(note);
  return total === 0 ? 0 : Math.min(Math.max(1, Math.round(total)), MAX_DURATION_MS);
}

/** Parses a positive duration such as `30s` into milliseconds. Returns undefined if it is zero or invalid. */
export function parsePositiveDurationMs(text: string): number | undefined {
  const value = parseDurationOrZeroMs(text);
  return value === 0 ? undefined : value;
}

/** Returns a warning for a duration such as `1M`, which means minutes here but months in some other tools. */
export function ambiguousDurationWarning(text: string): string | undefined {
  const [, amount] = /^([\d.]+) *M *$/.exec(text) ?? [];
  if (amount === undefined) return undefined;
  return `"${text}" is read as minutes, not months: write "${amount}m", or days such as "30d"`;
}

/** Returns the length of a unit in milliseconds, or `NaN` if it is unknown. A year has 365 days, as in Prometheus. */
const unitMs = (unit: string): number => Math.min(ms(`1${unit}` as ms.StringValue), YEAR);
