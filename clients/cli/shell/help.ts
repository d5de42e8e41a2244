/** `zonewright help [command...]`: the same as `--help` behind the command. */
import type { Command } from 'commander';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { verb } from '../../terminal/output.ts';

export function addHelpCommand(program: Command): void {
  program
    .command('help')
    .argument('[command...]', 'e.g. zone create')
    .description('say more about a command')
    .action(verb(async (_output, words: readonly string[]) => find(program, words).outputHelp()));
}

function find(command: Command, [word, ...rest]: readonly string[]): Command {
  if (word === undefined) return command;
  const found = command.commands.find((one) => one.name() === word);
  if (found !== undefined) return find(found, rest);
  throw new ClientError(EXIT.usage, `There is no command "${word}"`, {
    expectation:
      command
        .createHelp()
        .visibleCommands(command)
        .map((one) => one.name())
        .join(', ') || `nothing after "${command.name()}"`,
  });
}
