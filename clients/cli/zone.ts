/** `zonewright zone`: plan, create, look at and destroy zones. */
import type { Command } from 'commander';
import { verb } from '../terminal/output.ts';
import { percent } from './numbers.ts';
import type { Prepare } from './perform.ts';
import { plansOperation, startsOperation } from './start-verb.ts';
import { addZoneLogs } from './logs.ts';
import { addDelegationCommand } from './zone-delegation.ts';
import { addAccessCommands } from './zone-access.ts';
import type { ShowOptions } from './zone-show.ts';
import { addUpgradeCommand } from './zone-upgrade.ts';
import { addAdoptCommand } from './zone-adopt.ts';
import { addHealthCommands } from './zone-health.ts';
import { addWatchCommand } from './zone-watch.ts';
import { listZones } from './zone-list.ts';

const FILE = 'a zone file, e.g. examples/zone.yaml';

export function addZoneCommands(program: Command): void {
  const zone = program.command('zone').description('zones: plan, create, look, enter, destroy');

  const create: Prepare<[file: string]> = async (sources, file) =>
    (await import('../requests/create-zone.ts')).prepareCreateZone(sources, file);

  plansOperation(
    zone
      .command('plan')
      .argument('<file>', FILE)
      .option('--svg', 'a picture of it instead')
      .description('say what a zone would be made of; change nothing'),
    create,
  );

  startsOperation(
    zone
      .command('create')
      .argument('<file>', FILE)
      .description('create a zone; bakes its image first where there is none'),
    create,
  );

  zone
    .command('list')
    .option('--all', 'also destroyed ones')
    .description('zones of the environment')
    .action(verb(listZones));

  zone
    .command('show')
    .argument('<zone>', 'e.g. zone03')
    .option('--parts', 'also everything that it is made of')
    .option('--svg', 'a picture of it instead')
    .description('how a zone is: health, versions, addresses, machines, services, backups, questions')
    .action(
      verb(async (output, name: string, options: ShowOptions) =>
        (await import('./zone-show.ts')).printZone(output, name, options),
      ),
    );

  startsOperation(
    zone
      .command('update')
      .argument('<file>', FILE)
      .option('--svg', 'a picture of its plan; changes nothing')
      .option(
        '--image',
        'also to the image that its recipe makes now; otherwise the zone keeps the one it has',
      )
      .description(
        'bring machines, ports, labels and tags of a zone to what its file says; --plan names what would change',
      ),
    async (sources, file: string, wish: { readonly image?: true }) =>
      (await import('../requests/update-zone.ts')).prepareUpdateZone(sources, file, wish),
  );

  startsOperation(
    zone
      .command('destroy')
      .argument('<zone>', 'e.g. zone03')
      .description('destroy a zone and prove that nothing is left'),
    async (sources, name: string) =>
      (await import('../requests/destroy-zone.ts')).prepareDestroyZone(sources, name),
  );

  startsOperation(
    zone
      .command('promote')
      .argument('<zone>', 'e.g. zone03')
      .option('--share <percent>', 'of those who come; the others go where the names lead now', percent)
      .option('--withdraw', 'lead the names nowhere instead, before their zone is destroyed')
      .description('lead the names of the environment to a zone'),
    async (sources, name: string, wish: { readonly withdraw?: boolean; readonly share?: number }) =>
      (await import('../requests/promote-zone.ts')).preparePromoteZone(sources, name, wish),
  );

  startsOperation(
    zone
      .command('wipe')
      .argument('<zone>', 'e.g. zone03')
      .description('remove what bears the tags of a zone whose manifest is lost; --plan names it'),
    async (sources, name: string) =>
      (await import('../requests/wipe-zone.ts')).prepareWipeZone(sources, name),
  );
  addDelegationCommand(zone);
  addUpgradeCommand(zone);
  addAdoptCommand(zone);
  addHealthCommands(zone);
  addWatchCommand(zone);
  addAccessCommands(zone);
  addZoneLogs(zone);
}
