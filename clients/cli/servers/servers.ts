/** `zonewright worker` and `zonewright zone-proxy`: the long-running server processes. */
import { pathToFileURL } from 'node:url';
import type { CliCommand } from '../shared/command.ts';
import { modulePath } from '../../../bin/installation.ts';
import { commandAction } from '../../terminal/output.ts';
import { Option } from 'commander';

/** Commands that run a server. The CLI does not trace them: a worker sets up its own tracing, and the others have none. */
export const SERVER_COMMANDS: readonly string[] = ['serve', 'worker', 'zone-proxy'];

interface WorkerFlags {
  readonly cluster?: string;
  readonly host?: string;
  readonly takeOver?: boolean;
  readonly metrics?: string;
  readonly record?: string;
}

interface ServerModule {
  readonly run: (args: readonly string[]) => Promise<void>;
}

export function addServerCommands(program: CliCommand): void {
  program
    .command('worker')
    .description('run a Temporal worker, which executes operations')
    .example('worker', 'Run all Temporal worker roles in one process')
    .example('worker --host aws --metrics 127.0.0.1:9464', 'Run only the AWS activities, with metrics')
    .option(
      '--host <roles>',
      'comma-separated Temporal worker roles to run (default: workflows,aws,pki,keeper)',
    )
    .option(
      '--take-over',
      "start new operations on this Temporal worker's version, even if a newer one is current",
    )
    .option(
      '--metrics <address:port>',
      'serve Prometheus metrics at this address (default: $ZONEWRIGHT_METRICS)',
    )
    .option('--record <file>', 'log each AWS call to this file, without payloads, secrets or account numbers')
    .addOption(
      new Option(
        '--cluster <name>',
        'run only the Temporal worker of a cluster that was attached on this machine',
      ).conflicts(['host', 'takeOver', 'record']),
    )
    .action(
      commandAction((_output, flags: WorkerFlags) =>
        serve(
          flags.cluster === undefined ? 'workers/run-worker.ts' : 'workers/run-cluster-worker.ts',
          argumentsOf(flags),
        ),
      ),
    );
  program
    .command('zone-proxy')
    .description("run the proxy that connects the zones' Temporal workers to Temporal")
    .example('zone-proxy')
    .action(commandAction(() => serve('workers/run-zone-proxy.ts', [])));
}

function argumentsOf({ host, takeOver, metrics, record, cluster }: WorkerFlags): string[] {
  const values = Object.entries({ host, metrics, record, cluster }).filter(
    ([, value]) => value !== undefined,
  );
  return [...values.map(([name, value]) => `--${name}=${value}`), ...(takeOver ? ['--take-over'] : [])];
}

/** Runs a server in this process. Its module is loaded by path, because `clients/` must not import `workers/`. */
async function serve(source: string, args: readonly string[]): Promise<void> {
  const { run } = (await import(pathToFileURL(modulePath(source)).href)) as ServerModule;
  await run(args);
}
