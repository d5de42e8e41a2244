/** `zonewright migrate`: brings a zone that an earlier release created up to this one. */
import type { Command } from 'commander';
import type { MigrateOptions } from '../../requests/migrate-zone.ts';
import { startsOperation } from '../shared/operation-command.ts';

export function addMigrateCommand(program: Command): void {
  startsOperation(
    program
      .command('migrate')
      .argument('<zone>', 'e.g. zone03')
      .option(
        '--image <image>',
        'AMI id, recipe folder or builtin:zone (default: builtin:zone, if the zone uses it)',
      )
      .option('--directors-down', 'do not wait for the directors (default: if most of them are not running)')
      .description(
        'update a zone after an upgrade of zonewright: CAs, schedules, and a new image for its borders',
      ),
    async (sources, zone: string, options: MigrateOptions) =>
      (await import('../../requests/migrate-zone.ts')).prepareMigrateZone(sources, zone, options),
  );
}
