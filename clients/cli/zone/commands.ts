/** `zonewright zone`: the command group, and the commands that create, change and destroy zones. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output, createOutput } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type { HostScriptOptions } from '../../hosts/host-script.ts';
import { addZoneLogsCommand } from '../logs/commands.ts';
import { addZoneAuditCommand } from './audit.ts';
import { parsePercent } from '../shared/numbers.ts';
import {
  bootLogOption,
  parseDuration,
  parseDurationOrZero,
  asText,
  MAP_REGISTRY,
} from '../shared/operation-options.ts';
import {
  setPrintPlanAction,
  setStartOperationAction,
  setHostScriptAction,
  type InputAdapter,
} from '../shared/operation-command.ts';
import { addAccessCommands } from './access.ts';
import { addHealthCommands } from './health.ts';
import type { ZoneShowOptions } from './show.ts';
import { addWatchCommand } from './watch.ts';
import { ClientError } from '../../../connections/errors.ts';
import { Option, type Command } from 'commander';

const FILE = 'zone file';
const CREATE_TYPES = ['CreateZone', 'RecoverZone'] as const;
const FROM_BACKUP = [
  '--from-backup <source>',
  "fill the zone with the objects and services of a backup: ZONE for that zone's newest proven one, or ZONE/BACKUP",
] as const;

const create: InputAdapter = ({ fromBackup, mapRegistry }) => {
  if (fromBackup !== undefined) return { type: 'RecoverZone' };
  if (mapRegistry === undefined) return { type: 'CreateZone' };
  throw new ClientError('usage', 'Cannot use --map-registry without a backup', {
    expectation: '--from-backup',
  });
};

const beforeAction =
  (name: 'applySshFrom' | 'offerOwnAddress') =>
  async (command: Command): Promise<void> =>
    (await import('./ssh-from.ts'))[name](
      createOutput(command.opts()),
      String(command.args[0]),
      command.opts(),
    );

export function addZoneCommands(program: CliCommand): void {
  const zone = program.command('zone').description('create, inspect, access, upgrade and destroy zones');

  setPrintPlanAction(
    CREATE_TYPES,
    zone
      .command('plan')
      .argument('<file>', FILE)
      .option(...FROM_BACKUP)
      .option(...MAP_REGISTRY)
      .option('--svg', 'print the plan as an SVG diagram')
      .description('preview the resources and cost of a new zone')
      .example('zone plan zone.yaml'),
    create,
  );

  setStartOperationAction(
    CREATE_TYPES,
    zone
      .command('create')
      .argument('<file>', FILE)
      .option(...FROM_BACKUP)
      .option(...MAP_REGISTRY)
      .addOption(bootLogOption())
      .hook('preAction', beforeAction('offerOwnAddress'))
      .description('create a zone, baking its image first if necessary')
      .example('zone create zone.yaml')
      .example('zone create zone.yaml --from-backup zone03', 'Recover zone03 from its newest proven backup')
      .example(
        'zone create zone.yaml --ask --detach',
        'Start it now, and approve it later with "op approve" or in Slack',
      ),
    create,
  );

  setHostScriptAction(
    'CreateZone',
    zone
      .command('genesis-script')
      .argument('<file>', 'zone file with a "hosts" section (for machines outside EC2)')
      .option('--address <address>', 'IP address of the external host (required)')
      .option('--out <folder>', 'folder to write the genesis script to (default: genesis-<zone>)')
      .option('--expires <duration>', 'lifetime of the join token (default: 1h)', parseDuration)
      .description(
        'create a zone whose first director is a host outside EC2, and write the script for that host',
      )
      .example('zone genesis-script zone.yaml --address 192.168.10.5'),
    async (sources, file: string, options: HostScriptOptions) =>
      (await import('../../hosts/genesis-script.ts')).prepareGenesisScript(sources, file, options),
  );

  zone
    .command('list')
    .option('--all', 'include destroyed zones')
    .description("list the environment's zones and attached clusters")
    .example('zone list')
    .action(
      commandAction(async (output, options: { all?: boolean }) =>
        (await import('./show.ts')).listZones(output, options),
      ),
    );

  zone
    .command('show')
    .argument('<zone>', 'zone name')
    .option('--parts', "also list the zone's resources")
    .option('--svg', 'print the zone as an SVG diagram')
    .description("show a zone's health, versions, addresses, machines, services, backups and open operations")
    .example('zone show zone03')
    .action(
      commandAction(async (output, name: string, options: ZoneShowOptions) =>
        (await import('./show.ts')).printZone(output, name, options),
      ),
    );

  setStartOperationAction(
    'UpdateZone',
    zone
      .command('update')
      .argument('<file>', FILE)
      .option('--svg', 'print the plan as an SVG diagram and change nothing')
      .option(
        '--image',
        "also move the machines to the image that the zone's recipe currently builds (default: keep the current image)",
      )
      .option(
        '--security-updates',
        "like --image, but bake the image again with the distribution's security updates",
      )
      .addOption(bootLogOption())
      .option(
        '--zone-proxy',
        "also connect the borders to the context's zone proxy (default: keep the current address and CA)",
      )
      .addOption(
        new Option(
          '--ssh-from <cidrs>',
          'first add these comma-separated ranges to "border.sshFrom" in the file, for kubectl, logs and SSH',
        )
          .argParser((text: string, earlier?: string) => (earlier ? `${earlier},${text}` : text))
          .conflicts(['plan', 'svg']),
      )
      .hook('preAction', beforeAction('applySshFrom'))
      .option('--reapply <name...>', 'apply these entries of "resources" even if they seem unchanged')
      .option(
        '--health-timeout <duration>',
        'stop if workloads are not healthy this long after a wave of worker nodes (default: 10m)',
        asText(parseDuration),
      )
      .option(
        '--window <window>',
        'make changes only in this weekly window, e.g. "Sat,Sun 02:00-06:00 Europe/Berlin" (default: any time)',
      )
      .description("update a zone's machines, settings and resources to match its zone file")
      .example('zone update zone.yaml --plan', 'Preview the changes')
      .example('zone update zone.yaml --image', 'Apply the changes and move to a new image')
      .example('zone update zone.yaml --zone-proxy', 'Follow the zone proxy to a new address or CA'),
  );

  setStartOperationAction(
    'DestroyZone',
    zone
      .command('destroy')
      .argument('<zone>', 'zone name')
      .description('destroy a zone and verify that none of its resources remain')
      .example('zone destroy zone03'),
  );

  setStartOperationAction(
    'PromoteZone',
    zone
      .command('promote')
      .argument('<zone>', 'zone name')
      .option(
        '--share <percent>',
        'percentage of DNS traffic to send to this zone; the rest stays with the zone that receives it now',
        parsePercent,
      )
      .option(
        '--withdraw',
        'delete the DNS records instead, e.g. before destroying the zone that they point at',
      )
      .description("point the environment's DNS records at a zone")
      .example('zone promote zone04 --share 10', 'Send 10% of the traffic to zone04')
      .example('zone promote zone04', 'Send all traffic to zone04'),
  );

  setStartOperationAction(
    'WipeZone',
    zone
      .command('wipe')
      .argument('<zone>', 'zone name')
      .description('delete a zone whose zone manifest is lost, finding its AWS resources by their tags')
      .example('zone wipe zone03 --plan', 'List what would be deleted'),
  );
  addDelegationCommand(zone);
  addUpgradeCommand(zone);
  addAdoptCommand(zone);
  addHealthCommands(zone);
  addWatchCommand(zone);
  addAccessCommands(zone);
  addZoneLogsCommand(zone);
  addZoneAuditCommand(zone);
}

const addAdoptCommand = (zone: CliCommand): CliCommand =>
  setStartOperationAction(
    'AdoptZone',
    zone
      .command('adopt')
      .argument('<zone>', 'zone name')
      .option('--remove', "also delete resources that have the zone's tags but are not in a zone manifest")
      .description("take over an existing zone after Temporal's data was lost or replaced")
      .example('zone adopt zone03 --plan', 'Show what remains of the zone'),
  );

function addUpgradeCommand(zone: CliCommand): void {
  setStartOperationAction(
    'UpgradeZone',
    zone
      .command('upgrade')
      .argument('<zone>', 'name of the zone to replace')
      .option(
        '--file <zone-file>',
        'zone file of the new zone (default: a copy of the old zone, with the next free number)',
      )
      .option('--image <ami>', 'image of the new zone, overriding its zone file')
      .option(
        '--soak <duration>',
        'how long the new zone must serve traffic before the old one can be destroyed (default: 10m)',
        asText(parseDurationOrZero),
      )
      .option(
        '--lose-volumes',
        'proceed even if the old zone has persistent volumes that are not declared recreatable',
      )
      .option('--carry-objects', "copy the old zone's Kubernetes objects to the new zone, through a backup")
      .option('--svg', 'print the new zone as an SVG diagram and change nothing')
      .description(
        'replace a zone with a new one (blue/green); aborting rolls back, unless destruction of the old zone has begun',
      )
      .example('zone upgrade zone03 --file zone04.yaml --soak 1h'),
  );
}

const addDelegationCommand = (zone: CliCommand): void =>
  void zone
    .command('delegation')
    .description('print the NS records to add to the parent domain, even before the zones exist')
    .example('zone delegation')
    .action(commandAction(printDelegations));

async function printDelegations(output: Output): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { listDelegations } = await import('../../../planning/zones/naming.ts');
  const { zoneFileLines } = await import('../../../domain/resources/dns-records.ts');
  const context = loadContext();
  const document = await withAws(context, (aws) => listDelegations(context, aws));
  const rows = document.zones.map(({ domain, parent, actual, record }) => [
    domain,
    parent?.name ?? 'unknown',
    actual.join() === record.values.join() ? 'present' : actual.length === 0 ? 'to add' : 'to change',
  ]);
  const missing = document.zones.filter(({ actual, record }) => actual.join() !== record.values.join());
  output.result(
    { format: 'delegations/1', ...document },
    [
      formatTable(['zone', 'parent domain', 'records'], rows),
      ...missing.map(({ record }) => zoneFileLines(record).join('\n')),
    ].join('\n\n'),
  );
}
