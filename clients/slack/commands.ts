/** Parses a slash command with the CLI's own definition of that command. This file holds all that differs in Slack. */
import { Command, CommanderError, type Argument, type Option, type OptionValues } from 'commander';
import { ClientError } from '../../connections/errors.ts';
import type { OperationCommand, CommandSyntax } from '../runs/operation-commands.ts';
import { resolveFile, resolveRecipe, type BotFolders } from './files.ts';
import { AMI_ID } from '../../domain/aws/identifiers.ts';

export interface ParsedCommand<C extends CommandSyntax = OperationCommand> {
  readonly command: C;
  readonly args: readonly unknown[];
  /** The option values, under their names in camel case. */
  readonly options: OptionValues;
}

/** Commands that Slack refuses, with the reason. */
const CLI_ONLY_COMMANDS: ReadonlyMap<string, string> = new Map([
  ['node join-script', 'it writes a script with a secret join token to a local folder'],
  ['zone genesis-script', 'it writes a script with a secret join token to a local folder'],
]);

/** Options that control the terminal's prompt and output, or that edit a file. */
const CLI_ONLY_OPTIONS: ReadonlySet<string> = new Set([
  'yes',
  'wait',
  'detach',
  'json',
  'svg',
  'log',
  'ssh-from',
  // The bot reads no charts.
  ...'release values set set-string set-file version plain-http reuse-values reset-values'.split(' '),
  // Only a command on the node itself restores a whole cluster.
  ...'whole-cluster without undo key-file store store-endpoint store-region store-cacert'.split(' '),
]);

/** Options that replace a schedule or a zone's retention rules. */
const SETTING_OPTION = /^(every|cron|keep-.*)$/;

/** Placeholders of values that are local paths, such as `<zone-file>`. */
const PATH_PLACEHOLDER = /file|folder|path|dir/;

export const slackCommands = <C extends CommandSyntax>(commands: readonly C[]): C[] =>
  commands.filter(({ name }) => !CLI_ONLY_COMMANDS.has(name));

export const slackOptions = ({ options }: CommandSyntax): Option[] =>
  options.filter((option) => !CLI_ONLY_OPTIONS.has(option.name()));

/** Finds the command that the first words name. @throws {ClientError} if Slack has no such command */
export function findCommand<C extends CommandSyntax>(commands: readonly C[], words: readonly string[]): C {
  const command = commands.find(({ name }) => name.split(' ').every((word, at) => word === words[at]));
  if (command === undefined) {
    throw new ClientError('usage', `There is no command "${words.slice(0, 2).join(' ')}" in Slack`, {
      expectation: [...slackCommands(commands).map(({ name }) => `"${name}"`), 'or "help"'].join(', '),
    });
  }
  const reason = CLI_ONLY_COMMANDS.get(command.name);
  if (reason === undefined) return command;
  throw new ClientError('refused', `Cannot run "${command.name}" from Slack: ${reason}`, {
    expectation: `"zonewright ${command.name}" in a terminal`,
  });
}

const OPTION_WORD = /^--([\w-]+)(?:=(.*))?$/s;

/** Parses the words of a command. @throws {ClientError} for an unknown command, or an invalid argument or option */
export function parseCommand<C extends CommandSyntax>(
  commands: readonly C[],
  words: readonly string[],
): ParsedCommand<C> {
  const command = findCommand(commands, words);
  const ignore = (): void => undefined;
  const parser = new Command(command.name)
    .helpOption(false)
    .exitOverride()
    .configureOutput({ writeOut: ignore, writeErr: ignore });
  for (const argument of command.arguments) parser.addArgument(argument);
  for (const option of slackOptions(command)) parser.addOption(option);
  const rest = words.slice(command.name.split(' ').length);
  checkOptions(command, rest);
  try {
    parser.parse(rest, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    const problem = error.message.replace(/^error: /, '').replaceAll('\n', ' ');
    throw new ClientError('usage', `Cannot run "${command.name}": ${problem}`, {
      expectation: commandUsage(command),
    });
  }
  return { command, args: parser.processedArgs, options: parser.opts() };
}

/** Refuses an option that Slack does not have, and a value that is missing or not wanted. */
function checkOptions(command: CommandSyntax, words: readonly string[]): void {
  for (const [at, word] of words.entries()) {
    const [, name, attached] = OPTION_WORD.exec(word) ?? [];
    if (name === undefined) continue;
    const option = findOption(command, name);
    if (option.isBoolean() && attached !== undefined)
      throw new ClientError('usage', `"--${name}" takes no value, found "${attached}"`);
    const next = words[at + 1];
    if (option.required && attached === undefined && (next === undefined || OPTION_WORD.test(next)))
      throw new ClientError('usage', `"--${name}" needs a value`, { expectation: option.flags });
  }
}

function findOption(command: CommandSyntax, name: string): Option {
  const option = slackOptions(command).find((one) => one.name() === name);
  if (option !== undefined) return option;
  const isCliOnly = command.options.some((one) => one.name() === name);
  throw new ClientError(
    'usage',
    `"${command.name}" has no option "--${name}"${isCliOnly ? ' in Slack' : ''}`,
    {
      expectation: commandUsage(command),
    },
  );
}

/** An option's value as text, by the option's name without `--`. */
export function optionText({ command, options }: ParsedCommand, name: string): string | undefined {
  const value: unknown = options[command.options.find((one) => one.name() === name)?.attributeName() ?? ''];
  return value === undefined ? undefined : String(value);
}

/** The names of the options that the user gave, and of those with a default. */
const givenOptions = ({ command, options }: ParsedCommand): string[] =>
  command.options.filter((one) => options[one.attributeName()] !== undefined).map((one) => one.name());

/** The first given option that changes a setting in the zone store, where no workflow checks who asked for it. */
export const settingOption = (parsed: ParsedCommand): string | undefined =>
  givenOptions(parsed).find((name) => SETTING_OPTION.test(name));

/** True if an option deletes data or replaces a schedule, and so needs a rule with `allowDestructive`. */
export const hasDestructiveOption = (parsed: ParsedCommand): boolean =>
  settingOption(parsed) !== undefined || givenOptions(parsed).includes('withdraw');

/** Replaces every path that the user typed by a path in the bot's folders. @throws {ClientError} if there is none */
export function withResolvedPaths(
  { command, args, options }: ParsedCommand,
  folders: BotFolders,
): ParsedCommand {
  const resolve = (placeholder: string, value: unknown): unknown => {
    if (Array.isArray(value)) return value.map((item) => resolve(placeholder, item));
    if (typeof value !== 'string') return value;
    // `migrate --image` takes an AMI id or a recipe folder.
    const isImageRecipe = command.name === 'migrate' && placeholder === 'image' && !AMI_ID.test(value);
    if (isImageRecipe || placeholder === 'recipe-folder') return resolveRecipe(value, folders);
    return PATH_PLACEHOLDER.test(placeholder) ? resolveFile(value, folders) : value;
  };
  const resolved = { ...options };
  for (const option of command.options) {
    const key = option.attributeName();
    if (key in options) resolved[key] = resolve(/[<[]([\w-]+)/.exec(option.flags)?.[1] ?? '', options[key]);
  }
  return {
    command,
    args: args.map((value, at) => resolve(command.arguments[at]?.name() ?? '', value)),
    options: resolved,
  };
}

export function argumentUsage(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** The command with its arguments, e.g. `/zonewright node remove <zone> <node>`. */
export const commandSynopsis = (command: CommandSyntax): string =>
  ['/zonewright', command.name, ...command.arguments.map(argumentUsage)].join(' ');

const commandUsage = (command: CommandSyntax): string =>
  [commandSynopsis(command), ...slackOptions(command).map(({ flags }) => `[${flags}]`)].join(' ');
