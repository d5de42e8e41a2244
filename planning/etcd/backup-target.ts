/** What backups and restores of objects work on: an active zone or an attached cluster. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { readClusterRecord } from './attached-clusters.ts';

export type BackupTarget =
  | (ZoneManifest & { readonly cluster?: undefined })
  | (Pick<ZoneManifest, 'zone' | 'environment' | 'domain' | 'createdAt'> & {
      readonly cluster: AttachedCluster;
    });

/** @throws {ClientError} if no active zone or attached cluster has this name */
export async function findBackupTarget(name: string, context: ZonewrightContext): Promise<BackupTarget> {
  const cluster = await withAws(context, (aws) => readClusterRecord(aws, context.store.bucket, name));
  if (cluster === undefined) return findActiveZone(name, context);
  if (cluster.state === 'detached')
    throw new ClientError('refused', `Cannot operate on cluster "${name}": it is detached`, {
      expectation: `"zonewright etcd attach ${name}" first`,
    });
  return {
    zone: name,
    domain: name,
    environment: cluster.environment,
    createdAt: cluster.attachedAt,
    cluster,
  };
}
