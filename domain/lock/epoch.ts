/**
 * A zone's epoch. Adopting the zone starts a new one, and operations from an earlier epoch can no longer change the
 * zone.
 */

const ADOPTION = 'AdoptZone';

interface EpochRequest {
  readonly type: string;
  /** ISO 8601, both. */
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

/** An adoption goes ahead of all queued operations, because they may belong to an earlier epoch. */
export const isAdoption = ({ type }: Pick<EpochRequest, 'type'>): boolean => type === ADOPTION;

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
  if (isAdoption(request)) return undefined;
  if (zone.namespace !== undefined && zone.namespace !== namespace)
    return `another Temporal namespace manages it; if that namespace is permanently gone, "zonewright zone adopt ${zone.zone}" takes the zone over`;
  if (zone.adopted !== undefined && (request.startedAt ?? request.askedAt) < zone.adopted)
    return `it was adopted at ${zone.adopted}, after this operation had been started; start it again`;
  return undefined;
}

/**
 * The namespace that owns a zone after its next state is written. Ownership changes only with the lease that raises the
 * epoch, so an adoption that is aborted earlier changes nothing.
 *
 * @param own the id of the namespace that writes the state
 */
export const owningNamespace = (
  before: { readonly epoch: number; readonly namespace?: string | undefined },
  then: { readonly epoch: number },
  own: string,
): string => (then.epoch > before.epoch ? own : (before.namespace ?? own));
