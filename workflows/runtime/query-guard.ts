/**
 * A query that is not handed over by way of the sticky queue makes the SDK apply what has happened since the last
 * workflow task, outside of any task, and keep the state. A signal that comes before the next task is then handled after
 * what it precedes in every replay, and the operation can go on no more (decision 7). The task that finds such a state
 * fails once: the SDK then forgets the state, and the next attempt has it from the history.
 */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

type Activate = NonNullable<
  NonNullable<ReturnType<WorkflowInterceptorsFactory>['internals']>[number]['activate']
>;
type Activation = Parameters<Activate>[0]['activation'];

const AHEAD = 'A query had brought this state ahead of its history; replayed in the next task';

export const interceptors: WorkflowInterceptorsFactory = () => {
  let last = { time: '', length: 0 };
  let isAhead = false;
  const activate: Activate = (input, next) => {
    const { activation } = input;
    if (!isQuery(activation)) {
      const time = timeOf(activation);
      const length = activation.historyLength ?? 0;
      const isNewTask = activation.isReplaying === true || time !== last.time;
      if (isAhead && isNewTask) throw new Error(AHEAD);
      // More of the history within one task: only a query asks for that.
      isAhead ||= !isNewTask && length > last.length;
      last = { time, length };
    }
    next(input);
  };
  return { internals: [{ activate }] };
};

/** Queries never come together with anything else. */
const isQuery = ({ jobs }: Activation): boolean => jobs?.some((job) => job.queryWorkflow) === true;

/** When the workflow task began that an activation belongs to; tasks never share it. */
const timeOf = ({ timestamp }: Activation): string => `${String(timestamp?.seconds)}.${timestamp?.nanos}`;
