/** `zonewright sandbox`: a small data centre on this computer. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { ProfileName } from '../../../sandbox/aws/proxy/profiles.ts';
import type { Wishes } from '../../../sandbox/prepare.ts';
import { confirm } from '../../terminal/confirm.ts';
import { duration, table, verb, type Output } from '../../terminal/output.ts';
import { untilTold } from '../../until-told.ts';
import { portNumber } from '../shared/numbers.ts';

export function addSandboxCommands(program: Command): void {
  const sandbox = program.command('sandbox').description('a small data centre on this computer');

  sandbox
    .command('up')
    .option('--base-port <port>', 'first of consecutive ports to use, instead of free ones', portNumber)
    .addOption(
      new Option('--aws <profile>', 'how AWS treats the account: hostile is as a new one on a bad day')
        .choices(['usual', 'hostile'] satisfies ProfileName[])
        .default('usual' satisfies ProfileName),
    )
    .option(
      '--speed <times>',
      'let what AWS does, and what workers wait for it, take so many times less',
      speed,
    )
    .option('--foreground', 'stay until it is ended by a signal, and take the sandbox down then')
    .description('start it; returns when everything answers')
    .action(
      verb(async (output, { foreground, ...wishes }: Wishes & { readonly foreground?: boolean }) => {
        await bringUp(output, wishes);
        await printStatus(output);
        if (foreground === true) await untilEnded();
      }),
    );

  sandbox
    .command('down')
    .description('stop it; leaves nothing but the layers of baked images')
    .action(
      verb(async (output) => {
        const { down } = await import('../../../sandbox/down.ts');
        const stopped = await down();
        output.result(
          { format: 'stopped-sandbox/1', stopped },
          stopped ? 'The sandbox is down' : 'There was no sandbox',
        );
      }),
    );

  sandbox.command('status').description('processes, addresses, machines, disk').action(verb(printStatus));

  sandbox
    .command('reset')
    .option('--yes', 'do not ask')
    .description('stop it and forget baked images too')
    .action(
      verb(async (output, { yes }: { yes?: boolean }) => {
        await confirm(output, { question: 'Remove the sandbox with the images baked in it?', yes });
        const { reset } = await import('../../../sandbox/reset.ts');
        const removed = await reset();
        output.result(
          { format: 'removed-sandbox/1', removed },
          removed ? 'The sandbox is gone' : 'There was no sandbox',
        );
      }),
    );
}

/** Starts the sandbox and reports each step on stderr; Ctrl-C takes down what was started. */
async function bringUp(output: Output, wishes: Wishes): Promise<void> {
  const { up } = await import('../../../sandbox/up.ts');
  await interruptible((signal) =>
    up({
      signal,
      ...wishes,
      onProgress: ({ step, state, message, elapsedMs }) => {
        if (state === 'done') output.progress(`✓ ${step} (${duration(elapsedMs)})`);
        else if (message !== undefined) output.progress(`  ${step}: ${message}`);
      },
    }),
  );
}

/** While `body` runs, SIGINT and SIGTERM abort its signal instead of ending the process, so that it can clean up. */
export async function interruptible<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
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

async function untilEnded(): Promise<void> {
  const { down } = await import('../../../sandbox/down.ts');
  const alive = setInterval(() => undefined, 60_000);
  await untilTold();
  clearInterval(alive);
  await down();
}

async function printStatus(output: Output): Promise<void> {
  const { status } = await import('../../../sandbox/status.ts');
  const found = await status();
  const { sandbox, processes } = found;
  const lines = [`sandbox   ${found.state}`, `home      ${found.home} (${mebibytes(found.diskBytes)})`];
  if (found.repair !== undefined) lines.push(`repair    ${found.repair}`);
  if (sandbox) {
    lines.push(`Temporal  ${sandbox.temporalAddress}, UI ${sandbox.temporalUi}`);
    lines.push(`metrics   http://${sandbox.workerMetrics}/metrics (of the workers)`);
    lines.push(`AWS       ${sandbox.awsEndpoint} (${sandbox.region}, account ${sandbox.accountId})`);
    lines.push(`store     ${sandbox.bucket}, zones below ${sandbox.environmentDomain}`, '');
  }
  const rows = processes.map(({ name, pid, alive, residentBytes, log }) => [
    name,
    String(pid),
    alive ? 'running' : 'dead',
    residentBytes === undefined ? '' : mebibytes(residentBytes),
    log,
  ]);
  if (rows.length > 0) lines.push(table(['process', 'pid', 'state', 'memory', 'log'], rows));
  output.result({ format: 'sandbox/1', ...found }, lines.join('\n'));
}

const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;

function speed(text: string): number {
  const times = Number(text);
  if (times >= 1 && times <= 100) return times;
  throw new InvalidArgumentError('Expected a number from 1 to 100.');
}
