/** Weekly maintenance windows, written as `Sat,Sun 02:00-06:00 Europe/Berlin`. */
import { DAY, MINUTE } from './durations.ts';
import { InvalidInput } from './errors.ts';

const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];
const DAY_MINUTES = DAY / MINUTE;
const WEEK_MINUTES = 7 * DAY_MINUTES;
const TIME = String.raw`(?:[01]?\d|2[0-3]):[0-5]\d`;
const WINDOW = new RegExp(String.raw`^(\S+) +(${TIME})-(${TIME}|24:00)(?: +(\S+))?$`);

export interface MaintenanceWindow {
  /** When it opens, in minutes after Monday 00:00 on the local clock. */
  readonly starts: readonly number[];
  readonly minutes: number;
  readonly clock: Intl.DateTimeFormat;
}

/** @throws {InvalidInput} about `what`, if the window is malformed or never opens */
export function parseWindow(text: string, what = 'the maintenance window'): MaintenanceWindow {
  const refuse = (expected: string) => new InvalidInput(what, [{ path: 'window', value: text, expected }]);
  const [, list, from = '', to = '', timeZone = 'UTC'] = WINDOW.exec(text.trim()) ?? [];
  if (list === undefined)
    throw refuse('days, hours and an optional time zone, such as "Sat,Sun 02:00-06:00 Europe/Berlin"');
  const days = list.toLowerCase().split(',').map(daysIn);
  if (days.some(({ length }) => length === 0)) throw refuse('days such as "Sat", "Sat,Sun" or "Mon-Fri"');
  const minutes = minutesOf(to) - minutesOf(from);
  if (minutes === 0) throw refuse('an end that differs from the start: this window never opens');
  const clock = clockOf(timeZone);
  if (clock === undefined) throw refuse('an IANA time zone, such as "Europe/Berlin" or "UTC"');
  const starts = days.flat().map((day) => day * DAY_MINUTES + minutesOf(from));
  return { starts, minutes: minutes > 0 ? minutes : minutes + DAY_MINUTES, clock };
}

function daysIn(range: string): number[] {
  const [first = -1, last = first, ...more] = range.split('-').map((day) => DAYS.indexOf(day));
  if (first < 0 || last < 0 || more.length > 0) return [];
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, at) => (first + at) % 7);
}

const minutesOf = (time: string): number => time.split(':').reduce((sum, part) => sum * 60 + Number(part), 0);

function clockOf(timeZone: string): Intl.DateTimeFormat | undefined {
  try {
    return new Intl.DateTimeFormat('en-US', {
      timeZone,
      weekday: 'short',
      hour: '2-digit',
      minute: '2-digit',
      hourCycle: 'h23',
    });
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function isOpen({ starts, minutes, clock }: MaintenanceWindow, atMs: number): boolean {
  const {
    weekday = '',
    hour,
    minute,
  } = Object.fromEntries(clock.formatToParts(atMs).map(({ type, value }) => [type, value]));
  const local = DAYS.indexOf(weekday.toLowerCase()) * DAY_MINUTES + minutesOf(`${hour}:${minute}`);
  return starts.some((start) => (local - start + WEEK_MINUTES) % WEEK_MINUTES < minutes);
}

/** Returns `nowMs` if the window is open. It tries each minute, because daylight saving time skips and repeats hours. */
export function nextOpening(window: MaintenanceWindow, nowMs: number): number {
  let atMs = nowMs;
  while (!isOpen(window, atMs)) atMs += MINUTE - (atMs % MINUTE);
  return atMs;
}
