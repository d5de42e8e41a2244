/**
 * Five-field cron expressions. Temporal runs the schedules; this module exists because zonewright must validate an
 * expression, and know the gaps between its runs, before it contacts Temporal.
 */
import { DAY, HOUR, MINUTE } from './durations.ts';
import { indexOfName, wallClock, WEEKDAYS } from './local-time.ts';

/** The values that each field matches, in ascending order. Months start at 1, and Sunday is 0. */
export interface Cron {
  readonly minute: readonly number[];
  readonly hour: readonly number[];
  readonly dayOfMonth: readonly number[];
  readonly month: readonly number[];
  readonly dayOfWeek: readonly number[];
}

/** An invalid expression. The message describes what was expected. */
export class InvalidCron extends Error {}

interface Field {
  readonly label: string;
  readonly min: number;
  readonly max: number;
  /** Names of the values, starting at `min`. Their first three or more letters are enough. */
  readonly names?: readonly string[];
}

const FIELDS: readonly Field[] = [
  { label: 'minute', min: 0, max: 59 },
  { label: 'hour', min: 0, max: 23 },
  { label: 'day of the month', min: 1, max: 31 },
  {
    label: 'month',
    min: 1,
    max: 12,
    names: 'january february march april may june july august september october november december'.split(' '),
  },
  {
    label: 'day of the week',
    min: 0,
    max: 7,
    names: WEEKDAYS,
  },
];

const MACROS: ReadonlyMap<string, string> = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

/** @throws {InvalidCron} if the expression is malformed or matches no date */
export function parseCron(expression: string): Cron {
  const written = expression.trim().toLowerCase();
  const texts = (MACROS.get(written) ?? written).split(/\s+/);
  if (texts.length !== FIELDS.length)
    throw new InvalidCron(
      'five cron fields (minute, hour, day, month, weekday), e.g. "30 2 * * *", or a name such as "@daily"',
    );
  const [minute = [], hour = [], dayOfMonth = [], month = [], weekdays = []] = FIELDS.map((field, at) =>
    ascending((texts[at] ?? '').split(',').flatMap((item) => parseItem(item, field))),
  );
  const dayOfWeek = ascending(weekdays.map((day) => day % 7));
  // Unix cron runs when either of the two matches, and Temporal only when both do.
  if (dayOfMonth.length < 31 && dayOfWeek.length < 7)
    throw new InvalidCron('a cron expression with "*" as either the day of the month or the day of the week');
  const cron = { minute, hour, dayOfMonth, month, dayOfWeek };
  if (matchingDays(cron).length === 0)
    throw new InvalidCron('a cron expression whose day exists in its month');
  return cron;
}

/**
 * Rewrites an expression so that Kubernetes reads it as `parseCron` does. Kubernetes knows neither long names nor Sunday as 7, and
 * runs on the days of either day field unless one of them is `*`.
 */
export function portableCron(expression: string): string {
  if (/^([\d*,/-]+ ){4}\*$/.test(expression)) return expression;
  const { minute, hour, dayOfMonth, month, dayOfWeek } = parseCron(expression);
  const field = (values: readonly number[], all: number): string =>
    values.length === all ? '*' : values.join();
  return [
    field(minute, 60),
    field(hour, 24),
    field(dayOfMonth, 31),
    field(month, 12),
    field(dayOfWeek, 7),
  ].join(' ');
}

const ascending = (values: readonly number[]): number[] => [...new Set(values)].toSorted((a, b) => a - b);

/** Parses `*` (or `?`), `5` or `1-5`, each with an optional `/step`. */
function parseItem(item: string, { label, min, max, names = [] }: Field): number[] {
  const [, first, last, step] = /^(?:[*?]|(\w+)(?:-(\w+))?)(?:\/(\d+))?$/.exec(item) ?? [undefined, ''];
  const valueOf = (text: string): number => {
    const named = indexOfName(names, text);
    if (named >= 0) return min + named;
    return /^\d+$/.test(text) ? Number(text) : NaN;
  };
  const from = first === undefined ? min : valueOf(first);
  const openEnd = first === undefined || step !== undefined ? max : from;
  const end = last === undefined ? openEnd : valueOf(last);
  // Sunday is both 0 and 7, so it can end a range such as `sat-sun`.
  const to = names[end] === 'sunday' && from > 0 ? 7 : end;
  const by = Number(step ?? 1);
  if (!(min <= from && from <= to && to <= max && by >= 1 && by <= max - min + 1))
    throw new InvalidCron(
      `a cron expression whose ${label} is "*", or a value, range or step within ${min}-${max}, not "${item}"`,
    );
  return Array.from({ length: Math.floor((to - from) / by) + 1 }, (_, at) => from + at * by);
}

/** @param midnight the start of a day, as if the schedule's time zone were UTC */
function matchesDay({ dayOfMonth, month, dayOfWeek }: Cron, midnight: number): boolean {
  const date = new Date(midnight);
  return (
    dayOfMonth.includes(date.getUTCDate()) &&
    month.includes(date.getUTCMonth() + 1) &&
    dayOfWeek.includes(date.getUTCDay())
  );
}

/** The matching days in a fixed span with two leap days, so that the result does not depend on today's date. */
const matchingDays = (cron: Cron): number[] =>
  Array.from({ length: 5 * 365 }, (_, at) => Date.UTC(2024, 0, 1 + at)).filter((day) =>
    matchesDay(cron, day),
  );

const timesOfDay = ({ hour, minute }: Cron): number[] =>
  hour.flatMap((hours) => minute.map((minutes) => hours * HOUR + minutes * MINUTE));

const smallestStep = (values: readonly number[]): number =>
  Math.min(...values.slice(1).map((value, at) => value - (values[at] ?? 0)));

/** The shortest time between two runs, ignoring daylight saving changes. */
export function shortestCronGapMs(cron: Cron): number {
  const times = timesOfDay(cron);
  const overnight = smallestStep(matchingDays(cron)) - (Math.max(...times) - Math.min(...times));
  return Math.min(smallestStep(times), overnight);
}

/** Counts the runs after `from` and up to `to`, which are milliseconds since the epoch. */
export function countCronRuns(cron: Cron, timeZone: string, from: number, to: number): number {
  const toLocal = wallClock(timeZone);
  const start = toLocal(from);
  const end = toLocal(to);
  const times = timesOfDay(cron);
  let runs = 0;
  for (let day = start - (start % DAY); day <= end; day += DAY)
    if (matchesDay(cron, day)) runs += times.filter((time) => day + time > start && day + time <= end).length;
  return runs;
}
