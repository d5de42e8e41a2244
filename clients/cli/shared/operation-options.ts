/** Options shared by the commands that start or follow an operation. */
import { InvalidArgumentError, Option } from 'commander';
import type { CliCommand } from './command.ts';
import { YEAR } from '../../../domain/durations.ts';
import { parsePositiveDurationMs, parseDurationOrZeroMs } from '../../../planning/input/duration.ts';
import { START_OPTIONS } from '../../runs/start-options.ts';
import type { CadenceOptions } from '../../schedules/cadence-options.ts';

export interface StartOptions extends CadenceOptions {
  readonly detach?: boolean;
  readonly wait?: number;
  /** Print the plan as an SVG image and start nothing. Only some commands offer this. */
  readonly svg?: true | undefined;
  readonly plan?: boolean;
  readonly yes?: boolean;
  /** Also print the logs of the operation's machines. Only some commands offer this. */
  readonly log?: boolean;
}

/** Heading in `--help` above the options shared by all commands that start an operation. */
export const OPERATION_OPTIONS_HEADING = 'Operation options:';

export function withStartOptions(command: CliCommand): CliCommand {
  const options = [
    new Option('--plan', 'print the plan and change nothing'),
    new Option('--yes', 'approve the plan without a prompt'),
    ...START_OPTIONS.map(
      ({ name, value, about }) => new Option(value === undefined ? `--${name}` : `--${name} ${value}`, about),
    ),
    waitOption(),
    new Option('--detach', 'print the operation id and return without waiting'),
  ];
  for (const option of options) command.addOption(option.helpGroup(OPERATION_OPTIONS_HEADING));
  return command;
}

/** `--log` for commands that launch machines of a zone. */
export const bootLogOption = (): Option =>
  new Option('--log', 'also print the console output and the join log of each new machine while it boots');

export const withFollowOptions = (command: CliCommand): CliCommand => command.addOption(waitOption());

const waitOption = (): Option =>
  new Option(
    '--wait <duration>',
    'stop following after this long and exit with code 4; the operation keeps running',
  ).argParser(parseDuration);

/** `--reason` for commands that change an existing operation, schedule or backup. */
export const reasonOption = (): Option =>
  new Option('--reason <text>', 'reason to record with this action').default('', 'none');

export function parseDuration(text: string): number {
  const value = parsePositiveDurationMs(text);
  if (value !== undefined) return value;
  throw new InvalidArgumentError('Expected a duration, e.g. 30s, 10m, 2h.');
}

export const parseDurationOrZero = (text: string): number =>
  parseDurationOrZeroMs(text) ?? parseDuration(text);

/** Checks an option with `parse` but keeps its text, which is what a short input takes. */
export const asText =
  (parse: (text: string) => unknown) =>
  (text: string): string => {
    parse(text);
    return text;
  };

/** Parses `--since` for logs, capped at 50 years because journalctl rejects times before 1970. */
export const parseLogsSinceOption = (text: string): number => Math.min(parseDuration(text), 50 * YEAR);

export const MAP_REGISTRY = [
  '--map-registry <from=to...>',
  "pull the backup's images of one registry or repository prefix from another",
] as const;
