/** `zonewright workers`: manages Temporal worker versions. An operation stays on its version while that has workers. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal, type TemporalSession } from '../../../connections/session.ts';

export function addWorkersCommands(program: CliCommand): void {
  const workers = program.command('workers').description('list and promote Temporal worker versions');
  workers
    .command('versions')
    .description('list Temporal worker versions, and show which is current and which can be stopped')
    .example('workers versions')
    .action(commandAction(versions));
  workers
    .command('promote')
    .argument('<version>', 'a version from "workers versions"')
    .description(
      'start new operations on this Temporal worker version; also use it to roll back to an earlier one',
    )
    .example('workers promote 0.8.0-3f9a1c2b7d4e')
    .action(commandAction(promote));
}

const MEANING = {
  current: 'new operations start on this version',
  draining: 'has open operations: keep its workers',
  drained: 'has no open operations: its Temporal workers can be stopped',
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
    const none = 'No Temporal workflow worker has connected yet';
    const text = rows.length > 0 ? formatTable(['version', 'state', 'first seen', 'meaning'], rows) : none;
    output.result({ format: 'versions/1', versions: found }, text);
    return EXIT.done;
  });
}

async function promote(output: Output, version: string): Promise<ExitCode> {
  const { workerVersions } = await import('../../../connections/deployments.ts');
  const { promoteWorkerVersion } = await import('../../../connections/version-changes.ts');
  return withTemporal(async (session) => {
    const { client } = session;
    const known = await workerVersions(client);
    const found = known.versions;
    if (!found.some((one) => one.version === version)) {
      throw new ClientError('usage', `Cannot promote version "${version}": there is no such version`, {
        expectation:
          found.length > 0
            ? `one of ${found.map((one) => one.version).join(', ')}`
            : 'a running Temporal worker; start one with "zonewright worker"',
      });
    }
    await assertReleaseMayChange(session, version);
    if (!(await promoteWorkerVersion(client, version, known))) {
      throw new ClientError(
        'refused',
        `Cannot promote version "${version}": none of its Temporal workers is running`,
        {
          expectation: 'a running Temporal worker of this version, and no concurrent promotion',
        },
      );
    }
    output.result(
      { format: 'promoted/1', version },
      `New operations start on ${version}; open operations stay on their version`,
    );
    return EXIT.done;
  });
}

/** @throws {ClientError} if the version is of another release than the current version, and the upgrade rule refuses it */
async function assertReleaseMayChange({ context, client }: TemporalSession, version: string): Promise<void> {
  const { currentWorkerVersion, releaseOfWorkerVersion } =
    await import('../../../connections/deployments.ts');
  const { isSameRelease } = await import('../../../domain/release.ts');
  const { upgradeRefusal } = await import('../../../planning/runs/upgrade-rule.ts');
  const from = releaseOfWorkerVersion((await currentWorkerVersion(client)) ?? version);
  const to = releaseOfWorkerVersion(version);
  if (isSameRelease(from, to)) return;
  const refusal = await upgradeRefusal({ from, to, client, context });
  if (refusal !== undefined) throw new ClientError('refused', refusal);
}
