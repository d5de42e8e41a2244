/**
 * The epoch of a zone's lock. `zone adopt`, which takes a zone over after Temporal has lost its data, starts a new
 * epoch. Operations from an earlier epoch can no longer change the zone.
 */
import { isAttachedClusterName } from '../attached-cluster.ts';

const ADOPTION = 'AdoptZone';

interface EpochRequest {
  readonly type: string;
  readonly zone?: string;
  /** When the operation requested the lock, ISO 8601. */
  readonly askedAt: string;
  readonly startedAt?: string | undefined;
}

interface ZoneOwnership {
  readonly zone: string;
  /** When the current epoch began, ISO 8601; absent if the zone was never adopted. */
  readonly adopted?: string | undefined;
  /** The id of the Temporal namespace whose lock manager owns the zone. */
  readonly namespace?: string | undefined;
}

/**
 * Whether a lock request is from `zone adopt`. It skips the queue, since queued operations might be from an earlier
 * epoch.
 */
export const isAdoptZoneRequest = ({ type }: Pick<EpochRequest, 'type'>): boolean => type === ADOPTION;

/**
 * Whether a request takes the lock over from another Temporal namespace without `zone adopt`. That holds for an attached
 * cluster, whose restore may run on a temporary Temporal. An operation that loses the lock this way is fenced.
 */
export const takesLockOver = ({ type, zone = '' }: Pick<EpochRequest, 'type' | 'zone'>): boolean =>
  type === 'RestoreObjects' && isAttachedClusterName(zone);

/**
 * Why a lock request does not belong to the zone's current epoch; `undefined` if it does.
 *
 * @param namespace the id of the Temporal namespace in which the operation runs
 */
export function staleEpochReason(
  zone: ZoneOwnership,
  request: EpochRequest,
  namespace: string,
): string | undefined {
  if (isAdoptZoneRequest(request) || takesLockOver(request)) return undefined;
  if (zone.namespace !== undefined && zone.namespace !== namespace)
    return `another Temporal namespace manages it; if that namespace is permanently gone, "zonewright zone adopt ${zone.zone}" takes the zone over`;
  if (zone.adopted !== undefined && (request.startedAt ?? request.askedAt) < zone.adopted)
    return `it was adopted at ${zone.adopted}, after this operation had been started; start the operation again`;
  return undefined;
}

/**
 * Returns the Temporal namespace that owns a zone after a lock state change. Ownership changes only when the epoch
 * increases, so a `zone adopt` that is aborted before it gets the lock changes nothing.
 *
 * @param own the id of the namespace that writes the state
 */
export const temporalNamespaceOwningZone = (
  before: { readonly epoch: number; readonly namespace?: string | undefined },
  then: { readonly epoch: number },
  own: string,
): string => (then.epoch > before.epoch ? own : (before.namespace ?? own));
