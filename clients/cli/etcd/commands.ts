/** `zonewright etcd`: backs up a zone's etcd, and lists, pins, proves and restores its backups. */
import { InvalidArgumentError, Option } from 'commander';
import { formatDuration } from '../../../domain/durations.ts';
import { formatMegabytes, formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type { Backup } from '../../../domain/etcd/catalogue.ts';
import type { StoreOptions } from '../../../domain/attached-cluster.ts';
import { redactUrls } from '../../../domain/text/url-credentials.ts';
import { parseDuration, reasonOption } from '../shared/operation-options.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';
import { addDownloadCommand } from './download.ts';
import { addOpenCommand } from './open.ts';
import { defineRestoreCommand } from './restore.ts';
import { addDrillCommand } from './drill.ts';
import { addEtcdUpkeepCommands } from './upkeep.ts';
import { addImportCommand, listCopies, replicaCoverage } from './replica.ts';
import { addAttachCommands } from './attach.ts';
import { withStoreOptions } from './store-options.ts';

const ZONE = 'name of a zone or an attached cluster';
const BACKUP = 'backup name, a unique part of it, or "latest"';

export function addEtcdCommands(program: CliCommand): void {
  const etcd = program.command('etcd').description("back up, restore and maintain a zone's etcd");
  setStartOperationAction(
    'EtcdBackupRestore',
    etcd
      .command('backup')
      .argument('<zone>', ZONE)
      .option(
        '--every <duration>',
        'create or update a schedule with this interval instead of running now',
        parseDuration,
      )
      .option('--cron <expression>', 'like --every, but at the times of a five-field cron expression')
      .option('--time-zone <name>', 'IANA time zone of --cron (default: UTC)')
      .option('--keep-last <count>', "set the zone's retention rule: recent backups to keep", count)
      .option('--keep-hourly <count>', "set the zone's retention rule: hourly backups to keep", count)
      .option('--keep-daily <count>', "set the zone's retention rule: daily backups to keep", count)
      .option('--keep-weekly <count>', "set the zone's retention rule: weekly backups to keep", count)
      .option('--keep-monthly <count>', "set the zone's retention rule: monthly backups to keep", count)
      .option(
        '--strict',
        'fail, but keep the backup, if it is only partly proven or the backups have an open problem',
      )
      .description('back up etcd, verify the backup by restoring it, and delete expired backups')
      .example('etcd backup zone03', 'Back up now')
      .example(
        'etcd backup zone03 --every 1h --keep-daily 14',
        'Back up hourly, and keep a daily backup for two weeks',
      )
      .example('etcd backup zone03 --cron "30 2 * * *" --time-zone Europe/Berlin', 'Back up every night'),
  );
  addBackupCommands(etcd);
  addDownloadCommand(etcd);
  addAttachCommands(etcd);
  addDrillCommand(etcd);
  addOpenCommand(etcd);
  addEtcdUpkeepCommands(etcd);
  addImportCommand(etcd);
  setStartOperationAction(
    'ProveBackup',
    etcd
      .command('prove')
      .argument('<zone>', ZONE)
      .argument('[backup]', BACKUP, 'latest')
      .description('verify an existing backup by restoring it into a temporary etcd')
      .example('etcd prove zone03'),
  );
  defineRestoreCommand(etcd.command('restore').argument('<zone>', ZONE).argument('<backup>', BACKUP));
}

function count(text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= 0 && value <= 10_000) return value;
  throw new InvalidArgumentError('Expected a whole number from 0 to 10000.');
}

function addBackupCommands(etcd: CliCommand): void {
  withStoreOptions(etcd.command('backups'))
    .argument('<zone>', ZONE)
    .addOption(new Option('--replica', 'list the copies in the replica instead').conflicts('store'))
    .description("list a zone's backups, their verification state and the retention rules that keep them")
    .example('etcd backups zone03')
    .example('etcd backups prod --store s3://acme-etcd', 'List them on a new machine')
    .action(commandAction(list));
  etcd
    .command('pin')
    .argument('<zone>', ZONE)
    .argument('<backup>', BACKUP)
    .addOption(reasonOption())
    .description('exempt a backup from the retention rules, and acknowledge the problem that it is kept for')
    .example('etcd pin zone03 latest --reason "before the upgrade"')
    .action(commandAction(pin));
  etcd
    .command('unpin')
    .argument('<zone>', ZONE)
    .argument('<backup>', BACKUP)
    .description(
      'apply the retention rules to a pinned backup again, and acknowledge the problem that it was kept for',
    )
    .example('etcd unpin zone03 69300b96')
    .action(commandAction(unpin));
  etcd
    .command('acknowledge')
    .argument('<zone>', ZONE)
    .argument('<backup>', 'the backup that the problem names, or a unique part of its name')
    .addOption(new Option('--restored', 'the other etcd is the cluster now').conflicts('copy'))
    .option('--copy', 'the other etcd is only a copy of the cluster, such as a rehearsal')
    .description('end a problem of the backups, and keep its backup pinned')
    .example('etcd acknowledge zone03 69300b96', 'The content was removed on purpose')
    .example('etcd acknowledge prod 69300b96 --restored', 'The cluster was restored')
    .example('etcd acknowledge prod 69300b96 --copy', 'A copy was backed up')
    .action(commandAction(acknowledge));
}

async function list(
  output: Output,
  name: string,
  options: StoreOptions & { readonly replica?: true },
): Promise<void> {
  if (options.replica) return listCopies(output, name);
  const { contextOfStoreOptions } = await import('../../../connections/store-options.ts');
  const { isAttachedClusterName } = await import('../../../domain/attached-cluster.ts');
  const { shownRetention } = await import('../../../domain/etcd/retention-record.ts');
  const { isProven } = await import('../../../domain/etcd/catalogue.ts');
  const { retentionRulesText } = await import('../../../domain/etcd/retention.ts');
  const { findZoneOfBackups, assessZoneBackups, readExpiryRuleWarnings } =
    await import('../../../planning/etcd/backups.ts');
  const { previewRetentionAfterNextBackup } =
    await import('../../../planning/requests/etcd-backup-restore.ts');
  const { drillLines, readLatestDrills } = await import('../../etcd/drills.ts');
  const context = await contextOfStoreOptions(options);
  const zone = await findZoneOfBackups(name, context);
  const [assessment, drills, ruleWarnings] = await Promise.all([
    assessZoneBackups(context, { zone }),
    readLatestDrills(context, zone),
    readExpiryRuleWarnings(context, zone),
  ]);
  const { backups, problems } = assessment;
  const warnings = [...ruleWarnings, ...assessment.warnings];
  const retention = shownRetention(assessment.record);
  const { keep } = previewRetentionAfterNextBackup(assessment, retention.rules);
  const keptBy = new Map(keep.map(({ backup, because }) => [backup, because.join(', ')]));
  const isAttached = isAttachedClusterName(zone);
  const rows = backups.map((one) => [
    ...backupColumns(one, isAttached),
    keptBy.get(one.backup) ?? 'no rule: deleted after the next proven backup',
  ]);
  const head = [
    'backup',
    'state',
    isAttached ? 'encrypted' : 'recovery set',
    'revision',
    'keys',
    'size',
    'age',
    'proof (UTC)',
    'kept by',
  ];
  const proven = backups.filter(isProven);
  const { lines, ...replica } = await replicaCoverage(
    context,
    zone,
    proven.map(({ backup }) => backup),
  );
  const text = [
    rows.length > 0 ? formatTable(head, rows) : `${zone} has no backups`,
    '',
    ...backups.flatMap(skippedChecks),
    ...backups.flatMap(({ unreadable = [] }) => unreadable),
    ...keyLines(backups),
    `Retention: ${retentionRulesText(retention.rules)}, and all pinned backups`,
    ...lines,
    ...(isAttached ? [] : drillLines(zone, drills)),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...problems.map((problem) => `problem: ${problem.text}`),
  ];
  output.result(
    {
      format: 'backups/1',
      zone,
      retention,
      drills,
      backups,
      problems,
      warnings,
      ...replica,
    },
    text.join('\n'),
  );
}

const backupColumns = (
  { backup, state, hasRecoverySet, startedAt, snapshot, proofs, ofCopy, hidden }: Backup,
  isAttached: boolean,
): string[] => [
  backup,
  `${state}${ofCopy ? ', of a copy' : ''}${hidden ? ', hidden' : ''}`,
  (isAttached ? snapshot?.encryption : hasRecoverySet) ? 'yes' : 'no',
  snapshot?.lastRevision ?? '',
  snapshot?.keys ?? '',
  snapshot === undefined ? '' : formatMegabytes(snapshot.bytes),
  formatDuration(Date.now() - Date.parse(startedAt)),
  proofs[0]?.endedAt.slice(0, 19) ?? '',
];

const keyLines = (backups: readonly Backup[]): string[] =>
  [...Map.groupBy(backups, ({ snapshot }) => snapshot?.encryption?.keyId)].flatMap(([keyId, ofKey]) =>
    keyId === undefined ? [] : `Key ${keyId} opens ${ofKey.length} of them, up to ${ofKey[0]?.backup}`,
  );

/** Returns a line for each check that was skipped when a "partly proven" backup was verified. */
const skippedChecks = ({ backup, state, proofs }: Backup): string[] =>
  state === 'partly proven'
    ? (proofs[0]?.checks ?? [])
        .filter(({ outcome }) => outcome === 'not compared')
        .map(({ check, text }) => `${backup}: ${check} not compared: ${text}`)
    : [];

async function pin(output: Output, name: string, selector: string, { reason }: { reason: string }) {
  const { pinBackup } = await import('../../etcd/pins.ts');
  const { currentUserIdentity } = await import('../../runs/actor.ts');
  const who = { actor: currentUserIdentity(), reason: redactUrls(reason), at: new Date().toISOString() };
  const { zone, backup, warning } = await pinBackup(name, selector, who);
  if (warning !== undefined) output.progress(`warning: ${warning}`);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: true },
    `${backup} is pinned until you run "zonewright etcd unpin ${zone} ${backup}"`,
  );
}

async function unpin(output: Output, name: string, selector: string) {
  const { unpinBackup } = await import('../../etcd/pins.ts');
  const { zone, backup, warning } = await unpinBackup(name, selector);
  if (warning !== undefined) output.progress(`warning: ${warning}`);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: false },
    `${backup} is unpinned; "zonewright etcd backups ${zone}" shows whether a retention rule keeps it`,
  );
}

async function acknowledge(
  output: Output,
  name: string,
  selector: string,
  { restored, copy }: { readonly restored?: true; readonly copy?: true },
) {
  const { acknowledgeProblem } = await import('../../etcd/pins.ts');
  const result = await acknowledgeProblem(name, selector, restored ? 'restored' : copy && 'copy');
  const { zone, backup, latest } = result;
  output.result(
    { format: 'acknowledged-problem/1', ...result },
    [
      `The problem is acknowledged${latest === undefined ? '' : `, and "latest" is ${latest}`}`,
      `${backup} is pinned until you run "zonewright etcd unpin ${zone} ${backup}"`,
    ].join('\n'),
  );
}
