/** The soak: waits until instances have stayed healthy for a given time. */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { ReleaseWatch } from '../../activities/service/soak.ts';
import { SPLITS_TRAFFIC } from '../../domain/discovery/traffic.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { Operation, OperationWaitOptions } from '../runtime/operation.ts';
import { serviceWaitOptions, type ServiceWaitParams } from './waits.ts';
import { InstanceHistory, pollUntilHealthyFor } from '../shared/instance-history.ts';

/** Whether the zone's border can split traffic and watch a release. */
export const splitsTraffic = ({ known = [] }: ServiceDescription): boolean => known.includes(SPLITS_TRAFFIC);

/** Allows twice the soak time, because a disturbance just before the end restarts the soak. */
export const soakWaitOptions = (
  target: ServiceWaitParams,
  pods: string,
  seconds: number,
): OperationWaitOptions => ({
  ...serviceWaitOptions(target, `${pods} to stay healthy for ${seconds} s`, 2 * seconds * 1_000),
  cancelsAtOnce: true,
});

/** Has the border watch instances until they have been healthy for `seconds` without a break. Throws instead of asking. */
export async function soakOnBorder(
  operation: Operation,
  target: ServiceWaitParams,
  watch: ReleaseWatch,
  seconds: number,
): Promise<void> {
  const options = soakWaitOptions(target, formatServiceInstanceRange(watch.service, watch), seconds);
  await operation.waitOrThrow['service.watch']({ ...watch, seconds }, options);
}

/** The soak in a zone whose border cannot watch a release itself. */
export function soakByPolling(
  operation: Operation,
  target: ServiceWaitParams,
  instances: Generation,
  health: HealthCheck,
  seconds: number,
): Promise<void> {
  const { service, options } = target;
  const text = formatServiceInstanceRange(service, instances);
  const what = `${text} to stay healthy for ${seconds} s`;
  const watch = async (): Promise<void> => {
    const history = new InstanceHistory(target, instances);
    await pollUntilHealthyFor([history], text, seconds, options.giveUpSeconds);
    const now = new Date().toISOString();
    await operation.waitOrThrow['service.steady'](
      { service, ...instances, health, until: now },
      serviceWaitOptions(target, `${text} to be healthy`),
    );
    await history.look();
  };
  const step = `watch ${text}`;
  return operation.askOnFailure(step, async () => {
    await operation.waitIfPaused();
    await operation.asStep(step, () => operation.status.whileWaiting({ what }, watch));
  });
}
