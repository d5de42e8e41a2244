import type { AwsClients } from '../../connections/aws.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { listAttachedClusters } from '../../planning/etcd/attached-clusters.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';

export type MonitoredCluster = Pick<ZoneManifest, 'zone' | 'createdAt'>;

/** Lists the active zones and the attached clusters. Each should have backups and a Temporal worker. */
export async function listMonitoredClusters(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  onUnreadable?: OnUnreadable,
): Promise<MonitoredCluster[]> {
  const [manifests, attached] = await Promise.all([
    listZoneManifests(aws, bucket, onUnreadable),
    listAttachedClusters(aws, bucket, onUnreadable),
  ]);
  return [
    ...manifests.filter(({ state }) => state === 'active'),
    ...attached.map(({ name, attachedAt }) => ({ zone: name, createdAt: attachedAt })),
  ];
}
