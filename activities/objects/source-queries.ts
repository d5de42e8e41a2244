import { Context } from '@temporalio/activity';
import {
  requireObjectSource,
  type ObjectSource,
  requireAttachedObjectSource,
} from '../../domain/objects/source.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { describeBackup } from '../cloud/store/backups.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { requireSupportedZone } from '../cloud/store/releases.ts';
import { asActivity } from '../runtime/failures.ts';
import { readAttachedCluster } from '../cloud/store/attached-clusters.ts';
import { assertClusterRestoresObjects } from '../../domain/attached-cluster.ts';

export interface ObjectSourceInput {
  readonly bucket: string;
  readonly zone: string;
  readonly sourceZone: string;
  readonly backup: string;
}

export const objectSourceQueries = (clients: Pick<WorkerAwsClients, 'ec2' | 's3'>) => ({
  /** Checks that a zone can restore objects from a backup. The source zone need not exist. */
  'objects.source': asActivity(
    'check the backup',
    async ({ bucket, zone, sourceZone, backup }: ObjectSourceInput): Promise<ObjectSource> => {
      const signal = Context.current().cancellationSignal;
      const cluster = await readAttachedCluster(clients.s3, bucket, zone, signal);
      if (cluster !== undefined) {
        assertClusterRestoresObjects(cluster, sourceZone);
        return requireAttachedObjectSource(
          cluster,
          await describeBackup(clients.s3, { bucket, zone, backup }, signal),
        );
      }
      const { manifest } = await readManifestOrThrow(clients.s3, { bucket, key: manifestKey(zone) }, signal);
      const found = await describeBackup(clients.s3, { bucket, zone: sourceZone, backup }, signal);
      const set = await readRecoverySet(clients.s3, { bucket, folder: found.folder }, signal);
      const source = requireObjectSource(manifest, found, set);
      await requireSupportedZone(clients, { bucket, zone }, 'RestoreObjects', signal);
      return source;
    },
  ),
});
