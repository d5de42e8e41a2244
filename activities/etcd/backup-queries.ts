import { Context } from '@temporalio/activity';
import { describeBackup, type BackupName, s3BackupStore } from '../cloud/store/backups.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';
import { readAttachedCluster } from '../cloud/store/attached-clusters.ts';
import { backupOriginOf } from '../../domain/attached-cluster.ts';
import type { BackupOrigin, ProofRecord } from '../../domain/etcd/backup.ts';
import type { ExpectedCluster } from '../../domain/etcd/identity.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';

/** Backup queries. They only read the zone store, so they work while the zone is down. */
export const backupQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Reads a backup's records from the zone store. */
  'backup.describe': asActivity('describe the backup', async (name: BackupName) => {
    const found = await describeBackup(s3, name, Context.current().cancellationSignal);
    // The lists of namespaces in several proofs would not fit into a payload.
    return { ...found, proofs: found.proofs.map(({ contents: _contents, ...proof }): ProofRecord => proof) };
  }),

  /** Returns the cluster that a backup must come from. Returns `null` for a zone until one of its proven backups has a UID. */
  'backup.cluster': asActivity(
    "read the cluster's identity",
    async ({
      bucket,
      zone,
      zoneCreatedAt,
    }: BackupOrigin & { readonly bucket: string }): Promise<ExpectedCluster | null> => {
      const signal = Context.current().cancellationSignal;
      const attached = await readAttachedCluster(s3, bucket, zone, signal);
      if (attached !== undefined) return { name: zone, uid: attached.uid };
      const backups = await readBackups(s3BackupStore(s3, bucket, signal), zone, Date.now());
      const uid = backups.find(
        // The documents name the cluster even if the snapshot is gone.
        ({ proofs: [proof], claim, snapshot }) =>
          proof?.verdict === 'proven' && claim?.zoneCreatedAt === zoneCreatedAt && snapshot?.clusterUid,
      )?.snapshot?.clusterUid;
      return uid === undefined ? null : { name: zone, uid };
    },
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
