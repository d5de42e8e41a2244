/** `zonewright zone health` and `zone drift`: check that a zone works and still matches its manifest. */
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { expiryProblems } from '../../../domain/pki/expiry.ts';
import type { MachineZonewrightVersion } from '../../../domain/zone/state/releases.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';
import { etcdWarnings } from '../../../domain/etcd/upkeep.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import type { TemporalSession } from '../../../connections/session.ts';

export function addHealthCommands(zone: CliCommand): void {
  zone
    .command('health')
    .argument('<zone>', 'zone name')
    .description(
      'check each layer of a zone, from etcd to the HAProxy routers; exits with 1 if one is unhealthy',
    )
    .example('zone health zone03')
    .action(commandAction(health));

  setStartOperationAction(
    'CheckDrift',
    zone
      .command('drift')
      .argument('<zone>', 'zone name')
      .option(
        '--every <duration>',
        'create or update a schedule with this interval instead of running now',
        parseDuration,
      )
      .description("report differences between a zone's AWS resources and its zone manifest")
      .example('zone drift zone03')
      .example('zone drift zone03 --every 24h', 'Check once a day'),
  );
}

async function health(output: Output, name: string): Promise<ExitCode> {
  const { findActiveZone } = await import('../../../planning/zones/find-zone.ts');
  const { queryZoneHealth } = await import('../../../planning/zones/inspect.ts');
  const { tryListMachineSoftwareVersions } = await import('../../overview/zone.ts');
  const { BestEffortReader } = await import('../../overview/partial-reader.ts');
  const { machineReleaseTableLines } = await import('../../terminal/releases.ts');
  const { readZoneCertificates } = await import('../../zones/certificates.ts');
  const { certificateLines } = await import('../../terminal/certificates.ts');
  const { secretsEncryptionWarnings } = await import('../../../domain/plans/zone/encrypt-secrets.ts');
  const { rotationWarnings } = await import('../../../domain/pki/rotation.ts');
  const { readBackupWarnings } = await import('../../schedules/backup-warnings.ts');
  const { readServiceLeftovers } = await import('../../../planning/leftovers/services.ts');
  const { formatServiceLeftovers } = await import('../../../domain/services/state/leftovers.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  return withTemporal(async ({ client, context }) => {
    const manifest = await findActiveZone(name, context);
    const { zone, domain } = manifest;
    const services = new BestEffortReader();
    const [found, releases, certificates, backupWarnings, leftovers = []] = await Promise.all([
      queryZoneHealth(client, manifest),
      tryListMachineSoftwareVersions(context, manifest, new BestEffortReader()),
      readZoneCertificates(context, manifest),
      readBackupWarnings(client, context, manifest),
      services.query('services', () => readServiceLeftovers({ client, context }, manifest)),
    ]);
    const expired = expiryProblems(certificates, 'expired');
    if (found === undefined) throw unreachableError(zone, domain, releases ?? [], expired);
    const { layers, etcd } = found;
    const warnings = [
      ...(etcd ?? []).flatMap((usage) => etcdWarnings(zone, usage)),
      ...backupWarnings,
      ...leftovers.map(formatServiceLeftovers),
      ...services.unseen.map(({ because }) => `the services were not checked: ${because}`),
      ...secretsEncryptionWarnings(manifest),
      ...rotationWarnings(manifest),
    ];
    const notes = await readNotes({ client, context }, manifest);
    const healthy = expired.length === 0 && layers.every(({ state }) => state === 'healthy');
    const rows = layers.flatMap(({ layer, state, problems: [first = '', ...others] }) => [
      [layer, state, first],
      ...others.map((problem) => ['', '', problem]),
    ]);
    const text = [
      formatTable(['layer', 'status', ''], rows),
      ...machineReleaseTableLines(zone, releases ?? []),
      ...certificateLines(certificates),
      ...expired,
      ...warnings.map((warning) => `warning: ${warning}`),
      ...notes.map((note) => `note: ${note}`),
    ].join('\n');
    output.result(
      {
        format: 'health/1',
        zone,
        healthy,
        layers,
        ...(etcd && { etcd }),
        ...(releases && { releases }),
        certificates,
        leftovers,
        warnings,
        notes,
      },
      text,
    );
    return healthy ? EXIT.done : EXIT.failed;
  });
}

/** What is no fault today: protections that are off, and software that is due for an update. */
async function readNotes({ client, context }: TemporalSession, manifest: ZoneManifest): Promise<string[]> {
  const { withAws } = await import('../../../connections/aws.ts');
  const { missingProtections } = await import('../../../domain/plans/zone/watches.ts');
  const { readAgeNotes } = await import('../../../planning/zones/age.ts');
  const { readZoneWatchStatus } = await import('../../../planning/zones/watch.ts');
  const isWatched = (await readZoneWatchStatus(client, manifest.zone).catch(() => null)) !== null;
  return [
    ...missingProtections(manifest.spec, isWatched),
    ...(await withAws(context, (aws) => readAgeNotes(aws, manifest))),
  ];
}

/** Builds the error for a zone that does not respond. It names the borders' releases and any expired certificates. */
function unreachableError(
  zone: string,
  domain: string,
  releases: readonly MachineZonewrightVersion[],
  expired: readonly string[],
): ClientError {
  const running = releases
    .filter(({ role, release }) => role === 'border' && release !== null)
    .map(({ machine, release }) => `; ${machine} runs zonewright ${release}`)
    .join('');
  const reason = "the zone's Temporal worker is not responding";
  const message = [`Cannot inspect ${domain}: ${reason}${running}`, ...expired].join('; ');
  return new ClientError('failed', message, {
    expectation: `a border that is running; "zonewright zone show ${zone}" shows what is known without the border`,
  });
}
