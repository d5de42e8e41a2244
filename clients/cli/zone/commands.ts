/** `zonewright zone`: plan, create, look at and destroy zones. */
import type { Command } from 'commander';
import type { UpgradeOptions } from '../../requests/upgrade-zone.ts';
import { table, verb, type Output } from '../../terminal/output.ts';
import { addZoneLogs } from '../logs/commands.ts';
import { percent } from '../shared/numbers.ts';
import { parseDurationOrZero } from '../shared/operation-options.ts';
import type { Prepare } from '../shared/perform.ts';
import { plansOperation, startsOperation } from '../shared/operation-command.ts';
import { addAccessCommands } from './access.ts';
import { addHealthCommands } from './health.ts';
import { listZones, type ShowOptions } from './show.ts';
import { addWatchCommand } from './watch.ts';

const FILE = 'a zone file, e.g. examples/zone.yaml';

export function addZoneCommands(program: Command): void {
  const zone = program.command('zone').description('zones: plan, create, look, enter, destroy');

  const create: Prepare<[file: string]> = async (sources, file) =>
    (await import('../../requests/create-zone.ts')).prepareCreateZone(sources, file);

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
        (await import('./show.ts')).printZone(output, name, options),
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
      (await import('../../requests/update-zone.ts')).prepareUpdateZone(sources, file, wish),
  );

  startsOperation(
    zone
      .command('destroy')
      .argument('<zone>', 'e.g. zone03')
      .description('destroy a zone and prove that nothing is left'),
    async (sources, name: string) =>
      (await import('../../requests/destroy-zone.ts')).prepareDestroyZone(sources, name),
  );

  startsOperation(
    zone
      .command('promote')
      .argument('<zone>', 'e.g. zone03')
      .option('--share <percent>', 'of those who come; the others go where the names lead now', percent)
      .option('--withdraw', 'lead the names nowhere instead, before their zone is destroyed')
      .description('lead the names of the environment to a zone'),
    async (sources, name: string, wish: { readonly withdraw?: boolean; readonly share?: number }) =>
      (await import('../../requests/promote-zone.ts')).preparePromoteZone(sources, name, wish),
  );

  startsOperation(
    zone
      .command('wipe')
      .argument('<zone>', 'e.g. zone03')
      .description('remove what bears the tags of a zone whose manifest is lost; --plan names it'),
    async (sources, name: string) =>
      (await import('../../requests/wipe-zone.ts')).prepareWipeZone(sources, name),
  );
  addDelegationCommand(zone);
  addUpgradeCommand(zone);
  addAdoptCommand(zone);
  addHealthCommands(zone);
  addWatchCommand(zone);
  addAccessCommands(zone);
  addZoneLogs(zone);
}

// `zonewright zone adopt`: a zone goes on with another Temporal.

const addAdoptCommand = (zone: Command): Command =>
  startsOperation(
    zone
      .command('adopt')
      .argument('<zone>', 'e.g. zone03')
      .option('--remove', 'also remove what bears its tags and is in no manifest')
      .description('take a zone over that Temporal has forgotten; --plan says what is left of it'),
    async (sources, name: string, wish: { readonly remove?: true }) =>
      (await import('../../requests/adopt-zone.ts')).prepareAdoptZone(sources, name, wish),
  );

// `zonewright zone upgrade`: puts a new zone in the place of another.

function addUpgradeCommand(zone: Command): void {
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
    async (sources, name: string, wish: UpgradeOptions) =>
      (await import('../../requests/upgrade-zone.ts')).prepareUpgradeZone(sources, name, wish),
  );
}

// `zonewright zone delegation`: the records that others may add before there is any zone.

const addDelegationCommand = (zone: Command): void =>
  void zone
    .command('delegation')
    .description(
      'NS records by which the domain above finds the zones of this account, to be added before they are there',
    )
    .action(verb(print));

async function print(output: Output): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { delegations } = await import('../../zones/naming.ts');
  const { zoneFileLines } = await import('../../../domain/resources/dns-records.ts');
  const context = loadContext();
  const document = await withAws(context, (aws) => delegations(context, aws));
  const rows = document.zones.map(({ domain, parent, actual, record }) => [
    domain,
    parent?.name ?? 'unknown',
    actual.join() === record.values.join() ? 'there' : actual.length === 0 ? 'to add' : 'to change',
  ]);
  const missing = document.zones.filter(({ actual, record }) => actual.join() !== record.values.join());
  output.result(
    { format: 'delegations/1', ...document },
    [
      table(['zone', 'in the zone of', 'records'], rows),
      ...missing.map(({ record }) => zoneFileLines(record).join('\n')),
    ].join('\n\n'),
  );
}
