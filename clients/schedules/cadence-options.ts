import { ClientError } from '../../connections/errors.ts';
import { cronCadence, cronProblem, EXPECTED_TIME_ZONE, type Cadence } from '../../domain/schedules.ts';
import { isTimeZone } from '../../domain/local-time.ts';

/** The options that turn a command into a schedule. Only some commands offer them. */
export interface CadenceOptions {
  /** The interval in milliseconds. */
  readonly every?: number;
  readonly cron?: string;
  readonly timeZone?: string;
}

/** Returns `undefined` if the command is to run now. @throws {ClientError} if the options are invalid */
export function cadenceFromOptions({ every, cron, timeZone }: CadenceOptions): Cadence | undefined {
  const refuse = (what: string, expectation: string) =>
    new ClientError('usage', `Cannot use ${what}`, { expectation });
  if (cron === undefined) {
    if (timeZone !== undefined) throw refuse(`--time-zone "${timeZone}"`, '--cron to be given too');
    return every === undefined ? undefined : { everyMs: every };
  }
  if (every !== undefined) throw refuse('both --every and --cron', 'one of them');
  const problem = cronProblem(cron);
  if (problem !== undefined) throw refuse(`--cron "${cron}"`, problem);
  if (timeZone !== undefined && !isTimeZone(timeZone))
    throw refuse(`--time-zone "${timeZone}"`, EXPECTED_TIME_ZONE);
  return cronCadence(cron, timeZone);
}
