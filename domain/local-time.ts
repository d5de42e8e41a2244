/** Weekdays, times of day and time zones, for schedules, maintenance windows and quiet hours. */
import { HOUR, MINUTE } from './durations.ts';

export const WEEKDAYS: readonly string[] = 'sunday monday tuesday wednesday thursday friday saturday'.split(
  ' ',
);

/** Finds a weekday or a month by its first three or more letters. Returns -1 if there is none. */
export const indexOfName = (names: readonly string[], text: string): number =>
  names.findIndex((name) => text.length >= 3 && name.startsWith(text.toLowerCase()));

export const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)$/;

/** The milliseconds from midnight to a time such as `7:30`; `NaN` for any other text. */
export function timeOfDayMs(text: string): number {
  const [, hours, minutes] = TIME_OF_DAY.exec(text) ?? [];
  return Number(hours) * HOUR + Number(minutes) * MINUTE;
}

/** Returns a function that shifts a time by the time zone's offset, so that its UTC fields are the local date and time. */
export function wallClock(timeZone: string): (at: number) => number {
  const clock = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  return (at) => {
    const [, sign = '+', offset = '0:00'] = /GMT([+-])(\d+:\d+)/.exec(clock.format(at)) ?? [];
    return at + (sign === '-' ? -1 : 1) * timeOfDayMs(offset);
  };
}

/** The words of IANA's aliases that are not simply capitalized. JavaScript knows the aliases, but does not list them. */
const ALIAS_WORDS: readonly string[] =
  `ACT BajaNorte BajaSur CET CHAT ComodRivadavia CST6CDT DeNoronha EasterIsland EET EST EST5EDT GB GMT GMT0 HST IN LHI MET
  MST MST7MDT NSW NZ PRC PST8PDT ROC ROK SU UCT US UTC WET`.split(/\s+/);

/** The name for which a time zone is an alias, or the name itself. `undefined` if JavaScript does not know it. */
export function canonicalTimeZone(name: string): string | undefined {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone: name }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}

/** The abbreviations that JavaScript accepts, but reads as another place than many of their users mean. */
const AMBIGUOUS: readonly string[] = 'ACT ART AST BST CST ECT IST NST SST'.split(' ');

/** Returns the "expected" text for an abbreviation such as `BST`, which JavaScript reads as Bangladesh's time. */
export const ambiguousTimeZoneProblem = (name: string): string | undefined =>
  AMBIGUOUS.includes(name.toUpperCase())
    ? `an IANA time zone, such as "Europe/London": "${name}" has several meanings, and is read as ${canonicalTimeZone(name)}`
    : undefined;

/** True for IANA names and aliases. JavaScript also accepts offsets, abbreviations and wrong case; Temporal does not. */
export function isTimeZone(name: string): boolean {
  const canonical = /^(?!SystemV)[a-z]/i.test(name) ? canonicalTimeZone(name) : undefined;
  if (canonical === undefined) return false;
  if (canonical.toLowerCase() === name.toLowerCase()) return canonical === name;
  const spelling = name.toLowerCase().replaceAll(/[a-z][a-z\d]*/g, (word) => {
    const listed = ALIAS_WORDS.find((one) => one.toLowerCase() === word);
    return listed ?? word.replace(/^./, (first) => first.toUpperCase());
  });
  return spelling === name && (name.length > 3 || (ALIAS_WORDS.includes(name) && name !== 'ACT'));
}

/** Also true for an alias in the wrong case, such as `Etc/Utc`, which 0.3.0 accepted and stored in zone manifests. */
export const isStoredTimeZone = (name: string): boolean =>
  isTimeZone(name) ||
  (/^[A-Z][a-z]+(\/[A-Z][\w+-]*)+$/.test(name) &&
    (canonicalTimeZone(name) ?? name).toLowerCase() !== name.toLowerCase());
