/** `zonewright slack`: the bot that shows operations in Slack and takes decisions there. */
import type { Command } from 'commander';
import { verb } from '../../terminal/output.ts';

export function addSlackCommands(program: Command): void {
  program
    .command('slack')
    .description('the Slack bot')
    .command('serve')
    .description('run it until it is ended; docs/slack.md says what it needs')
    .action(
      verb(async (output) => {
        // oxlint-disable-next-line no-restricted-imports -- here the bot is started
        const { serveSlack } = await import('../../slack/serve.ts');
        const { toolResolver } = await import('../shared/tools.ts');
        await serveSlack((line) => output.progress(line), toolResolver(output));
      }),
    );
}
