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
 * Whom Prometheus is to ask for the metrics of a zone's services at this moment.
 *
 * @throws {ClientError} when there is no such zone, or instances are to be followed and nobody in it answers: who has an
 * older answer keeps that
 */
export async function readTargets({ client, context }: Session, name: string): Promise<TargetGroup[]> {
  const ground = await readZoneState(context, name);
  if (!followsInstances(ground)) return targetsOf(ground, {});
  const found = await lookAtDiscovery(client, ground.zone);
  if (found === undefined)
    throw new ClientError(
      EXIT.failed,
      `Cannot tell which instances serve in ${ground.domain}: nobody in it answers`,
    );
  return targetsOf(ground, found.services);
}
