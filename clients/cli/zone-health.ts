/** `zonewright zone health` and `zone drift`: whether a zone works, and whether it is what it was made as. */
import type { Command } from 'commander';
import { ClientError, EXIT, type ExitCode } from '../../connections/errors.ts';
import { table, verb, type Output } from '../terminal/output.ts';
import { parseDuration } from './operation-options.ts';
import { startsOperation } from './start-verb.ts';

export function addHealthCommands(zone: Command): void {
  zone
    .command('health')
    .argument('<zone>', 'e.g. zone03')
    .description('ask each layer, from etcd to the routers; exit code 1 where one is not healthy')
    .action(verb(health));

  startsOperation(
    zone
      .command('drift')
      .argument('<zone>', 'e.g. zone03')
      .option('--every <duration>', 'not now but at this interval, e.g. 24h: makes a schedule', parseDuration)
      .description('what somebody has changed at AWS, as a diff from the manifest; change nothing'),
    async (sources, name: string) =>
      (await import('../requests/check-drift.ts')).prepareCheckDrift(sources, name),
  );
}

async function health(output: Output, name: string): Promise<ExitCode> {
  const { activeZone } = await import('../zones/find-zone.ts');
  const { lookAtHealth } = await import('../zones/look.ts');
  const { withTemporal } = await import('../../connections/session.ts');
  return withTemporal(async ({ client, context }) => {
    const manifest = await activeZone(name, context);
    const { zone, domain } = manifest;
    const found = await lookAtHealth(client, manifest);
    if (found === undefined) {
      throw new ClientError(EXIT.failed, `Cannot look into ${domain}: nobody in it answers`, {
        expectation: `a border with an image of this release; "zonewright zone show ${zone}" says what can be seen without one`,
      });
    }
    const { layers } = found;
    const healthy = layers.every(({ state }) => state === 'healthy');
    const rows = layers.flatMap(({ layer, state, problems: [first = '', ...others] }) => [
      [layer, state, first],
      ...others.map((problem) => ['', '', problem]),
    ]);
    output.result({ format: 'health/1', zone, healthy, layers }, table(['layer', 'is', ''], rows));
    return healthy ? EXIT.done : EXIT.failed;
  });
}
