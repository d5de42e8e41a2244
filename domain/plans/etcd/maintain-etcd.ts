import { canonicalJson, sha256Hex } from '../../hash.ts';
import { assertZoneActive, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { EtcdCluster } from '../../etcd/clusters.ts';

export interface EtcdMaintenanceRequest {
  readonly task: 'defrag' | 'disarm';
  /** Default: both clusters. */
  readonly cluster?: EtcdCluster | undefined;
  readonly force: boolean;
  readonly corrupt: boolean;
}

export interface EtcdMaintenancePlan extends EtcdMaintenanceRequest {
  readonly zone: string;
  readonly domain: string;
  /** SHA-256 of the plan, which the user approves. It leaves out sizes, which change with every write. */
  readonly hash: string;
}

/** @throws {ZonewrightError} `Conflict` if the zone is not active */
export function planEtcdMaintenance(
  manifest: ZoneManifest,
  { task, cluster, force, corrupt }: EtcdMaintenanceRequest,
): EtcdMaintenancePlan {
  assertZoneActive(manifest);
  const plan = {
    zone: manifest.zone,
    domain: manifest.domain,
    task,
    force,
    corrupt,
    ...(cluster && { cluster }),
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ maintainEtcd: plan })) };
}

/** The workflow id. Users and scheduled backups use the same, so a zone never has two at once. */
export const etcdMaintenanceId = (zone: string, task: EtcdMaintenanceRequest['task']): string =>
  `${task}-${zone}`;
