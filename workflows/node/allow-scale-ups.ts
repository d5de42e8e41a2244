/**
 * Lets pools grow during a slow drain or join, or a question: the drain may be waiting for that very node, and a question can
 * stay open for a day. The operation has steps to undo, so it keeps its lock, and scale-ups share its lease.
 */
import { condition, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { holderOf } from '../../domain/lock/fence.ts';
import { lockRule } from '../../domain/lock/precedence.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { pollingOptions, SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

/** These removals finish or give up soon, and a scale-up would undo or repeat their work. */
const AUTOMATIC_INPUTS: readonly string[] = ['scaleDown', 'terminatesAt'];

export interface SlowStep {
  /** How long the step runs before it counts as slow (default: only a question counts). A question counts at once. */
  readonly afterMs?: number;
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
  if (!mayAllowScaleUps(operation)) return step();
  let hasEnded = false;
  let isAllowed = false;
  const allowWhenSlow = async (): Promise<void> => {
    const isOverOrAsks = (): boolean => hasEnded || operation.status.question !== undefined;
    if (afterMs === undefined) await condition(isOverOrAsks);
    else await condition(isOverOrAsks, afterMs, { summary: 'delay before pools may grow' });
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

/**
 * Lets pools grow while `work` asks about a failure. Use it for work that joins no worker node, such as the replacement of a
 * director: a scale-up could take that node's name.
 */
export async function allowingScaleUpsWhileAsking<T>(
  operation: Operation,
  work: () => Promise<T>,
): Promise<T> {
  if (!mayAllowScaleUps(operation)) return work();
  // The default is `retry` while the zone lacks a machine, which must not wait for a scale-up.
  const isSafe = (): boolean => (operation.status.question?.default ?? 'retry') !== 'retry';
  operation.waitForDecision = (decision) => allowingScaleUps(operation, { isSafe }, () => decision);
  try {
    return await work();
  } finally {
    operation.waitForDecision = undefined;
  }
}

const mayAllowScaleUps = ({ id, fence, input }: Operation): boolean =>
  lockRule('scale-up', workflowInfo().workflowType).beside === 'shares' &&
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
