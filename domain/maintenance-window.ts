/** Weekly maintenance windows, written as `Sat,Sun 02:00-06:00 Europe/Berlin`. */
import { DAY, MINUTE } from './durations.ts';
import { InvalidInput } from './errors.ts';
import {
  ambiguousTimeZoneProblem,
  canonicalTimeZone,
  indexOfName,
  timeOfDayMs,
  wallClock,
  WEEKDAYS,
} from './local-time.ts';

const WEEK = 7 * DAY;
const WINDOW = /^(?:(\D+) )?([\d:]+) ?- ?([\d:]+)(?: (\S+))?$/;
const DAY_GROUPS: ReadonlyMap<string, string> = new Map([
  ['daily', 'sun-sat'],
  ['weekdays', 'mon-fri'],
  ['weekends', 'sat-sun'],
]);

export interface MaintenanceWindow {
  /** When it opens, in milliseconds after Sunday 00:00 on the local clock. */
  readonly starts: readonly number[];
  readonly lengthMs: number;
  readonly timeZone: string;
}

/**
 * Accepts an ambiguous time zone, because an open update may have one.
 *
 * @throws {InvalidInput} about `what`, if the window is malformed or never opens
 */
export function parseWindow(text: string, what = 'the maintenance window'): MaintenanceWindow {
  const refuse = (expected: string) => new InvalidInput(what, [{ path: 'window', value: text, expected }]);
  const plain = text.trim().replaceAll(/\s+/g, ' ').replaceAll(/[–—]/g, '-');
  const [, list = 'daily', from = '', to = '', timeZone = 'UTC'] = WINDOW.exec(plain) ?? [];
  const length = (to === '24:00' ? DAY : timeOfDayMs(to)) - timeOfDayMs(from);
  if (Number.isNaN(length))
    throw refuse('days, hours and an optional time zone, such as "Sat,Sun 02:00-06:00 Europe/Berlin"');
  const days = list
    .toLowerCase()
    .replaceAll(/ ?([,-]) ?/g, '$1')
    .split(/[, ]/)
    .map(daysIn);
  if (days.some((range) => range.length === 0))
    throw refuse('days such as "Sat", "Sat,Sun", "Mon-Fri" or "daily"');
  if (length === 0) throw refuse('an end that differs from the start: this window never opens');
  if (canonicalTimeZone(timeZone) === undefined)
    throw refuse('an IANA time zone, such as "Europe/Berlin" or "UTC"');
  const starts = days.flat().map((day) => day * DAY + timeOfDayMs(from));
  return { starts, lengthMs: length > 0 ? length : length + DAY, timeZone };
}

/** Checks the window of a new update. @throws {InvalidInput} also if its time zone is ambiguous */
export function assertWindowIsValid(text: string, what: string): void {
  const expected = ambiguousTimeZoneProblem(parseWindow(text, what).timeZone);
  if (expected !== undefined) throw new InvalidInput(what, [{ path: 'window', value: text, expected }]);
}

/** Says what was expected instead, if the window is not valid. */
export function windowProblem(text: string): string | undefined {
  try {
    assertWindowIsValid(text, 'the maintenance window');
    return undefined;
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    return error.issues[0]?.expected;
  }
}

function daysIn(range: string): number[] {
  const names = (DAY_GROUPS.get(range) ?? range).split('-');
  const [first = -1, last = first, ...more] = names.map((day) => indexOfName(WEEKDAYS, day));
  if (first < 0 || last < 0 || more.length > 0) return [];
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, at) => (first + at) % 7);
}

function isOpen({ starts, lengthMs }: MaintenanceWindow, localMs: number): boolean {
  const sinceSunday = new Date(localMs).getUTCDay() * DAY + (localMs % DAY);
  return starts.some((start) => (sinceSunday - start + WEEK) % WEEK < lengthMs);
}

/** Returns `nowMs` if the window is open. It tries each minute, because daylight saving time skips and repeats hours. */
export function nextOpening(window: MaintenanceWindow, nowMs: number): number {
  const toLocal = wallClock(window.timeZone);
  let atMs = nowMs;
  while (!isOpen(window, toLocal(atMs))) atMs += MINUTE - (atMs % MINUTE);
  return atMs;
}
