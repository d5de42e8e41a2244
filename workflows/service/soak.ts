/** The soak: waits until instances have stayed healthy for a given time. */
import type { ReleaseWatch } from '../../activities/service/soak.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Operation, OperationWaitOptions } from '../runtime/operation.ts';
import { serviceWaitOptions, type ServiceWaitParams } from './waits.ts';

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
