/** `zonewright toolchain`: installs the pinned programs that the sandbox and the tests use. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';

export function addToolchainCommands(program: CliCommand): void {
  const toolchain = program
    .command('toolchain')
    .description('install the pinned programs that the sandbox needs');

  toolchain
    .command('install')
    .argument('[tools...]', 'tool names (default: all)')
    .description(
      'find tools in environment variables, PATH or the cache, and download or build the missing ones',
    )
    .example('toolchain install temporal etcd')
    .action(
      commandAction(async (output, tools: string[]) => {
        const { obtainAllTools, createProgressEstimator } = await import('../../../toolchain/index.ts');
        const onProgress = createProgressEstimator((line) => output.progress(`tools: ${line}`));
        const paths = await obtainAllTools(await toolNames(tools), { onProgress });
        const rows = Object.entries(paths);
        output.result(
          { format: 'installed-tools/1', tools: rows.map(([name, path]) => ({ name, path })) },
          formatTable(['tool', 'path'], rows),
        );
      }),
    );

  toolchain
    .command('status')
    .description("show each tool's version and location")
    .example('toolchain status')
    .action(
      commandAction(async (output) => {
        const { getToolStatuses } = await import('../../../toolchain/index.ts');
        const tools = await getToolStatuses();
        const rows = tools.map(({ name, version, located, problem }) => [
          name,
          version,
          located?.origin ?? (problem === undefined ? 'missing' : 'problem'),
          located?.path ?? problem ?? '',
        ]);
        output.result({ format: 'tools/1', tools }, formatTable(['tool', 'version', 'from', 'path'], rows));
      }),
    );
}

async function toolNames(requested: readonly string[]) {
  const { TOOLS } = await import('../../../toolchain/index.ts');
  const known = Object.keys(TOOLS) as (keyof typeof TOOLS)[];
  const unknown = requested.find((name) => !(name in TOOLS));
  if (unknown !== undefined) {
    const { nearestWord } = await import('../../../domain/text/spelling.ts');
    const near = nearestWord(unknown, known);
    throw new ClientError('usage', `Cannot install "${unknown}": there is no such tool`, {
      expectation: near === undefined ? `any of ${known.join(', ')}` : `did you mean "${near}"?`,
    });
  }
  return requested.length === 0 ? known : known.filter((name) => requested.includes(name));
}
