/** `zonewright sandbox`: manages the local environment of Temporal, an emulated AWS and containers as machines. */
import { InvalidArgumentError, Option } from 'commander';
import { formatDuration } from '../../../domain/durations.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type { SimulatedAwsProfileName } from '../../../sandbox/aws/proxy/profiles.ts';
import type { SandboxOptions } from '../../../sandbox/prepare.ts';
import { confirm } from '../../terminal/confirm.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';
import { parsePort } from '../shared/numbers.ts';

export function addSandboxCommands(program: CliCommand): void {
  const sandbox = program.command('sandbox').description('run Temporal and an emulated AWS on this computer');

  sandbox
    .command('up')
    .option('--base-port <port>', 'use consecutive ports from this one (default: any free ports)', parsePort)
    .addOption(
      new Option(
        '--aws <profile>',
        'behaviour of the emulated AWS; "hostile" imitates a new account with slow, unreliable APIs',
      )
        .choices(['usual', 'hostile'] satisfies SimulatedAwsProfileName[])
        .default('usual' satisfies SimulatedAwsProfileName),
    )
    .option(
      '--speed <times>',
      "shorten the emulated AWS's delays, and the Temporal workers' waits for them, by this factor, from 1 to 100",
      speed,
    )
    .option('--foreground', 'keep running until interrupted, then stop the sandbox')
    .description('start the sandbox and wait until it is ready')
    .example('sandbox up --speed 5')
    .action(
      commandAction(
        async (output, { foreground, ...options }: SandboxOptions & { readonly foreground?: boolean }) => {
          await bringUp(output, options);
          await printStatus(output);
          if (foreground === true) await stopOnSignal();
        },
      ),
    );

  sandbox
    .command('down')
    .description('stop the sandbox and delete its state, except the layers of baked images')
    .example('sandbox down')
    .action(
      commandAction(async (output) => {
        const { stopSandbox } = await import('../../../sandbox/down.ts');
        const stopped = await stopSandbox();
        output.result(
          { format: 'stopped-sandbox/1', stopped },
          stopped ? 'The sandbox is down' : 'There was no sandbox',
        );
      }),
    );

  sandbox
    .command('status')
    .description("show the sandbox's processes, addresses and disk usage")
    .example('sandbox status')
    .action(commandAction(printStatus));

  sandbox
    .command('reset')
    .option('--yes', 'do not ask for confirmation')
    .description('stop the sandbox and delete all its state, including baked images')
    .example('sandbox reset --yes')
    .action(
      commandAction(async (output, { yes }: { yes?: boolean }) => {
        await confirm(output, { question: 'Remove the sandbox with the images baked in it?', yes });
        const { resetSandbox } = await import('../../../sandbox/reset.ts');
        const removed = await resetSandbox();
        output.result(
          { format: 'removed-sandbox/1', removed },
          removed ? 'The sandbox was deleted' : 'There was no sandbox',
        );
      }),
    );
}

/** Starts the sandbox and reports each step on stderr. Ctrl-C stops the processes that were started. */
async function bringUp(output: Output, options: SandboxOptions): Promise<void> {
  const { bringSandboxUp } = await import('../../../sandbox/up.ts');
  await runInterruptible((signal) =>
    bringSandboxUp({
      signal,
      ...options,
      onProgress: ({ step, state, message, elapsedMs }) => {
        if (state === 'done') output.progress(`✓ ${step} (${formatDuration(elapsedMs)})`);
        else if (message !== undefined) output.progress(`  ${step}: ${message}`);
      },
    }),
  );
}

/** Runs `body` with an AbortSignal. SIGINT and SIGTERM abort the signal instead of exiting, so `body` can clean up. */
export async function runInterruptible<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController();
  const stop = (): void => interrupted.abort();
  process.once('SIGINT', stop);
  process.once('SIGTERM', stop);
  try {
    return await body(interrupted.signal);
  } finally {
    process.off('SIGINT', stop);
    process.off('SIGTERM', stop);
  }
}

async function stopOnSignal(): Promise<void> {
  const { stopSandbox } = await import('../../../sandbox/down.ts');
  const alive = setInterval(() => undefined, 60_000);
  await waitForShutdownSignal();
  clearInterval(alive);
  await stopSandbox();
}

async function printStatus(output: Output): Promise<void> {
  const { getSandboxStatus } = await import('../../../sandbox/status.ts');
  const found = await getSandboxStatus();
  const { sandbox, processes } = found;
  const lines = [`sandbox   ${found.state}`, `home      ${found.home} (${mebibytes(found.diskBytes)})`];
  if (found.repair !== undefined) lines.push(`repair    ${found.repair}`);
  if (sandbox) {
    lines.push(`Temporal  ${sandbox.temporalAddress}, UI ${sandbox.temporalUi}`);
    lines.push(`metrics   http://${sandbox.workerMetrics}/metrics (Temporal workers)`);
    lines.push(`AWS       ${sandbox.awsEndpoint} (${sandbox.region}, account ${sandbox.accountId})`);
    lines.push(`store     ${sandbox.bucket}, zones under ${sandbox.environmentDomain}`, '');
  }
  const rows = processes.map(({ name, pid, alive, residentBytes, log }) => [
    name,
    String(pid),
    alive ? 'running' : 'dead',
    residentBytes === undefined ? '' : mebibytes(residentBytes),
    log,
  ]);
  if (rows.length > 0) lines.push(formatTable(['process', 'pid', 'state', 'memory', 'log'], rows));
  output.result({ format: 'sandbox/1', ...found }, lines.join('\n'));
}

const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;

function speed(text: string): number {
  const times = Number(text);
  if (times >= 1 && times <= 100) return times;
  throw new InvalidArgumentError('Expected a number from 1 to 100.');
}
