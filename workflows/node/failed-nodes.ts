/** Runs one stage of a batch join, and finds the nodes that the batch must go on without. */
import { ApplicationFailure, CancellationScope, condition, TemporalFailure } from '@temporalio/workflow';
import { formatDuration, MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';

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
 */
export async function findFailedNodes(
  operation: Operation,
  joins: readonly JoinPlan[],
  task: (join: JoinPlan) => Promise<unknown>,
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
    await condition(() => running.size === 0 || isOutcomeKnown);
    await waitForSlowNodes(operation, running);
  } catch (abort) {
    await tasks;
    throw abort;
  }
  const [slow, ended] = [[...running], [...errors]];
  if (slow.length > 0) scope.cancel();
  await tasks;
  if (operation.ending) throw operation.ending;
  const fatal =
    ended.find(([, error]) => !isNodeFailure(error)) ??
    (ended.length === joins.length ? ended[0] : undefined);
  if (fatal)
    await operation.askOnFailure(instanceStep(fatal[0].machine.name), () => Promise.reject(fatal[1]));
  return [
    ...ended.flatMap(([join, failure]) => (isNodeFailure(failure) ? [{ join, failure }] : [])),
    ...slow.map((join) => ({ join, failure: slownessFailure() })),
  ];
}

/** The time starts again after a pause, because a paused node cannot go on. */
async function waitForSlowNodes(operation: Operation, running: ReadonlySet<JoinPlan>): Promise<void> {
  const options = { summary: 'deadline of the slower nodes' };
  const isInterrupted = (): boolean => running.size === 0 || operation.status.paused !== undefined;
  while (running.size > 0 && (await condition(isInterrupted, SLOW_NODE_MS, options)))
    await condition(() => running.size === 0 || !operation.status.paused);
}

const slownessFailure = (): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    `another node of the batch was more than ${formatDuration(SLOW_NODE_MS)} ahead`,
    'GaveUp' satisfies FailureType,
  );
