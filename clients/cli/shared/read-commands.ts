/** The CLI's commands that only look, and that the Slack bot offers too. */
import type { CliCommand } from './command.ts';
import { captureOutput } from '../../terminal/output.ts';
import type { ReadCommand } from '../../runs/operation-commands.ts';

/** Options that name another bucket, or print a picture, are left out. */
const READ_COMMANDS: Readonly<
  Record<string, Pick<ReadCommand, 'audience'> & { readonly options?: readonly string[] }>
> = {
  'zone list': { audience: 'unconfined', options: ['all'] },
  'zone show': { audience: 'unconfined' },
  'zone health': { audience: 'unconfined' },
  'node list': { audience: 'all' },
  'service list': { audience: 'all' },
  'service show': { audience: 'all' },
  'service history': { audience: 'all' },
  'service routes': { audience: 'all' },
  'etcd backups': { audience: 'unconfined' },
  'schedule list': { audience: 'unconfined' },
  'schedule show': { audience: 'unconfined' },
};

export const readCommands = (program: CliCommand): ReadCommand[] =>
  Object.entries(READ_COMMANDS).map(([name, { audience, options = [] }]) => {
    const command = name
      .split(' ')
      .reduce((parent, word) => parent.commands.find((one) => one.name() === word)!, program);
    return {
      name,
      audience,
      description: command.description(),
      arguments: command.registeredArguments,
      options: command.options.filter((option) => options.includes(option.name())),
      read: (args, given) => captureOutput(command.handler!, [...args, given]),
    };
  });
