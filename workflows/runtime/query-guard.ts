/**
 * Works around a Temporal SDK problem. For a query that does not arrive on the sticky queue, the SDK applies the events
 * since the last workflow task outside any task, and caches that state. A signal that arrives before the next task is
 * then handled in a different order than in a replay, and the operation is stuck on a nondeterminism error.
 * This interceptor fails the next task once, so that the SDK drops the cached state and replays the history.
 * See docs/develop/decisions/0007-discard-state-advanced-by-a-query.md.
 */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

type Activate = NonNullable<
  NonNullable<ReturnType<WorkflowInterceptorsFactory>['internals']>[number]['activate']
>;
type Activation = Parameters<Activate>[0]['activation'];

const AHEAD = 'A query advanced the cached workflow state beyond its history; the next task replays it';

export const interceptors: WorkflowInterceptorsFactory = () => {
  let last = { time: '', length: 0 };
  let hasGrownWithinTask = false;
  let isAhead = false;
  const activate: Activate = (input, next) => {
    const { activation } = input;
    if (isQuery(activation)) {
      // Growth alone is not enough: two tasks of a history can have the same start time, and its replay must never fail.
      isAhead ||= hasGrownWithinTask;
    } else {
      const time = timeOf(activation);
      const length = activation.historyLength ?? 0;
      const isNewTask = time !== last.time;
      if (isAhead && isNewTask) throw new Error(AHEAD);
      hasGrownWithinTask = !isNewTask && (hasGrownWithinTask || length > last.length);
      last = { time, length };
    }
    next(input);
  };
  return { internals: [{ activate }] };
};

/** True if the workflow activation is for a query. Such an activation has no other jobs. */
const isQuery = ({ jobs }: Activation): boolean => jobs?.some((job) => job.queryWorkflow) === true;

/** Start time of the activation's workflow task. */
const timeOf = ({ timestamp }: Activation): string => `${String(timestamp?.seconds)}.${timestamp?.nanos}`;
