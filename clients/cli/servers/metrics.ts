/** `zonewright metrics`: what Prometheus asks of an environment. */
import type { Command } from 'commander';
import { withTemporal } from '../../../connections/session.ts';
import { verb, type Output } from '../../terminal/output.ts';

export function addMetricsCommands(program: Command): void {
  const metrics = program
    .command('metrics')
    .description('operations, workers and backups as metrics for Prometheus, and whom it asks of services');
  metrics
    .command('targets')
    .argument('<zone>')
    .description('monitoring_endpoints of its services, as "file_sd_configs" read them')
    .action(verb(printTargets));
  metrics
    .command('serve')
    .option('--listen <address>', 'where Prometheus finds them', '127.0.0.1:9465')
    .description('serve them until it is ended; docs/monitoring.md says what each means')
    .action(verb(serve));
}

const printTargets = (output: Output, zone: string): Promise<void> =>
  withTemporal(async (session) => {
    const { readTargets } = await import('../../metrics/targets.ts');
    const targets = await readTargets(session, zone);
    const text = JSON.stringify(targets, undefined, 2);
    output.result({ format: 'text/1', text }, text);
  });

async function serve(output: Output, { listen }: { readonly listen: string }): Promise<void> {
  const { Exporter, serveMetrics } = await import('../../metrics/exporter.ts');
  const { untilTold } = await import('../../until-told.ts');
  await withTemporal(async (session) => {
    const log = (line: string) => output.progress(line);
    const server = await serveMetrics(new Exporter(session, log), listen);
    log(`metrics of "${session.context.name}" at http://${listen}/metrics`);
    await untilTold();
    server.close();
    server.closeAllConnections();
  });
}
