// Every export is a workflow. The exported name is its workflow type in Temporal.
export { adoptZone as AdoptZone } from './zone/adopt-zone.ts';
export { applyServices as ApplyServices } from './service/apply-services.ts';
export { bakeAmi as BakeAmi } from './image/bake-ami.ts';
export { checkDrift as CheckDrift } from './zone/check-drift.ts';
export { cleanUp as CleanUp } from './environment/clean-up.ts';
export {
  inspectBakeLeftovers as LookAtBakeLeftovers,
  inspectWorkerIdentity as LookAtWorkerIdentity,
} from './environment/inspect.ts';
export { createZone as CreateZone } from './zone/create-zone.ts';
export { etcdRestore as EtcdRestore } from './etcd/etcd-restore.ts';
export { etcdBackupRestore as EtcdBackupRestore } from './etcd/etcd-backup-restore.ts';
export { proveBackup as ProveBackup } from './etcd/prove-backup.ts';
export { destroyZone as DestroyZone } from './zone/destroy-zone.ts';
export { maintainEtcd as MaintainEtcd } from './etcd/maintain-etcd.ts';
export { inspectEtcdUsage as LookAtEtcd } from './etcd/inspect-usage.ts';
export { migrateZone as MigrateZone } from './zone/migrate-zone.ts';
export { nodeJoin as NodeJoin } from './node/node-join.ts';
export { nodeRemove as NodeRemove } from './node/node-remove.ts';
export { nodeReplace as NodeReplace } from './node/node-replace.ts';
export { nodeRoll as NodeRoll } from './node/node-roll.ts';
export { promoteZone as PromoteZone } from './zone/promote-zone.ts';
export {
  inspectUserObjects as ListUserObjects,
  planObjectRestore as PlanObjectRestore,
} from './etcd/inspect-objects.ts';
export { recoverZone as RecoverZone } from './recovery/recover-zone.ts';
export { recoveryDrill as RecoveryDrill } from './recovery/recovery-drill.ts';
export { restoreObjects as RestoreObjects } from './etcd/restore-objects.ts';
export { rollingServiceUpdate as RollingServiceUpdate } from './service/rolling-service-update.ts';
export { rotateKeys as RotateKeys } from './pki/rotate-keys.ts';
export { labelNode as LabelNode } from './node/label-node.ts';
export { grantAccess as LetIn } from './zone/grant-access.ts';
export {
  inspectClusterAwsResources as LookAtClusterMade,
  inspectDiscovery as LookAtDiscovery,
  inspectZoneForAdoption as LookAtFoundZone,
  inspectGenerations as LookAtGenerations,
  inspectZoneHealth as LookAtHealth,
  inspectZoneForWipe as LookAtLostZone,
  inspectNode as LookAtNode,
  inspectApplication as LookAtApplication,
  inspectService as LookAtService,
  inspectZone as LookAtZone,
} from './zone/inspect.ts';
export {
  completeChartBundle as CompleteChartBundle,
  lookUpForChart as LookUpForChart,
} from './service/application/chart-queries.ts';
export { inspectIngressHosts as ListIngressHosts } from './zone/inspect-ingresses.ts';
export { inspectRemovedApis as ListRemovedApiUses } from './zone/inspect-apis.ts';
export { updateZone as UpdateZone } from './zone/update-zone.ts';
export { upgradeZone as UpgradeZone } from './zone/upgrade-zone.ts';
export { wipeZone as WipeZone } from './zone/wipe-zone.ts';
export { zoneKeeper as ZoneKeeper } from './lock/zone-keeper.ts';
export { zoneWatch as ZoneWatch } from './zone/zone-watch.ts';
export { spotWatch as SpotWatch } from './zone/spot-watch.ts';
export { poolWatch as PoolWatch } from './zone/pool-watch.ts';
export { spotInterruption as SpotInterruption } from './zone/spot-interruption.ts';
export {
  launchControlPlane as LaunchControlPlane,
  removeControlPlane as RemoveControlPlane,
} from './control-plane/installer.ts';
