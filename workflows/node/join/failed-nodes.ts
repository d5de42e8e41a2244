/** Runs one stage of a batch join, and finds the nodes that the batch must go on without. */
import { ApplicationFailure, CancellationScope, condition, TemporalFailure } from '@temporalio/workflow';
import { formatDuration, MINUTE } from '../../../domain/durations.ts';
import type { FailureType } from '../../../domain/errors.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import { instanceStep } from '../../../domain/zone/steps/machine-steps.ts';
import { failureType } from '../../runtime/failure-types.ts';
import type { Operation } from '../../runtime/operation.ts';

/** The failures that one bad machine can cause. */
export const NODE_FAILURES: readonly FailureType[] = ['GaveUp', 'GateFailed', 'MachineFailed', 'Broken'];

/** How long the other nodes get once one node has finished a stage. Pending pods wait meanwhile. */
const SLOW_NODE_MS = 2.5 * MINUTE;

export interface FailedNode {
  readonly join: JoinPlan;
  readonly failure: TemporalFailure;
}

const isNodeFailure = (error: unknown): error is TemporalFailure =>
  error instanceof TemporalFailure && NODE_FAILURES.some((type) => type === failureType(error));

/**
 * Runs `task` for all nodes concurrently, and returns the nodes that failed or fell behind. The operation's failure
 * policy applies if no node succeeds, or if a failure has another cause than its node.
 *
 * @param giveUpMs how long the first node may take (default: as long as its steps wait). Other joins wait meanwhile.
 */
export async function findFailedNodes(
  operation: Operation,
  joins: readonly JoinPlan[],
  task: (join: JoinPlan) => Promise<unknown>,
  giveUpMs?: number,
): Promise<FailedNode[]> {
  const scope = new CancellationScope();
  const running = new Set(joins);
  const errors = new Map<JoinPlan, unknown>();
  // True once a node has passed, or the whole batch has failed.
  let isOutcomeKnown = false;
  const run = async (join: JoinPlan): Promise<void> => {
    await task(join).catch((error: unknown) => errors.set(join, error));
    running.delete(join);
    isOutcomeKnown ||= !isNodeFailure(errors.get(join)) || operation.ending !== undefined;
  };
  const tasks = scope.run(() => Promise.all(joins.map(run)));
  try {
    const hasOutcome = (): boolean => running.size === 0 || isOutcomeKnown;
    if (giveUpMs === undefined) await condition(hasOutcome);
    else await waitAtMost(operation, hasOutcome, giveUpMs, 'deadline of the first node');
    if (isOutcomeKnown)
      await waitAtMost(operation, () => running.size === 0, SLOW_NODE_MS, 'deadline of the slower nodes');
  } catch (abort) {
    await tasks;
    throw abort;
  }
  const slow = [...running];
  const ended = [...errors];
  const hasNodePassed = ended.length + slow.length < joins.length;
  const lateness = latenessFailure(hasNodePassed ? undefined : giveUpMs);
  if (slow.length > 0) scope.cancel();
  await tasks;
  if (operation.ending) throw operation.ending;
  const fatal =
    ended.find(([, error]) => !isNodeFailure(error)) ??
    (hasNodePassed ? undefined : (ended[0] ?? ([slow[0]!, lateness] as const)));
  if (fatal)
    await operation.askOnFailure(instanceStep(fatal[0].machine.name), () => Promise.reject(fatal[1]));
  return [
    ...ended.flatMap(([join, failure]) => (isNodeFailure(failure) ? [{ join, failure }] : [])),
    ...slow.map((join) => ({ join, failure: lateness })),
  ];
}

/** The time starts again after a pause, because a paused node cannot go on. */
async function waitAtMost(
  operation: Operation,
  isDone: () => boolean,
  ms: number,
  summary: string,
): Promise<void> {
  const isInterrupted = (): boolean => isDone() || operation.status.paused !== undefined;
  while (!isDone() && (await condition(isInterrupted, ms, { summary })))
    await condition(() => isDone() || !operation.status.paused);
}

const latenessFailure = (giveUpMs: number | undefined): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    giveUpMs === undefined
      ? `another node of the batch was more than ${formatDuration(SLOW_NODE_MS)} ahead`
      : `no node of the batch became healthy within ${formatDuration(giveUpMs)}`,
    'GaveUp' satisfies FailureType,
  );
