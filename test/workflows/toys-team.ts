/** A team's own workflows, which run on the team's task queue. */
import {
  CancellationScope,
  condition,
  executeChild,
  setHandler,
  workflowInfo,
  type ChildWorkflowOptions,
} from '@temporalio/workflow';
import {
  answerApproval,
  approvalRequestSignal,
  executeOperation,
  type OperationInput,
} from '../../clients/library/workflow.ts';

const childId = (): string => `${workflowInfo().workflowId}-child`;

/** Uses the package's helper. Without a choice, it leaves the approval to a user. */
export async function WithHelper(
  input: OperationInput<'NodeRemove'>,
  choice?: 'approve' | 'reject',
): Promise<object> {
  let plan: string | undefined;
  if (choice)
    setHandler(approvalRequestSignal, (request) => {
      plan = request.plan;
      return answerApproval(request, choice);
    });
  return { result: await executeOperation('NodeRemove', input, { workflowId: childId() }), plan };
}

/** Runs the operation as a compensation, once it has been cancelled. */
export const Compensates = (input: OperationInput<'NodeRemove'>): Promise<object> =>
  condition(() => false).then(
    () => ({}),
    () => CancellationScope.nonCancellable(() => WithHelper(input, 'approve')),
  );

/** Uses only Temporal's SDK. */
export const Plain = (input: object, options: ChildWorkflowOptions): Promise<unknown> =>
  executeChild('NodeRemove', { taskQueue: 'zonewright', workflowId: childId(), args: [input], ...options });

/** Has the type of one of zonewright's parents. */
export const UpdateZone = (input: object, options: ChildWorkflowOptions): Promise<unknown> =>
  Plain(input, options);
