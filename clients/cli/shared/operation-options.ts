/** Options that every verb has which starts or follows an operation. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import { YEAR } from '../../../domain/durations.ts';
import { durationMs, durationOrZeroMs } from '../../duration.ts';
import { START_OPTIONS } from '../../requests/start-options.ts';

export interface StartOptions {
  readonly detach?: boolean;
  readonly wait?: number;
  /** Of verbs whose plans have a picture: that instead, and nothing is started. */
  readonly svg?: true | undefined;
  readonly plan?: boolean;
  readonly yes?: boolean;
  /** Not now, but at this interval; only where a schedule may start it. */
  readonly every?: number;
  /** Also says what its machines write; only where they write something. */
  readonly log?: boolean;
}

export function withStartOptions(command: Command): Command {
  command.option('--plan', 'only say what would be done').option('--yes', 'approve the plan as it is shown');
  for (const { name, value, about } of START_OPTIONS)
    command.option(value === undefined ? `--${name}` : `--${name} ${value}`, about);
  return withFollowOptions(command).option('--detach', 'return the id of the operation at once');
}

export const withFollowOptions = (command: Command): Command =>
  command.option('--wait <duration>', 'stop following after this long, e.g. 10m; exit code 4', parseDuration);

/** Of verbs that tell a running operation something. */
export const reasonOption = (): Option =>
  new Option('--reason <text>', 'why; kept in the record').default('', 'none');

export function parseDuration(text: string): number {
  const value = durationMs(text);
  if (value !== undefined) return value;
  throw new InvalidArgumentError('Expected a duration, e.g. 30s, 10m, 2h.');
}

export const parseDurationOrZero = (text: string): number => durationOrZeroMs(text) ?? parseDuration(text);

/** How far back logs are read. journalctl refuses a time before 1970. */
export const parseLookBack = (text: string): number => Math.min(parseDuration(text), 50 * YEAR);
