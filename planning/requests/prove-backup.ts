import { ClientError } from '../../connections/errors.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { listZoneBackups, chooseBackup } from '../etcd/backups.ts';
import { formatTable } from '../text/table.ts';
import { findBackupTarget } from '../etcd/backup-target.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/**
 * Plans a test restore of an existing backup.
 *
 * @throws {ClientError} if the zone or backup does not exist, or the backup has no snapshot
 */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name, backup: wanted }: ParsedShortInput<'ProveBackup'>,
): Promise<OperationRequest<'ProveBackup'>> {
  const { zone, environment, domain, cluster } = await findBackupTarget(name, context);
  const isFit = ({ snapshot }: Backup): boolean => snapshot !== undefined;
  const backups = await listZoneBackups(context, zone);
  const { backup, snapshot, state, hidden, folder } = chooseBackup(backups, wanted, zone, {
    isFit,
    what: 'backup',
  });
  if (snapshot === undefined) {
    throw new ClientError('refused', `Cannot prove backup "${backup}": it is ${state}`, {
      expectation: 'a backup that has a snapshot',
    });
  }
  if (hidden)
    throw new ClientError('refused', `Cannot prove backup "${backup}": a delete marker hides it`, {
      expectation: `no delete markers in "${folder}"; "zonewright etcd download" also works with them`,
    });
  return {
    type: 'ProveBackup',
    id: `prove-${zone}-${backup}`,
    question: `Prove backup ${backup} of ${domain}?`,
    plan: `restore ${backup} (${state}, revision ${snapshot.lastRevision}) into a temporary etcd and verify the restored data`,
    document: { zone, backup, state },
    hash: backup,
    input: { environment, zone, bucket: context.store.bucket, backup, ...(cluster && { attached: true }) },
    done: provenText,
  };
}

const provenText = ({ backup, verdict, checks }: OperationResult<'ProveBackup'>): string =>
  [
    `${backup}: ${verdict}`,
    formatTable(
      ['', 'check', ''],
      checks.map((one) => [one.outcome, one.check, one.text]),
    ),
  ].join('\n');
