/**
 * The entry point `zonewright/workflow`. `workflow-api.ts` declares and describes what it exports. It runs in a team's
 * workflows, so it imports nothing of Node, and a change to its commands would break their replay.
 */
import {
  ApplicationFailure,
  CancellationScope,
  CancelledFailure,
  ChildWorkflowCancellationType,
  ChildWorkflowFailure,
  defineSignal,
  getExternalWorkflowHandle,
  log,
  ParentClosePolicy,
  setHandler,
  startChild,
  workflowInfo,
  type ChildWorkflowHandle,
  type Workflow,
} from '@temporalio/workflow';
import { APPROVAL_REQUEST_SIGNAL, type ApprovalRequest } from '../../domain/operations/approval-request.ts';
import { CHILD_TERMINATED_SIGNAL } from '../../domain/operations/resets.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { childTerminatedByReset } from '../../workflows/runtime/terminated-child.ts';
import type * as api from './workflow-api.ts';

export type * from './workflow-api.ts';

export const TASK_QUEUE: typeof api.TASK_QUEUE = TASK_QUEUES.workflows;

export const approvalRequestSignal: typeof api.approvalRequestSignal =
  defineSignal<[ApprovalRequest]>(APPROVAL_REQUEST_SIGNAL);
export const pauseSignal: typeof api.pauseSignal = defineSignal('pause');
export const resumeSignal: typeof api.resumeSignal = defineSignal('resume');
export const abortSignal: typeof api.abortSignal = defineSignal('abort');
export const decideSignal: typeof api.decideSignal = defineSignal('decide');

const defaultActor = (): string => `workflow:${workflowInfo().workflowType}`;

let childCount = 0;

/** It is the same after a reset, so that Temporal refuses a second child while the first is open. */
const defaultWorkflowId = (type: string): string =>
  `${type}-${workflowInfo().originalExecutionRunId}-${++childCount}`;

export const startOperation: typeof api.startOperation = async (type, input, options = {}) => {
  const child = await startChild(type, {
    ...options,
    workflowId: options.workflowId ?? defaultWorkflowId(type),
    taskQueue: TASK_QUEUE,
    args: [{ ...input, actor: input.actor ?? defaultActor() }],
    parentClosePolicy: ParentClosePolicy.REQUEST_CANCEL,
    cancellationType: ChildWorkflowCancellationType.WAIT_CANCELLATION_COMPLETED,
  });
  const result = resultUnlessTerminatedByReset(type, child);
  const handle = { ...child, result: () => result };
  cancelAlsoAfterReset(handle);
  return handle;
};

/** By the id of its first run, ends the wait for a child. */
const childWaits = new Map<unknown, () => void>();

/** Temporal does not tell a parent that the reset of an earlier run has terminated its child, so the reset run sends a signal. */
function resultUnlessTerminatedByReset<R>(
  type: string,
  child: { readonly workflowId: string; readonly firstExecutionRunId: string; result(): Promise<R> },
): Promise<R> {
  const { workflowId, firstExecutionRunId: runId } = child;
  setHandler(defineSignal<[unknown]>(CHILD_TERMINATED_SIGNAL), (id) => childWaits.get(id)?.());
  const result = new Promise<R>((resolve, reject) => {
    child.result().then(resolve, reject);
    childWaits.set(runId, () => reject(childTerminatedByReset(type, { workflowId, runId })));
  });
  const forget = (): void => void childWaits.delete(runId);
  result.then(forget, forget);
  return result;
}

/** Temporal cancels a child only for the run that started it. A parent that has been reset is another run. */
function cancelAlsoAfterReset(child: ChildWorkflowHandle<Workflow>): void {
  if (!CancellationScope.current().cancellable) return;
  let hasEnded = false;
  const noteEnd = (): void => void (hasEnded = true);
  child.result().then(noteEnd, noteEnd);
  const cancel = (): Promise<void> => getExternalWorkflowHandle(child.workflowId).cancel();
  CancellationScope.current()
    .cancelRequested.catch(() => (hasEnded ? undefined : CancellationScope.nonCancellable(cancel)))
    .catch((error: unknown) =>
      log.info('Cannot cancel the operation', { workflowId: child.workflowId, error }),
    );
}

export const executeOperation: typeof api.executeOperation = async (type, input, options) => {
  const child = await startOperation(type, input, options);
  try {
    return await child.result();
  } catch (error) {
    // A cancelled operation fails as `Aborted`. The parent would then end as failed, and not as cancelled.
    const cause = error instanceof ChildWorkflowFailure ? error.cause : undefined;
    const isAborted = cause instanceof ApplicationFailure && cause.type === 'Aborted';
    if (isAborted && CancellationScope.current().consideredCancelled)
      throw new CancelledFailure(cause.message, [], error as ChildWorkflowFailure);
    throw error;
  }
};

// A failure or a cancellation that left a signal handler would end the parent before the operation has rolled back.
export const answerApproval: typeof api.answerApproval = ({ workflowId, question }, choice) =>
  CancellationScope.nonCancellable(() =>
    getExternalWorkflowHandle(workflowId)
      .signal(decideSignal, { question, choice, actor: defaultActor() })
      .catch((error: unknown) => log.info('Cannot answer the operation', { workflowId, error })),
  );
