/** `zonewright migrate`: gives a zone borders of this release. */
import type { CliCommand } from '../shared/command.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';

export function addMigrateCommand(program: CliCommand): void {
  setStartOperationAction(
    'MigrateZone',
    program
      .command('migrate')
      .argument('<zone>', 'zone name')
      .option(
        '--image <image>',
        'AMI id, recipe folder or builtin:zone (default: builtin:zone, if the zone uses it)',
      )
      .option(
        '--directors-down',
        'migrate without waiting for the directors (automatic if most directors are not running)',
      )
      .description("update a zone's CAs, schedules and borders after upgrading zonewright")
      .example('migrate zone03 --plan', 'Preview the migration'),
  );
}
