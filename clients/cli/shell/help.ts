/** `zonewright help [command...]`: the same as `<command> --help`. */
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';
import { commandAction } from '../../terminal/output.ts';

export function addHelpCommand(program: CliCommand): void {
  program
    .command('help')
    .argument('[command...]', 'command and subcommand')
    .description('show the help of a command')
    .example('help zone create')
    .action(commandAction(async (_output, words: readonly string[]) => find(program, words).outputHelp()));
}

function find(command: CliCommand, [word, ...rest]: readonly string[]): CliCommand {
  if (word === undefined) return command;
  const found = command.commands.find((one) => one.name() === word);
  if (found !== undefined) return find(found, rest);
  throw new ClientError('usage', `Unknown command "${word}"`, {
    expectation:
      command
        .createHelp()
        .visibleCommands(command)
        .map((one) => one.name())
        .join(', ') || `nothing after "${command.name()}"`,
  });
}
