/** Time zone abbreviations that 0.4.0 accepted in a maintenance window. */
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { ambiguousTimeZoneProblem } from '../../domain/local-time.ts';
import { assertWindowIsValid, parseWindow } from '../../domain/maintenance-window.ts';

/** JavaScript reads these as India's and Chicago's time, which is what most of their users mean. */
const USUALLY_READ_AS_MEANT: readonly string[] = ['IST', 'CST'];

/** Like `assertWindowIsValid`, but only warns about `IST` and `CST`. */
export function checkWindow(text: string, what: string): void {
  const { timeZone } = parseWindow(text, what);
  if (USUALLY_READ_AS_MEANT.includes(timeZone.toUpperCase()))
    printDeprecationWarning(`window: use ${ambiguousTimeZoneProblem(timeZone)}`);
  else assertWindowIsValid(text, what);
}
