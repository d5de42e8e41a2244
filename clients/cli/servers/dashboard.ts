/** `zonewright dashboard`: serves the output of read-only commands as local web pages. */
import type { CliCommand } from '../shared/command.ts';
import type { CliCommandRunner } from '../../dashboard/commands.ts';
import type { Document } from '../../terminal/documents.ts';
import { commandAction } from '../../terminal/output.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';
import { integerParser } from '../shared/numbers.ts';
import { runCommand } from '../run.ts';

export function addDashboardCommand(program: CliCommand, buildProgram: () => CliCommand): void {
  program
    .command('dashboard')
    .option(
      '--port <port>',
      'local port; 0 picks a free one',
      integerParser(0, 65_535, 'a port from 0 to 65535'),
      0,
    )
    .description('serve a read-only web dashboard of zones and operations')
    .example('dashboard --port 8080')
    .action(
      commandAction(async (output, { port }: { readonly port: number }) => {
        const { loadContext } = await import('../../../connections/contexts.ts');
        const { serveDashboard } = await import('../../dashboard/serve.ts');
        loadContext(); // Without a context, fail now instead of on every page.
        const { server, url } = await serveDashboard(createInProcessCliRunner(buildProgram), port);
        output.result({ format: 'dashboard/1', url }, url);
        await waitForShutdownSignal();
        server.close();
        server.closeAllConnections();
      }),
    );
}

/** Returns a function that runs a command in this process and captures its output. */
export const createInProcessCliRunner =
  (buildProgram: () => CliCommand): CliCommandRunner =>
  async (...args) => {
    let document: Document | undefined;
    const captured = { text: '', said: '' };
    await runCommand(buildProgram(), args, {
      json: false,
      result: (result, text) => {
        document = result;
        captured.text = text;
      },
      line: (text) => {
        captured.text += `${text}\n`;
      },
      progress: (line) => {
        captured.said += `${line}\n`;
      },
    });
    return { ...captured, document };
  };
