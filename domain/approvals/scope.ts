/** What an operation does and where, as far as the approval policy is concerned. */
import type { OperationType } from '../operations.ts';
import type { OperationTraits } from '../operations/definition.ts';
import { OPERATION_TRAITS } from '../operations/traits.ts';
import { zoneName } from '../zone/spec/zone-names.ts';

export const OPERATION_TYPE_NAMES = Object.keys(OPERATION_TRAITS) as readonly OperationType[];

/** Stands for all zones, including those that do not exist yet. */
export const EVERY_ZONE = '*';

export interface OperationScope {
  readonly type: string;
  /** The zones that the operation changes or reads from, or `[EVERY_ZONE]`. */
  readonly zones: readonly string[];
}

export const traitsOf = (type: string): Partial<OperationTraits> =>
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
