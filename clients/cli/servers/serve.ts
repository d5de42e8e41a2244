/** `zonewright serve`: runs the whole control plane on one machine. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ServeSettings } from '../../serve/processes.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';

const DEFAULT_NOTIFY_FILE = 'notify.yaml';

interface ServeFlags {
  readonly health: string;
  readonly metrics: string;
  readonly workerMetrics: string;
  readonly notify?: string;
  readonly systemd?: true;
}

export function addServeCommand(program: CliCommand): void {
  program
    .command('serve')
    .description('run all servers on this machine, with an embedded Temporal if the context has no other')
    .option('--health <address:port>', 'address of the health endpoint, /healthz', '127.0.0.1:9466')
    .option('--metrics <address:port>', 'address of the metrics about operations and zones', '127.0.0.1:9465')
    .option('--worker-metrics <address:port>', "address of the Temporal worker's metrics", '127.0.0.1:9464')
    .option(
      '--notify <file>',
      `notification config file (default: $ZONEWRIGHT_NOTIFY, or ${DEFAULT_NOTIFY_FILE} if it exists)`,
    )
    .option('--systemd', 'print a systemd unit that runs this command, and exit')
    .example('serve')
    .example('serve --systemd', 'Print a systemd unit')
    .action(commandAction(serve));
}

async function serve(output: Output, flags: ServeFlags): Promise<void> {
  const settings = await readSettings(flags);
  if (flags.systemd) {
    const { droppedVariableWarnings, renderSystemdUnit } = await import('../../serve/systemd-unit.ts');
    const text = renderSystemdUnit(settings);
    for (const warning of droppedVariableWarnings(settings)) output.progress(`warning: ${warning}`);
    output.result({ format: 'text/1', text }, text);
    return;
  }
  const { isBackupOnlyContext } = await import('../../../domain/context.ts');
  if (isBackupOnlyContext(settings.context))
    (await import('../../../connections/small-heap.ts')).keepHeapSmall();
  const { runControlPlane } = await import('../../serve/control-plane.ts');
  await runControlPlane(settings, {
    log: (line) => output.progress(line),
    onReady: (healthUrl) =>
      output.result(
        { format: 'serve/1', context: settings.context.name, healthUrl },
        `Serving context "${settings.context.name}"; health at ${healthUrl}`,
      ),
  });
}

/** Reads and validates all configuration, so that a mistake is reported before any process starts. */
async function readSettings({
  health,
  metrics,
  workerMetrics,
  notify,
  systemd,
}: ServeFlags): Promise<ServeSettings> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { parseAddress } = await import('../../serve/addresses.ts');
  const { listenAddresses } = await import('../../serve/processes.ts');
  const file =
    notify ??
    (process.env['ZONEWRIGHT_NOTIFY'] || (existsSync(DEFAULT_NOTIFY_FILE) ? DEFAULT_NOTIFY_FILE : undefined));
  const settings = {
    context: loadContext(),
    health,
    metrics,
    workerMetrics,
    notifyFile: file === undefined ? undefined : resolve(file),
    slack: Boolean(process.env['ZONEWRIGHT_SLACK_POLICY']),
  };
  for (const address of listenAddresses(settings)) parseAddress(address);
  // The checks below read secrets, which a unit gets from its environment file.
  if (systemd) return settings;
  (await import('../../../connections/backup-ping.ts')).assertPingUrlsValid();
  if (file !== undefined) await (await import('../../notify/settings.ts')).readNotificationReceivers(file);
  // oxlint-disable-next-line no-restricted-imports -- this command starts the bot
  if (settings.slack) (await import('../../slack/settings.ts')).slackSettings();
  return settings;
}
