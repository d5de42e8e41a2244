/**
 * Works around a Temporal SDK problem. If a workflow cancels an activity and closes in the same workflow task, the SDK still
 * delivers the cancellation, and the workflow's reaction follows its last command. The server then rejects that task for ever.
 * This interceptor drops such commands.
 */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

export const interceptors: WorkflowInterceptorsFactory = () => {
  let isClosed = false;
  return {
    internals: [
      {
        concludeActivation({ commands }, next) {
          if (isClosed) return next({ commands: commands.filter((command) => command.respondToQuery) });
          isClosed = commands.some(
            (command) =>
              command.completeWorkflowExecution ??
              command.failWorkflowExecution ??
              command.cancelWorkflowExecution ??
              command.continueAsNewWorkflowExecution,
          );
          return next({ commands });
        },
      },
    ],
  };
};
