import { Context } from '@temporalio/activity';
import { describeBackup, type BackupName } from '../cloud/store/backups.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';
import { readAttachedCluster } from '../cloud/store/attached-clusters.ts';
import { backupOriginOf } from '../../domain/attached-cluster.ts';
import { ZonewrightError } from '../../domain/errors.ts';

/** Backup queries. They only read the zone store, so they work while the zone is down. */
export const backupQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Reads a backup's records from the zone store. */
  'backup.describe': asActivity('describe the backup', (name: BackupName) =>
    describeBackup(s3, name, Context.current().cancellationSignal),
  ),

  /** Reads the identity that an attached cluster's backups carry. */
  'backup.attachedOrigin': asActivity(
    'read the attached cluster',
    async ({ bucket, zone }: Omit<BackupName, 'backup'>) => {
      const cluster = await readAttachedCluster(s3, bucket, zone, Context.current().cancellationSignal);
      if (cluster === undefined)
        throw new ZonewrightError('Conflict', `Cannot back up cluster "${zone}": it is not attached`);
      return backupOriginOf(cluster);
    },
  ),
});
