/** A dashboard with a setting for every operation. It would not compile if a release added a key to these types. */
import type { OperationInputs, OperationResults, OperationType } from 'zonewright';

const isShown = {
  AdoptZone: true,
  ApplyServices: true,
  BakeAmi: true,
  CheckDrift: true,
  CleanUp: true,
  CreateZone: true,
  DestroyZone: true,
  EtcdBackupRestore: true,
  EtcdRestore: true,
  LabelNode: true,
  MaintainEtcd: true,
  MigrateZone: true,
  NodeJoin: true,
  NodeRemove: true,
  NodeReplace: true,
  PromoteZone: true,
  ProveBackup: true,
  RecoverZone: true,
  RecoveryDrill: true,
  RestoreObjects: true,
  RollingServiceUpdate: true,
  RotateKeys: true,
  UpdateZone: true,
  UpgradeZone: true,
  WipeZone: true,
};

export const byType: Record<OperationType, boolean> = isShown;
export const byInput: Record<keyof OperationInputs, boolean> = isShown;
export const byResult: Record<keyof OperationResults, boolean> = isShown;
