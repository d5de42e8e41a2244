/** `zonewright workers`: releases side by side. An operation ends on the version that it began with. */
import type { Command } from 'commander';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import { table, verb, type Output } from '../../terminal/output.ts';

export function addWorkersCommands(program: Command): void {
  const workers = program.command('workers').description('versions of the workers that run operations');
  workers
    .command('versions')
    .description('which there are, on which new operations begin, and whose workers may go')
    .action(verb(versions));
  workers
    .command('promote')
    .argument('<version>', 'as "workers versions" shows it')
    .description('let new operations begin on this version, also to go back to an earlier one')
    .action(verb(promote));
}

const MEANING = {
  current: 'new operations begin on it',
  draining: 'has open operations: keep its workers',
  drained: 'has no open operation: its workers may go',
  inactive: 'was never current',
} as const;

async function versions(output: Output): Promise<ExitCode> {
  const { workerVersions } = await import('../../../connections/deployments.ts');
  return withTemporal(async ({ client }) => {
    const { versions: found } = await workerVersions(client);
    const rows = found.map(({ version, state, createdAt }) => [
      version,
      state,
      createdAt.slice(0, 16).replace('T', ' '),
      MEANING[state],
    ]);
    const none = 'No worker has come yet that runs operations';
    const text = rows.length > 0 ? table(['version', 'state', 'first seen', 'which means'], rows) : none;
    output.result({ format: 'versions/1', versions: found }, text);
    return EXIT.done;
  });
}

async function promote(output: Output, version: string): Promise<ExitCode> {
  const { workerVersions } = await import('../../../connections/deployments.ts');
  const { promoteVersion } = await import('../../../connections/version-changes.ts');
  return withTemporal(async ({ client }) => {
    const known = await workerVersions(client);
    const found = known.versions;
    if (!found.some((one) => one.version === version)) {
      throw new ClientError(EXIT.usage, `Cannot promote version "${version}": there is no such version`, {
        expectation:
          found.length > 0 ? `one of ${found.map((one) => one.version).join(', ')}` : 'a worker first',
      });
    }
    if (!(await promoteVersion(client, version, known))) {
      throw new ClientError(EXIT.refused, `Cannot promote version "${version}": none of its workers runs`, {
        expectation: 'a running worker of this version, and nobody else who promotes at the same time',
      });
    }
    output.result(
      { format: 'promoted/1', version },
      `New operations begin on ${version}; open ones stay where they are`,
    );
    return EXIT.done;
  });
}
