/** `zonewright etcd import`, and the replica's part of `zonewright etcd backups`. */
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { formatDuration } from '../../../domain/durations.ts';
import { formatMegabytes, formatTable } from '../../../planning/text/table.ts';
import type { ImportedBackup } from '../../etcd/import.ts';
import type { ReplicaCoverage } from '../../etcd/replica.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';

export function addImportCommand(etcd: CliCommand): void {
  etcd
    .command('import')
    .argument('<zone>', 'name of the zone that was backed up')
    .argument('<backup>', 'backup name, a unique part of it, or "latest"')
    .option(
      '--zone-state',
      "also put back the zone's manifest, services, CAs and keys, for a running zone whose bucket or KMS key was lost",
    )
    .description("copy a backup from the replica into the zone store, sealed under this context's KMS key")
    .example('etcd import zone03 latest', 'Import the latest copy, to create a new zone from it')
    .example('etcd import zone03 latest --zone-state', 'Recover the documents of a zone that still runs')
    .action(commandAction(importCopy));
}

async function importCopy(
  output: Output,
  name: string,
  selector: string,
  { zoneState = false }: { readonly zoneState?: boolean },
): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { importBackup } = await import('../../etcd/import.ts');
  const { currentUserIdentity } = await import('../../runs/actor.ts');
  const imported = await importBackup(loadContext(), name, selector, {
    zoneState,
    actor: currentUserIdentity(),
  });
  output.result({ format: 'imported-backup/1', ...imported }, importedText(imported, zoneState));
}

const importedText = (
  { zone, backup, state, restored, resealed, warnings }: ImportedBackup,
  zoneState: boolean,
): string =>
  [
    `${backup}: imported, ${state}, and pinned until you run "zonewright etcd unpin ${zone} ${backup}"`,
    ...restored.map((key) => `restored ${key}`),
    ...resealed.map((key) => `resealed ${key}`),
    ...warnings.map((warning) => `Warning: ${warning}`),
    ...(zoneState ? [`Next, run "zonewright zone adopt ${zone}"`] : []),
  ].join('\n');

/** `etcd backups --replica`. */
export async function listCopies(output: Output, name: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { listReplicaCopies, requireReplica, zoneNameOf } = await import('../../etcd/replica.ts');
  const context = loadContext();
  const { bucket } = requireReplica(context);
  const zone = zoneNameOf(context, name);
  const copies = await listReplicaCopies(context, zone);
  const rows = copies.map(({ backup, state, startedAt, record }) => [
    backup,
    state,
    record?.snapshot.lastRevision ?? '',
    record === undefined ? '' : formatMegabytes(record.snapshot.bytes),
    formatDuration(Math.max(0, Date.now() - Date.parse(startedAt))),
    record === undefined ? '' : record.recoverySet ? 'yes' : 'no',
  ]);
  const head = ['backup', 'state', 'revision', 'size', 'age', 'recovery set'];
  const text = [
    rows.length > 0 ? formatTable(head, rows) : `The replica "${bucket}" has no backups of ${zone}`,
    ...copies.flatMap(({ backup, problem }) => (problem === undefined ? [] : `${backup}: ${problem}`)),
  ];
  output.result({ format: 'replica-backups/1', zone, bucket, copies }, text.join('\n'));
}

/** Compares the proven backups with the replica, for `etcd backups`. That command works without the replica too. */
export async function replicaCoverage(
  context: ZonewrightContext,
  zone: string,
  proven: readonly string[],
): Promise<{ readonly replica?: ReplicaCoverage; readonly lines: readonly string[] }> {
  const bucket = context.store.replica?.bucket;
  if (bucket === undefined) return { lines: [] };
  const { listReplicaCopies } = await import('../../etcd/replica.ts');
  const copies = await listReplicaCopies(context, zone, proven).catch((error: Error) => error);
  if (copies instanceof Error)
    return { replica: { bucket, error: copies.message }, lines: [`Replica "${bucket}": ${copies.message}`] };
  const notCopied = proven.filter(
    (name) => !copies.some(({ backup, problem }) => backup === name && !problem),
  );
  const summary =
    notCopied.length === 0 ? 'has every proven backup' : `has no copy of ${notCopied.join(', ')}`;
  return { replica: { bucket, notCopied }, lines: [`Replica "${bucket}" ${summary}`] };
}
