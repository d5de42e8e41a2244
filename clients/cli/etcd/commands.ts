/** `zonewright etcd`: back up a zone's etcd, prove backups, bring a zone back from one. */
import { InvalidArgumentError, type Command } from 'commander';
import type { Backup } from '../../../domain/etcd/catalogue.ts';
import { redactUrls } from '../../../domain/text/url-credentials.ts';
import { duration, megabytes, table, verb, type Output } from '../../terminal/output.ts';
import { parseDuration, reasonOption } from '../shared/operation-options.ts';
import { startsOperation } from '../shared/operation-command.ts';

interface BackUpOptions {
  readonly every?: number;
  readonly keepLast?: number;
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
}

export function addEtcdCommands(program: Command): void {
  const etcd = program.command('etcd').description("backups of a zone's etcd: make, list, prove, restore");
  startsOperation(
    etcd
      .command('backup')
      .argument('<zone>', ZONE)
      .option(
        '--every <duration>',
        'not now but at this interval, e.g. 1h: makes or changes a schedule',
        parseDuration,
      )
      .option('--keep-last <count>', 'backups that the zone keeps whatever their age, from now on', count)
      .option('--keep-hourly <count>', 'hours that it keeps one of', count)
      .option('--keep-daily <count>', 'days that it keeps one of', count)
      .option('--keep-weekly <count>', 'weeks that it keeps one of', count)
      .description('back up etcd, prove the backup by restoring it, and remove what no rule keeps'),
    async (sources, zone: string, options: BackUpOptions) => {
      const { prepareEtcdBackup } = await import('../../requests/etcd-backup-restore.ts');
      const { keepLast: last, keepHourly: hourly, keepDaily: daily, keepWeekly: weekly, every } = options;
      const said = Object.entries({ last, hourly, daily, weekly }).filter(([, value]) => value !== undefined);
      return prepareEtcdBackup(sources, zone, { rules: Object.fromEntries(said), everyMs: every });
    },
  );
  addBackupCommands(etcd);
  startsOperation(
    etcd
      .command('prove')
      .argument('<zone>', ZONE)
      .argument('[backup]', 'name of a backup, an unmistakable part of it, or "latest"', 'latest')
      .description('prove a backup again by restoring it into a scratch etcd'),
    async (sources, zone: string, wanted: string) =>
      (await import('../../requests/prove-backup.ts')).prepareProveBackup(sources, zone, wanted),
  );
  startsOperation(
    etcd
      .command('restore')
      .argument('<zone>', ZONE)
      .argument('<backup>', 'a proven one: its name, an unmistakable part of it, or "latest"')
      .description("bring a zone's etcd back from a proven backup, on a fresh director"),
    async (sources, zone: string, wanted: string) =>
      (await import('../../requests/etcd-restore.ts')).prepareEtcdRestore(sources, zone, wanted),
  );
}

function count(text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= 0 && value <= 10_000) return value;
  throw new InvalidArgumentError('Expected a whole number from 0 to 10000.');
}

// `zonewright etcd backups|pin|unpin`: the backups of a zone, and which of them stay.

const ZONE = 'e.g. zone03';
const BACKUP = 'its name, an unmistakable part of it, or "latest"';

function addBackupCommands(etcd: Command): void {
  etcd
    .command('backups')
    .argument('<zone>', ZONE)
    .description('backups of a zone: whether they are proven, and what keeps them')
    .action(verb(list));
  etcd
    .command('pin')
    .argument('<zone>', ZONE)
    .argument('<backup>', BACKUP)
    .addOption(reasonOption())
    .description('keep a backup for good, whatever the rules say')
    .action(verb(pin));
  etcd
    .command('unpin')
    .argument('<zone>', ZONE)
    .argument('<backup>', BACKUP)
    .description('leave a backup to the rules again')
    .action(verb(unpin));
}

async function list(output: Output, name: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withSnapshotHashes } = await import('../../terminal/deprecated-fields.ts');
  const { rulesText } = await import('../../../domain/etcd/retention.ts');
  const { backupsOf, retentionOf } = await import('../../etcd/backups.ts');
  const { retentionAfterNext } = await import('../../requests/etcd-backup-restore.ts');
  const { findZone } = await import('../../zones/find-zone.ts');
  const context = loadContext();
  const { zone } = await findZone(name, context);
  const [backups, retention] = await Promise.all([backupsOf(context, zone), retentionOf(context, zone)]);
  const { keep } = retentionAfterNext(backups, retention);
  const stays = new Map(keep.map(({ backup, because }) => [backup, because.join(', ')]));
  const rows = backups.map((one) => [
    ...columnsOf(one),
    stays.get(one.backup) ?? 'nothing: the next proven one removes it',
  ]);
  const head = ['backup', 'state', 'revision', 'keys', 'size', 'age', 'proof (UTC)', 'kept by'];
  const text = [
    rows.length > 0 ? table(head, rows) : `No backup of ${zone}`,
    '',
    ...backups.flatMap(doubtsOf),
    ...backups.flatMap(({ unreadable = [] }) => unreadable),
    `The zone keeps ${rulesText(retention.rules)}, and what is pinned`,
  ];
  output.result(
    { format: 'backups/1', zone, retention, backups: backups.map(withSnapshotHashes) },
    text.join('\n'),
  );
}

const columnsOf = ({ backup, state, startedAt, snapshot, proofs }: Backup): string[] => [
  backup,
  state,
  snapshot?.lastRevision ?? '',
  snapshot?.keys ?? '',
  snapshot === undefined ? '' : megabytes(snapshot.bytes),
  duration(Date.now() - Date.parse(startedAt)),
  proofs[0]?.endedAt.slice(0, 19) ?? '',
];

/** Why one is proven in part only. */
const doubtsOf = ({ backup, state, proofs }: Backup): string[] =>
  state === 'partly proven'
    ? (proofs[0]?.checks ?? [])
        .filter(({ outcome }) => outcome === 'not compared')
        .map(({ check, text }) => `${backup}: ${check} not compared: ${text}`)
    : [];

async function pin(output: Output, name: string, wanted: string, { reason }: { reason: string }) {
  const { pinBackup } = await import('../../etcd/pins.ts');
  const { actor } = await import('../../operations/actor.ts');
  const who = { actor: actor(), reason: redactUrls(reason), at: new Date().toISOString() };
  const { zone, backup } = await pinBackup(name, wanted, who);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: true },
    `${backup} stays until "zonewright etcd unpin ${zone} ${backup}"`,
  );
}

async function unpin(output: Output, name: string, wanted: string) {
  const { unpinBackup } = await import('../../etcd/pins.ts');
  const { zone, backup } = await unpinBackup(name, wanted);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: false },
    `${backup} is left to the rules: "zonewright etcd backups ${zone}"`,
  );
}
