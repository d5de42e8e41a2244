import type { TemporalSession } from '../../connections/session.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  hasDynamicScrapeTargets,
  scrapeTargets,
  type PrometheusTargetGroup,
} from '../../domain/services/state/metrics-targets.ts';
import { readZoneState } from '../../planning/zones/zone-state.ts';
import { queryServiceDiscoveryState } from '../../planning/zones/inspect.ts';

/**
 * Lists the current Prometheus scrape targets of a zone's services.
 *
 * @throws {ClientError} if the zone does not exist, or if per-instance targets are needed and the zone does not
 * respond. Prometheus then keeps its previous targets.
 */
export async function readScrapeTargets(
  { client, context }: TemporalSession,
  name: string,
): Promise<PrometheusTargetGroup[]> {
  const zoneState = await readZoneState(context, name);
  if (!hasDynamicScrapeTargets(zoneState)) return scrapeTargets(zoneState, {});
  const found = await queryServiceDiscoveryState(client, zoneState.zone);
  if (found === undefined)
    throw new ClientError(
      'failed',
      `Cannot list the active service instances of ${zoneState.domain}: the zone's Temporal worker is not responding`,
    );
  return scrapeTargets(zoneState, found.services);
}
