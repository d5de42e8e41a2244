import { Context } from '@temporalio/activity';
import { describeBackup, type BackupName } from '../cloud/store/backups.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';

/** What is known of backups; none of it needs a machine of the zone. */
export const backupsQueries = ({ s3 }: Pick<Clients, 's3'>) => ({
  'backup.describe': asActivity('look at the backup', (name: BackupName) =>
    describeBackup(s3, name, Context.current().cancellationSignal),
  ),
});
