/** `zonewright toolchain`: the pinned servers that the sandbox and the tests run on. */
import type { Command } from 'commander';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { table, verb } from '../../terminal/output.ts';

export function addToolchainCommands(program: Command): void {
  const toolchain = program.command('toolchain').description('pinned servers that the sandbox runs on');

  toolchain
    .command('install')
    .argument('[tools...]', 'names of tools; all of them by default')
    .description('obtain tools: from a variable, PATH, the cache, their release or their registry')
    .action(
      verb(async (output, tools: string[]) => {
        const { obtainAll, outlook } = await import('../../../toolchain/index.ts');
        const onProgress = outlook((line) => output.progress(`tools: ${line}`));
        const paths = await obtainAll(await toolNames(tools), { onProgress });
        const rows = Object.entries(paths);
        output.result(
          { format: 'installed-tools/1', tools: rows.map(([name, path]) => ({ name, path })) },
          table(['tool', 'path'], rows),
        );
      }),
    );

  toolchain
    .command('status')
    .description('where each tool is now')
    .action(
      verb(async (output) => {
        const { status } = await import('../../../toolchain/index.ts');
        const tools = await status();
        const rows = tools.map(({ name, version, located, problem }) => [
          name,
          version,
          located?.origin ?? (problem === undefined ? 'missing' : 'problem'),
          located?.path ?? problem ?? '',
        ]);
        output.result({ format: 'tools/1', tools }, table(['tool', 'version', 'from', 'path'], rows));
      }),
    );
}

async function toolNames(asked: readonly string[]) {
  const { TOOLS } = await import('../../../toolchain/index.ts');
  const known = Object.keys(TOOLS) as (keyof typeof TOOLS)[];
  const unknown = asked.find((name) => !(name in TOOLS));
  if (unknown !== undefined) {
    const { nearestWord } = await import('../../../domain/text/spelling.ts');
    const near = nearestWord(unknown, known);
    throw new ClientError(EXIT.usage, `Cannot install "${unknown}": there is no such tool`, {
      expectation: near === undefined ? `some of ${known.join(', ')}` : `"${near}"?`,
    });
  }
  return asked.length === 0 ? known : known.filter((name) => asked.includes(name));
}
