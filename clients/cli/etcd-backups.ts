/** `zonewright etcd backups|pin|unpin`: the backups of a zone, and which of them stay. */
import type { Command } from 'commander';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { duration, megabytes, table, verb } from '../terminal/output.ts';
import type { Output } from '../terminal/output.ts';
import { redactUrls } from '../../domain/url-credentials.ts';
import { reasonOption } from './operation-options.ts';

export const ZONE = 'e.g. zone03';
const BACKUP = 'its name, an unmistakable part of it, or "latest"';

export function addBackupCommands(etcd: Command): void {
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
  const { loadContext } = await import('../../connections/contexts.ts');
  const { withSnapshotHashes } = await import('../terminal/deprecated-fields.ts');
  const { rulesText } = await import('../../domain/etcd/retention.ts');
  const { backupsOf, retentionOf } = await import('../etcd/backups.ts');
  const { retentionAfterNext } = await import('../requests/etcd-backup-restore.ts');
  const { findZone } = await import('../zones/find-zone.ts');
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
  const { pinBackup } = await import('../etcd/pins.ts');
  const { actor } = await import('../operations/actor.ts');
  const who = { actor: actor(), reason: redactUrls(reason), at: new Date().toISOString() };
  const { zone, backup } = await pinBackup(name, wanted, who);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: true },
    `${backup} stays until "zonewright etcd unpin ${zone} ${backup}"`,
  );
}

async function unpin(output: Output, name: string, wanted: string) {
  const { unpinBackup } = await import('../etcd/pins.ts');
  const { zone, backup } = await unpinBackup(name, wanted);
  output.result(
    { format: 'pinned-backup/1', zone, backup, pinned: false },
    `${backup} is left to the rules: "zonewright etcd backups ${zone}"`,
  );
}
