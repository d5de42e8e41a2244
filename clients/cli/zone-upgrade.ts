/** `zonewright zone upgrade`: puts a new zone in the place of another. */
import type { Command } from 'commander';
import type { UpgradeWish } from '../requests/upgrade-zone.ts';
import { parseDurationOrZero } from './operation-options.ts';
import { startsOperation } from './start-verb.ts';

export function addUpgradeCommand(zone: Command): void {
  startsOperation(
    zone
      .command('upgrade')
      .argument('<zone>', 'the one that is replaced, e.g. zone03')
      .option('--file <zone-file>', 'the new zone; without it as the old one, under the next free number')
      .option('--image <ami>', 'image of the new zone, whatever its file says')
      .option(
        '--soak <duration>',
        'how long it has to serve before the old one may go, e.g. 10m',
        parseDurationOrZero,
      )
      .option(
        '--lose-volumes',
        'also where the old zone has persistent volumes that nobody has declared recreatable',
      )
      .option('--svg', 'a picture of the new zone; changes nothing')
      .description('put a new zone in the place of another; until that one is destroyed, an abort goes back'),
    async (sources, name: string, wish: UpgradeWish) =>
      (await import('../requests/upgrade-zone.ts')).prepareUpgradeZone(sources, name, wish),
  );
}
