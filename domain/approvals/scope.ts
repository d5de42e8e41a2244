/** What an operation does and where, as far as the approval policy is concerned. */
import type { operations, OperationType } from '../operations.ts';
import { zoneName } from '../zone/spec/zone-names.ts';

interface Traits<T extends OperationType> {
  readonly approval: (typeof operations)[T]['approval'];
  /** The operation is not confined to the zones that its input names. */
  readonly everyZone?: true;
  /** Operation types whose work it does as well. If one of them needs a second person, so does this one. */
  readonly includes?: readonly OperationType[];
}

/** Every command loads the context, so this table repeats `approval` instead of loading all input schemas. */
export const OPERATION_TRAITS: { readonly [T in OperationType]: Traits<T> } = {
  AdoptZone: { approval: true },
  ApplyServices: { approval: true, includes: ['RollingServiceUpdate'] },
  BakeAmi: { approval: false, everyZone: true },
  CheckDrift: { approval: false },
  CleanUp: { approval: false, everyZone: true },
  CreateZone: { approval: true },
  DestroyZone: { approval: true },
  EtcdBackupRestore: { approval: false },
  EtcdRestore: { approval: true },
  LabelNode: { approval: true },
  MaintainEtcd: { approval: true },
  MigrateZone: { approval: true, includes: ['NodeReplace'] },
  NodeJoin: { approval: true },
  NodeRemove: { approval: true },
  NodeReplace: { approval: true },
  // It takes traffic away from whichever zones have it.
  PromoteZone: { approval: true, everyZone: true },
  ProveBackup: { approval: false },
  RecoverZone: { approval: true, includes: ['CreateZone', 'RestoreObjects', 'ApplyServices'] },
  RecoveryDrill: { approval: true },
  RestoreObjects: { approval: true },
  RotateKeys: { approval: true },
  RollingServiceUpdate: { approval: true },
  UpdateZone: { approval: true, includes: ['NodeJoin', 'NodeRemove', 'NodeReplace'] },
  UpgradeZone: {
    approval: true,
    includes: ['CreateZone', 'ApplyServices', 'RestoreObjects', 'PromoteZone', 'DestroyZone'],
  },
  WipeZone: { approval: true, includes: ['DestroyZone'] },
};

export const OPERATION_TYPE_NAMES = Object.keys(OPERATION_TRAITS) as readonly OperationType[];

/** Stands for all zones, including those that do not exist yet. */
export const EVERY_ZONE = '*';

export interface OperationScope {
  readonly type: string;
  /** The zones that the operation changes or reads from, or `[EVERY_ZONE]`. */
  readonly zones: readonly string[];
}

export const traitsOf = (type: string): Partial<Traits<OperationType>> =>
  Object.hasOwn(OPERATION_TRAITS, type) ? OPERATION_TRAITS[type as OperationType] : {};

/** Returns the scope of an operation, given its validated input. */
export function scopeOf(type: string, input: object): OperationScope {
  const { zone, sourceZone, spec } = input as {
    zone?: string;
    sourceZone?: string;
    spec?: { zone?: unknown };
  };
  if (zone === undefined || traitsOf(type).everyZone) return { type, zones: [EVERY_ZONE] };
  const specified = typeof spec?.zone === 'number' ? zoneName(spec.zone) : zone;
  return { type, zones: [...new Set([zone, sourceZone ?? zone, specified])] };
}

/** Formats a scope: `DestroyZone in zone03`. */
export const formatScope = ({ type, zones }: OperationScope): string =>
  `${type} in ${zones.includes(EVERY_ZONE) ? 'all zones' : zones.join(' and ')}`;
