/** `zonewright slack`: runs the bot that shows operations in Slack and accepts decisions there. */
import type { CliCommand } from '../shared/command.ts';
import { operationCommands } from '../shared/operation-command.ts';
import { commandAction } from '../../terminal/output.ts';
import { readCommands } from '../shared/read-commands.ts';

export function addSlackCommands(program: CliCommand): void {
  program
    .command('slack')
    .description('run the Slack bot')
    .command('serve')
    .description('run the Slack bot until interrupted')
    .example('slack serve')
    .action(
      commandAction(async (output) => {
        // oxlint-disable-next-line no-restricted-imports -- this is the bot's entry point
        const { serveSlack } = await import('../../slack/serve.ts');
        const { toolResolver } = await import('../shared/tools.ts');
        await serveSlack((line) => output.progress(line), toolResolver(output), [
          ...readCommands(program),
          ...operationCommands(program),
        ]);
      }),
    );
}
