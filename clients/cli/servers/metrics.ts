/** `zonewright metrics`: the Prometheus exporter and scrape targets. */
import type { CliCommand } from '../shared/command.ts';
import { withTemporal } from '../../../connections/session.ts';
import { commandAction, type Output } from '../../terminal/output.ts';

export function addMetricsCommands(program: CliCommand): void {
  const metrics = program.command('metrics').description('export Prometheus metrics and scrape targets');
  metrics
    .command('targets')
    .argument('<zone>', 'zone name')
    .description(
      'print the monitoring_endpoints of a zone\'s services in Prometheus\'s "file_sd_configs" format',
    )
    .example('metrics targets zone03')
    .action(commandAction(printTargets));
  metrics
    .command('serve')
    .option('--listen <address>', 'address and port to listen on', '127.0.0.1:9465')
    .description('serve metrics about operations, Temporal workers and backups')
    .example('metrics serve --listen 0.0.0.0:9465')
    .action(commandAction(serve));
}

const printTargets = (output: Output, zone: string): Promise<void> =>
  withTemporal(async (session) => {
    const { readScrapeTargets } = await import('../../metrics/targets.ts');
    const targets = await readScrapeTargets(session, zone);
    const text = JSON.stringify(targets, undefined, 2);
    output.result({ format: 'text/1', text }, text);
  });

async function serve(output: Output, { listen }: { readonly listen: string }): Promise<void> {
  const { MetricsExporter, serveMetrics } = await import('../../metrics/exporter.ts');
  const { waitForShutdownSignal } = await import('../../shutdown-signal.ts');
  await withTemporal(async (session) => {
    const log = (line: string) => output.progress(line);
    const server = await serveMetrics(new MetricsExporter(session, log), listen);
    log(`metrics of "${session.context.name}" at http://${listen}/metrics`);
    await waitForShutdownSignal();
    server.close();
    server.closeAllConnections();
  });
}
