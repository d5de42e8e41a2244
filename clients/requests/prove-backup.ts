import { ClientError, EXIT } from '../../connections/errors.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { backupsOf, chooseBackup } from '../etcd/backups.ts';
import { table } from '../terminal/output.ts';
import { activeZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';

/** @throws {ClientError} if the zone or backup does not exist, or the backup has no snapshot */
export async function prepareProveBackup(
  { context }: Sources,
  name: string,
  wanted: string,
): Promise<OperationRequest<'ProveBackup'>> {
  const { zone, environment, domain } = await activeZone(name, context);
  const isFit = ({ snapshot }: Backup): boolean => snapshot !== undefined;
  const backups = await backupsOf(context, zone);
  const { backup, snapshot, state } = chooseBackup(backups, wanted, zone, { isFit, what: 'backup' });
  if (snapshot === undefined) {
    throw new ClientError(EXIT.refused, `Cannot prove backup "${backup}": it is ${state}`, {
      expectation: 'a backup that has a snapshot',
    });
  }
  return operationRequest({
    type: 'ProveBackup',
    id: `prove-${zone}-${backup}`,
    question: `Prove backup ${backup} of ${domain}?`,
    plan: `restore ${backup} (${state}, revision ${snapshot.lastRevision}) into a scratch etcd and compare`,
    document: { zone, backup, state },
    hash: backup,
    input: { environment, zone, bucket: context.store.bucket, backup },
    done: provenText,
  });
}

const provenText = ({ backup, verdict, checks }: ResultOf<'ProveBackup'>): string =>
  [
    `${backup}: ${verdict}`,
    table(
      ['', 'check', ''],
      checks.map((one) => [one.outcome, one.check, one.text]),
    ),
  ].join('\n');
