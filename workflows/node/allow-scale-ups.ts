/**
 * Lets pools grow during a slow drain or join: the drain may be waiting for that very node, and either can end in a question
 * that stays open for a day. The operation has steps to undo, so it keeps its lock, and scale-ups share its lease.
 */
import { condition, patched, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { holderOf } from '../../domain/lock/fence.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { pollingOptions, SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

/** Patch id. Older runs keep scale-ups waiting. */
const ALLOWS_SCALE_UPS = 'slow-steps-allow-scale-ups';

/** Other operations, such as a restore or a key rotation, must know every machine. So must the parent of one of these. */
const TYPES: readonly string[] = ['NodeJoin', 'NodeRemove', 'NodeReplace', 'UpdateZone'];

/** These finish or give up soon, and a scale-up would undo or repeat their work. */
const AUTOMATIC_INPUTS: readonly string[] = ['scaleUp', 'scaleDown', 'terminatesAt'];

export interface SlowStep {
  /** How long the step runs before it counts as slow. A question counts at once. */
  readonly afterMs: number;
  /** Scale-ups also wait until this is true. */
  readonly isSafe?: () => boolean;
}

export const SLOW_DRAIN: SlowStep = { afterMs: MINUTE };

/** Runs `step`, and then waits for a scale-up that has begun meanwhile. A rollback does not wait: it affects only its own nodes. */
export async function allowingScaleUps<T>(
  operation: Operation,
  { afterMs, isSafe = () => true }: SlowStep,
  step: () => Promise<T>,
): Promise<T> {
  if (!mayAllowScaleUps(operation) || !patched(ALLOWS_SCALE_UPS)) return step();
  let [hasEnded, isAllowed] = [false, false];
  const allowWhenSlow = async (): Promise<void> => {
    await condition(() => hasEnded || operation.status.question !== undefined, afterMs, {
      summary: 'delay before pools may grow',
    });
    await condition(() => hasEnded || isSafe());
    if (hasEnded) return;
    isAllowed = true;
    await allow(operation);
  };
  void allowWhenSlow().catch((error: unknown) => {
    // Pools then keep waiting, which their status reports.
    if (!(error instanceof TemporalFailure)) throw error;
  });
  const result = await step().finally(() => (hasEnded = true));
  if (isAllowed && (await stopAndWait(operation))) operation.mayHaveNewNodes = true;
  return result;
}

const mayAllowScaleUps = ({ id, fence, input }: Operation): boolean =>
  TYPES.includes(workflowInfo().workflowType) &&
  fence !== undefined &&
  holderOf(fence) === id &&
  !Object.entries(input).some(([field, value]) => value && AUTOMATIC_INPUTS.includes(field));

const changeOf = ({ id, fence }: Operation) => ({
  zone: fence!.zone,
  operation: id,
  at: new Date().toISOString(),
});

const allow = (operation: Operation): Promise<void> =>
  scheduleActivityWithoutLockLease['keeper.allowScaleUps'](changeOf(operation), {
    ...SHORT_ACTIVITY_OPTIONS,
    taskQueue: TASK_QUEUES.keeper,
    summary: 'letting pools grow',
  });

/** Returns true if a scale-up has shared the lease. */
function stopAndWait(operation: Operation): Promise<boolean> {
  const what = 'the pools to finish growing';
  const options = { ...pollingOptions(DAY), taskQueue: TASK_QUEUES.keeper, summary: `waiting for ${what}` };
  return operation.askOnFailure(what, () =>
    operation.status.whileWaiting({ what }, () =>
      scheduleActivityWithoutLockLease['keeper.stopScaleUps'](changeOf(operation), options),
    ),
  );
}
