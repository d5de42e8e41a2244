/** `zonewright zone watch`: machines that are off are replaced without asking. */
import type { Command } from 'commander';
import { MINUTE } from '../../../domain/durations.ts';
import { verb, type Output } from '../../terminal/output.ts';
import { count } from '../shared/numbers.ts';
import { parseDuration } from '../shared/operation-options.ts';

interface Options {
  readonly after: number;
  readonly most: number;
  readonly end?: true;
}

export function addWatchCommand(zone: Command): void {
  zone
    .command('watch')
    .argument('<zone>', 'e.g. zone03')
    .option('--after <duration>', 'how long a machine must have been off', parseDuration, 5 * MINUTE)
    .option('--most <number>', 'replacements within a day; more need a person', count, 3)
    .option('--end', 'watch it no more')
    .description('let machines that are off be replaced without being asked, from now on')
    .action(verb(watch));
}

async function watch(output: Output, name: string, { after, most, end }: Options): Promise<void> {
  const { parse } = await import('../../../domain/input/parse.ts');
  const { watchRulesSchema } = await import('../../../domain/zone/operations/watch.ts');
  const { activeZone, findZone } = await import('../../zones/find-zone.ts');
  const { beginWatch, endWatch, rulesText } = await import('../../zones/watch.ts');
  const { actor } = await import('../../operations/actor.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  await withTemporal(async ({ client, context }) => {
    const { bucket } = context.store;
    if (end === true) {
      // A zone whose manifest is lost may be watched still.
      const { zone } = await findZone(name, context).catch(() => ({ zone: name }));
      const ended = await withAws(context, (aws) =>
        endWatch(client, aws, { bucket, zone }, `ended by ${actor()}`),
      );
      const text = ended ? `${zone} is watched no more` : `Nobody watches ${zone}`;
      return output.result({ format: 'watch/1', zone, watched: false }, text);
    }
    const { zone, environment, createdAt } = await activeZone(name, context);
    const rules = {
      ...parse(watchRulesSchema, { afterMs: after, most }, 'the options'),
      approvedBy: actor(),
    };
    await withAws(context, (aws) =>
      beginWatch(client, aws, { zone, environment, bucket, createdAt, ...rules }),
    );
    output.result(
      { format: 'watch/1', zone, watched: true, ...rules },
      `${zone} is watched: ${rulesText(rules)}; "zonewright zone watch ${zone} --end" ends it`,
    );
  });
}
