/** The time of a zone: it begins anew when the zone is adopted, and what is of a former one changes nothing any more. */

const ADOPTION = 'AdoptZone';

interface Asking {
  readonly type: string;
  /** ISO 8601, both. */
  readonly askedAt: string;
  readonly startedAt?: string | undefined;
}

interface Kept {
  readonly zone: string;
  /** When its epoch began, ISO 8601; absent for a zone that was never adopted. */
  readonly adopted?: string | undefined;
  /** Id of the Temporal namespace whose keeper decides. */
  readonly namespace?: string | undefined;
}

/** Who adopts a zone comes in before all others that stand in line: they may be of a former time. */
export const isAdoption = ({ type }: Pick<Asking, 'type'>): boolean => type === ADOPTION;

/**
 * Why an operation that asks is not of the zone's present time; undefined for one that is.
 *
 * @param namespace id of the Temporal namespace that it runs in
 */
export function notOfNow(zone: Kept, request: Asking, namespace: string): string | undefined {
  if (isAdoption(request)) return undefined;
  if (zone.namespace !== undefined && zone.namespace !== namespace)
    return `another Temporal keeps it; if that one is gone for good, "zonewright zone adopt ${zone.zone}" takes the zone over`;
  if (zone.adopted !== undefined && (request.startedAt ?? request.askedAt) < zone.adopted)
    return `it was adopted at ${zone.adopted}, after this operation had been started; start it again`;
  return undefined;
}

/**
 * Whose a zone is once its next state is written. It stays another Temporal's until the lease that raises its epoch: an
 * adoption that is aborted before has taken nothing over.
 *
 * @param own id of the namespace that writes
 */
export const keptBy = (
  before: { readonly epoch: number; readonly namespace?: string | undefined },
  then: { readonly epoch: number },
  own: string,
): string => (then.epoch > before.epoch ? own : (before.namespace ?? own));
