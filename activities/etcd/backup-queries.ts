import { Context } from '@temporalio/activity';
import { describeBackup, type BackupName } from '../cloud/store/backups.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';

/** Backup queries. They only read the zone store, so they work while the zone is down. */
export const backupQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Reads a backup's records from the zone store. */
  'backup.describe': asActivity('describe the backup', (name: BackupName) =>
    describeBackup(s3, name, Context.current().cancellationSignal),
  ),
});
