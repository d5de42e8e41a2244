/** What an operation does and where, as far as the approval policy is concerned. */
import type { OperationType } from '../operations.ts';
import type { OperationTraits } from '../operations/definition.ts';
import { OPERATION_TRAITS } from '../operations/traits.ts';
import { zoneName } from '../zone/spec/zone-names.ts';

export const OPERATION_TYPE_NAMES = Object.keys(OPERATION_TRAITS) as readonly OperationType[];

/** Stands for all zones, including those that do not exist yet. */
export const EVERY_ZONE = '*';

/** The operations that a rule with `services` or `applications` can allow. */
export const RELEASE_TYPES: readonly string[] = ['ApplyServices', 'RollingServiceUpdate'];

/** Each reason completes the sentence "The release …". */
export interface ReleaseReach {
  /** Set if it changes more than container images. */
  readonly beyondImages?: string | undefined;
  /** Set if it could reach something that does not belong to its services. */
  readonly beyondService?: string | undefined;
}

export interface ReleaseScope extends ReleaseReach {
  /** The services that it can change, each with the application that the zone has recorded for it. */
  readonly services: readonly { readonly service: string; readonly application?: string | undefined }[];
}

/** The memo field in which a workflow records its release for the zone proxy, which lets no user set it. */
export const RELEASE_MEMO = 'release';

/** Every user can read a memo, so it does not say what the release changes in its services. */
export interface RecordedRelease extends Pick<ReleaseScope, 'services'> {
  readonly staysWithinServices: boolean;
}

export interface OperationScope {
  readonly type: string;
  /** The zones that the operation changes or reads from, or `[EVERY_ZONE]`. */
  readonly zones: readonly string[];
  /** Without it, no rule that names services or applications applies. */
  readonly release?: ReleaseScope | undefined;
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
