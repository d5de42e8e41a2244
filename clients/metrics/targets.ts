import type { Session } from '../../connections/session.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import {
  followsInstances,
  targetsOf,
  type TargetGroup,
} from '../../domain/services/state/metrics-targets.ts';
import { readZoneState } from '../services/zone-state.ts';
import { lookAtDiscovery } from '../zones/inspect.ts';

/**
 * Lists the current Prometheus scrape targets of a zone's services.
 *
 * @throws {ClientError} if the zone does not exist, or if per-instance targets are needed and the zone does not
 * respond. Prometheus then keeps its previous targets.
 */
export async function readTargets({ client, context }: Session, name: string): Promise<TargetGroup[]> {
  const zoneState = await readZoneState(context, name);
  if (!followsInstances(zoneState)) return targetsOf(zoneState, {});
  const found = await lookAtDiscovery(client, zoneState.zone);
  if (found === undefined)
    throw new ClientError(
      EXIT.failed,
      `Cannot list the serving instances of ${zoneState.domain}: the zone's Temporal worker is not responding`,
    );
  return targetsOf(zoneState, found.services);
}
