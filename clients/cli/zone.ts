/** `zonewright zone`: plan, create, look at and destroy zones. */
import type { Command } from 'commander';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';
import { table, verb } from '../terminal/output.ts';
import type { Output } from '../terminal/output.ts';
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

const FILE = 'a zone file, e.g. examples/zone.yaml';

export function addZoneCommands(program: Command): void {
  const zone = program.command('zone').description('zones: plan, create, look, enter, destroy');

  const create: Prepare<[file: string]> = async (sources, file) =>
    (await import('../requests/create-zone.ts')).prepareCreateZone(sources, file);

  plansOperation(
    zone
      .command('plan')
      .argument('<file>', FILE)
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
    .action(verb(list));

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
      .option(
        '--image',
        'also to the image that its recipe makes now; otherwise the zone keeps the one it has',
      )
      .description(
        'bring machines and ports of a zone to what its file says; --plan names what would change',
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

async function list(output: Output, { all }: { all?: boolean }): Promise<void> {
  const { loadContext } = await import('../../connections/contexts.ts');
  const { withAws } = await import('../../connections/aws.ts');
  const { listManifests } = await import('../zones/manifests.ts');
  const { readEnvironment } = await import('../zones/environment.ts');
  const context = loadContext();
  const { bucket } = context.store;
  const [manifests, record] = await withAws(context, (aws) =>
    Promise.all([listManifests(aws, bucket), readEnvironment(aws, bucket)]),
  );
  const zones = manifests
    .filter(({ state }) => all === true || state !== 'destroyed')
    .map((manifest) => ({ ...summary(manifest), promoted: manifest.zone === record?.promoted }));
  const rows = zones.map(({ zone, domain, state, promoted, imageId, parts, updatedAt }) => [
    zone,
    domain,
    [state, ...leadingWords(promoted, record?.shares?.[zone])].join(', '),
    imageId,
    String(parts),
    updatedAt.slice(0, 19),
  ]);
  const head = ['zone', 'domain', 'state', 'image', 'parts', 'changed (UTC)'];
  output.result(
    { format: 'zones/1', zones },
    rows.length > 0 ? table(head, rows) : 'No zone; "zonewright zone create" makes one',
  );
}

const leadingWords = (promoted: boolean, share: number | undefined): string[] =>
  share === undefined ? (promoted ? ['promoted'] : []) : [`promoted for ${share} %`];

const summary = (manifest: ZoneManifest) => {
  const { zone, domain, state, imageId, made, createdAt, updatedAt, operation } = manifest;
  return {
    zone,
    domain,
    state,
    imageId,
    parts: made.length,
    createdAt,
    updatedAt,
    operation: operation ?? null,
  };
};
