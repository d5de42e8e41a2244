/** `zonewright zone watch`: turns the automatic replacement of stopped machines on or off. */
import { Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { parseCount } from '../shared/numbers.ts';
import { parseDuration } from '../shared/operation-options.ts';

interface Options {
  readonly after: number;
  readonly most: number;
  readonly end?: true;
}

export function addWatchCommand(zone: CliCommand): void {
  zone
    .command('watch')
    .argument('<zone>', 'zone name')
    .addOption(
      new Option('--after <duration>', 'how long a machine must be down before it is replaced')
        .argParser(parseDuration)
        .default(5 * MINUTE, '5m'),
    )
    .option(
      '--most <number>',
      'maximum automatic replacements per day; further ones need an operator',
      parseCount,
      3,
    )
    .option('--end', 'turn automatic replacement off')
    .description('automatically restart or replace machines that are down')
    .example('zone watch zone03 --after 10m')
    .example('zone watch zone03 --end', 'Turn it off')
    .action(commandAction(watch));
}

async function watch(output: Output, name: string, { after, most, end }: Options): Promise<void> {
  const { parse } = await import('../../../domain/input/parse.ts');
  const { autoReplaceRulesSchema } = await import('../../../domain/zone/automation/watch.ts');
  const { findActiveZone, findZone } = await import('../../../planning/zones/find-zone.ts');
  const { startZoneWatch, stopZoneWatch, autoReplaceRulesText } =
    await import('../../../planning/zones/watch.ts');
  const { currentUserIdentity } = await import('../../runs/actor.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  await withTemporal(async ({ client, context }) => {
    const { bucket } = context.store;
    if (end === true) {
      // The ZoneWatch workflow can outlive the zone's manifest, so fall back to the name that the user typed.
      const { zone } = await findZone(name, context).catch(() => ({ zone: name }));
      const ended = await withAws(context, (aws) =>
        stopZoneWatch(client, aws, { bucket, zone }, `ended by ${currentUserIdentity()}`),
      );
      const text = ended
        ? `${zone} is no longer watched: automatic machine replacement is off`
        : `${zone} is not being watched: automatic machine replacement is already off`;
      return output.result({ format: 'watch/1', zone, watched: false }, text);
    }
    const { zone, environment, createdAt } = await findActiveZone(name, context);
    const rules = {
      ...parse(autoReplaceRulesSchema, { afterMs: after, most }, 'the options'),
      approvedBy: currentUserIdentity(),
    };
    await withAws(context, (aws) =>
      startZoneWatch(client, aws, { zone, environment, bucket, createdAt, ...rules }),
    );
    output.result(
      { format: 'watch/1', zone, watched: true, ...rules },
      `${zone} is watched for automatic machine replacement: ${autoReplaceRulesText(rules)}; stop with "zonewright zone watch ${zone} --end"`,
    );
  });
}
