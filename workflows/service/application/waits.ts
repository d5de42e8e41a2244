import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';
import { MINUTE } from '../../../domain/durations.ts';
import type { OperationWaitOptions } from '../../runtime/operation.ts';
import { serviceWaitOptions } from '../waits.ts';

export const releaseWaitOptions = (
  { zone, options }: ReleasePlan,
  what: string,
  extraMs = 0,
): OperationWaitOptions => ({
  ...serviceWaitOptions({ zone, options, service: '' }, what, extraMs),
  attemptMs: 10 * MINUTE,
});
