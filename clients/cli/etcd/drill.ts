/** `zonewright etcd drill`: rehearses the recovery of a zone. */
import type { CliCommand } from '../shared/command.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';
import { parseDuration, asText, MAP_REGISTRY } from '../shared/operation-options.ts';

export function addDrillCommand(etcd: CliCommand): void {
  setStartOperationAction(
    'RecoveryDrill',
    etcd
      .command('drill')
      .argument('<zone>', 'zone name')
      .argument('[backup]', 'backup name, a unique part of it, or "latest"', 'latest')
      .option('--into <zone>', 'name of the temporary zone (default: a free one)')
      .option(...MAP_REGISTRY)
      .option(
        '--timeout <duration>',
        'fail if the services do not answer within this time (default: 2h)',
        asText(parseDuration),
      )
      .option(
        '--every <duration>',
        'create or update a schedule with this interval instead of running now',
        parseDuration,
      )
      .option('--cron <expression>', 'like --every, but at the times of a five-field cron expression')
      .option('--time-zone <name>', 'IANA time zone of --cron (default: UTC)')
      .description(
        'build a temporary zone from a backup, check its services, destroy it and report the recovery time',
      )
      .example('etcd drill zone03 --plan', 'Show what the temporary zone costs and can reach')
      .example('etcd drill zone03', 'Run a drill now')
      .example('etcd drill zone03 --cron "0 6 * * mon"', 'Run a drill every Monday'),
  );
}
