/** Durations in flags and Slack commands, written as in Kubernetes and Prometheus. */
import ms from 'ms';
import { noteDeprecated } from '../connections/deprecation.ts';
import { LONGEST_MS, YEAR } from '../domain/durations.ts';

const PART = /(\d+(?:\.\d+)?|\.\d+) *([a-z]+) */giy;

/** Milliseconds of `0`, `30s`, `1.5h`, `90 min` or `1h30m`, capped at 100 years; undefined for anything else. */
export function durationOrZeroMs(text: string): number | undefined {
  if (text === '0') return 0;
  if (text === '' || text.length > 100) return undefined;
  const parts = [...text.matchAll(PART)];
  if (parts.map(([part]) => part).join('') !== text) return undefined;
  // In a compound such as "1y6M", "M" must mean months, which are not supported.
  if (parts.length > 1 && parts.some(([, , unit]) => unit === 'M')) return undefined;
  const total = parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * unitMs(unit), 0);
  if (Number.isNaN(total)) return undefined;
  const note = ambiguousDuration(text);
  if (note !== undefined) noteDeprecated(note);
  return total === 0 ? 0 : Math.min(Math.max(1, Math.round(total)), LONGEST_MS);
}

/** Like `durationOrZeroMs`, but rejects zero. */
export function durationMs(text: string): number | undefined {
  const value = durationOrZeroMs(text);
  return value === 0 ? undefined : value;
}

/** Returns a warning for `1M`. Kubernetes and Prometheus reject it and other tools read a month; here it is a minute. */
export function ambiguousDuration(text: string): string | undefined {
  const [, amount] = /^([\d.]+) *M *$/.exec(text) ?? [];
  if (amount === undefined) return undefined;
  return `"${text}" is read as minutes, not months: write "${amount}m", or days such as "30d"`;
}

/** `NaN` for an unknown unit. A year has 365 days, as in Prometheus. */
const unitMs = (unit: string): number => Math.min(ms(`1${unit}` as ms.StringValue), YEAR);
