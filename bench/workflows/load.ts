/**
 * An interceptor for the product's workflow bundle. It replaces the steps of LabelNode by one logged mutation, so that
 * thousands can run without machines. Their input checks, status, zone lock and record are the real ones.
 */
import { scheduleActivity, workflowInfo, type WorkflowInterceptorsFactory } from '@temporalio/workflow';
import { operations } from '../../domain/operations.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { pollingOptions } from '../../workflows/runtime/retries.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';

const DAY_MS = 24 * 3_600_000;

const loggedOperation = (raw: unknown): Promise<void> =>
  runOperation(operations.LabelNode, raw, (operation) =>
    scheduleActivity('load.mutate', [operation.lease], {
      ...pollingOptions(DAY_MS),
      taskQueue: TASK_QUEUES.aws,
      summary: 'logging a mutation',
    }),
  );

export const interceptors: WorkflowInterceptorsFactory = () => ({
  inbound: [
    {
      execute: (input, next) =>
        workflowInfo().workflowType === 'LabelNode' ? loggedOperation(input.args[0]) : next(input),
    },
  ],
});
