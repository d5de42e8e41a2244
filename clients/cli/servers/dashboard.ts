/** `zonewright dashboard`: pages of what commands print, on this computer. */
import type { Command } from 'commander';
import type { Ask } from '../../dashboard/pages.ts';
import type { Document } from '../../terminal/documents.ts';
import { verb } from '../../terminal/output.ts';
import { untilTold } from '../../until-told.ts';
import { portNumber } from '../shared/numbers.ts';
import { runCommand } from '../run.ts';

export function addDashboardCommand(program: Command, buildProgram: () => Command): void {
  program
    .command('dashboard')
    .option('--port <port>', 'port of this computer; any that is free without it', portNumber, 0)
    .description('pages to look at zones and operations; they change nothing, and end with the command')
    .action(
      verb(async (output, { port }: { readonly port: number }) => {
        const { loadContext } = await import('../../../connections/contexts.ts');
        const { serveDashboard } = await import('../../dashboard/serve.ts');
        loadContext(); // without one each page would say no more than that
        const { server, url } = await serveDashboard(asker(buildProgram), port);
        output.result({ format: 'dashboard/1', url }, url);
        await untilTold();
        server.close();
        server.closeAllConnections();
      }),
    );
}

/** Runs commands in this process, and hears what they say. */
export const asker =
  (buildProgram: () => Command): Ask =>
  async (...args) => {
    let document: Document | undefined;
    const heard = { text: '', said: '' };
    await runCommand(buildProgram(), args, {
      json: false,
      result: (result, text) => {
        document = result;
        heard.text = text;
      },
      line: (text) => {
        heard.text += `${text}\n`;
      },
      progress: (line) => {
        heard.said += `${line}\n`;
      },
    });
    return { ...heard, document };
  };
