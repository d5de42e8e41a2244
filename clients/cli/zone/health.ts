/** `zonewright zone health` and `zone drift`: whether a zone works, and whether it is what it was made as. */
import type { Command } from 'commander';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { expiryProblems } from '../../../domain/pki/expiry.ts';
import type { MachineRelease } from '../../../domain/zone/state/releases.ts';
import { table, verb, type Output } from '../../terminal/output.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { startsOperation } from '../shared/operation-command.ts';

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
      (await import('../../requests/check-drift.ts')).prepareCheckDrift(sources, name),
  );
}

async function health(output: Output, name: string): Promise<ExitCode> {
  const { activeZone } = await import('../../zones/find-zone.ts');
  const { lookAtHealth } = await import('../../zones/inspect.ts');
  const { lookAtReleases } = await import('../../overview/zone.ts');
  const { Looking } = await import('../../overview/unseen.ts');
  const { releaseLines } = await import('../../terminal/releases.ts');
  const { readZoneCertificates } = await import('../../zones/certificates.ts');
  const { certificateLines } = await import('../../terminal/certificates.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  return withTemporal(async ({ client, context }) => {
    const manifest = await activeZone(name, context);
    const { zone, domain } = manifest;
    const [found, releases, certificates] = await Promise.all([
      lookAtHealth(client, manifest),
      lookAtReleases(context, manifest, new Looking()),
      readZoneCertificates(context, manifest),
    ]);
    const expired = expiryProblems(certificates, 'expired');
    if (found === undefined) throw await noAnswer(zone, domain, releases ?? [], expired);
    const { layers } = found;
    const healthy = expired.length === 0 && layers.every(({ state }) => state === 'healthy');
    const rows = layers.flatMap(({ layer, state, problems: [first = '', ...others] }) => [
      [layer, state, first],
      ...others.map((problem) => ['', '', problem]),
    ]);
    const text = [
      table(['layer', 'is', ''], rows),
      ...releaseLines(zone, releases ?? []),
      ...certificateLines(certificates),
      ...expired,
    ].join('\n');
    output.result(
      { format: 'health/1', zone, healthy, layers, ...(releases && { releases }), certificates },
      text,
    );
    return healthy ? EXIT.done : EXIT.failed;
  });
}

/** Says which release each border runs, since one that is too old to answer looks like a dead one. So does an expired certificate. */
async function noAnswer(
  zone: string,
  domain: string,
  releases: readonly MachineRelease[],
  expired: readonly string[],
): Promise<ClientError> {
  const { borderFix } = await import('../../../domain/zone/state/border-needs.ts');
  const borders = releases.filter(({ role }) => role === 'border');
  const old = borders.find(({ activities }) => activities?.includes('cluster.watch') !== true);
  const running = borders.map(({ machine, release }) => `; ${machine} runs zonewright ${release}`).join('');
  const reason = old
    ? 'its border is too old to report health'
    : "the zone's Temporal worker is not responding";
  const expected = old ? `a newer border: run "${borderFix(zone)}"` : 'a border that is running';
  const message = [`Cannot look into ${domain}: ${reason}${running}`, ...expired].join('; ');
  return new ClientError(EXIT.failed, message, {
    expectation: `${expected}; "zonewright zone show ${zone}" says what can be seen without one`,
  });
}
