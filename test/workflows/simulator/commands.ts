/** What Temporal does for each command of a workflow. */
import { WorkflowUpdateFailedError } from '@temporalio/client';
import { ApplicationFailure, CancelledFailure } from '@temporalio/common';
import protos from '@temporalio/proto';
import assert from 'node:assert/strict';
import { Activity } from './activity.ts';
import { fromFailure, fromPayload, toFailure, toPayload } from './payloads.ts';
import { durationMs } from './sdk-internals.ts';

const { ChildWorkflowCancellationType, ParentClosePolicy } = protos.coresdk.child_workflow;

export const COMMANDS = {
  startTimer(run, { seq, startToFireTimeout }) {
    run.record('timerStarted', { startToFireTimeout });
    const fire = () => {
      run.record('timerFired');
      run.deliver({ fireTimer: { seq } });
    };
    run.timers.set(seq, run.clock.after(durationMs(startToFireTimeout), fire));
  },
  cancelTimer(run, { seq }) {
    if (run.timers.get(seq)()) run.record('timerCanceled');
  },

  scheduleActivity(run, command) {
    const { seq, activityType: name, arguments: payloads } = command;
    run.record('activityTaskScheduled', { activityType: { name }, input: { payloads } });
    run.activities.set(seq, new Activity(run, command));
  },
  requestCancelActivity: (run, { seq }) => run.activities.get(seq)?.cancel(),
  scheduleLocalActivity(run, { seq, activityType, arguments: payloads = [] }) {
    void run.clock.run(async () => {
      const { simulator } = run;
      const activities = { ...simulator.worker.localActivities, 'parent.describe': simulator.describeParent };
      const result = await activities[activityType](...payloads.map(fromPayload));
      run.record('markerRecorded');
      run.deliver({ resolveActivity: { seq, result: { completed: { result: toPayload(result) } } } });
    });
  },

  startChildWorkflowExecution: startChild,
  cancelChildWorkflowExecution(run, { childWorkflowSeq }) {
    run.record('requestCancelExternalWorkflowExecutionInitiated');
    run.simulator.findRun(run.children.get(childWorkflowSeq))?.cancel();
    run.record('externalWorkflowExecutionCancelRequested');
  },
  signalExternalWorkflowExecution(run, { seq, childWorkflowId, workflowExecution, signalName, args }) {
    const target = run.simulator.findRun(childWorkflowId ?? workflowExecution.workflowId);
    const notFound = ApplicationFailure.create({ type: 'ExternalWorkflowExecutionNotFound' });
    run.record('signalExternalWorkflowExecutionInitiated');
    run.record(
      target?.isOpen ? 'externalWorkflowExecutionSignaled' : 'signalExternalWorkflowExecutionFailed',
    );
    target?.signal(signalName, args);
    run.deliver({
      resolveSignalExternalWorkflow: { seq, failure: target?.isOpen ? undefined : toFailure(notFound) },
    });
  },

  setPatchMarker(run) {
    run.record('markerRecorded');
    run.record('upsertWorkflowSearchAttributes');
  },
  upsertWorkflowSearchAttributes: (run) => run.record('upsertWorkflowSearchAttributes'),
  modifyWorkflowProperties(run, command) {
    Object.assign(run.memo, command.upsertedMemo.fields);
    run.record('workflowPropertiesModified', command);
  },

  respondToQuery(run, { queryId, succeeded, failed }) {
    const { resolve, reject } = run.requests.get(queryId);
    if (failed) reject(fromFailure(failed));
    else resolve(fromPayload(succeeded.response));
  },
  updateResponse(run, { protocolInstanceId, accepted, rejected, completed }) {
    const { resolve, reject } = run.requests.get(protocolInstanceId);
    if (rejected)
      return reject(new WorkflowUpdateFailedError('Workflow Update failed', fromFailure(rejected)));
    run.record(accepted ? 'workflowExecutionUpdateAccepted' : 'workflowExecutionUpdateCompleted');
    if (completed) resolve(fromPayload(completed));
  },

  completeWorkflowExecution(run, completed) {
    run.close('COMPLETED', 'workflowExecutionCompleted', completed);
    run.outcome.resolve({ completed });
  },
  failWorkflowExecution(run, { failure }) {
    run.close('FAILED', 'workflowExecutionFailed', { failure });
    run.outcome.resolve({ failure });
  },
  cancelWorkflowExecution(run) {
    run.close('CANCELLED', 'workflowExecutionCanceled');
    run.outcome.resolve({ failure: toFailure(new CancelledFailure('Workflow canceled')) });
  },
  continueAsNewWorkflowExecution(run, { workflowType, arguments: input, memo = run.memo }) {
    run.close('CONTINUED_AS_NEW', 'workflowExecutionContinuedAsNew');
    const info = { ...run.info, workflowType, continuedFromExecutionRunId: run.info.runId };
    run.simulator.addRun({ info, input, memo, outcome: run.outcome });
  },
};

function startChild(run, command): void {
  const { seq, workflowId, workflowType, taskQueue, input, memo } = command;
  assert.deepEqual(
    [command.parentClosePolicy, command.cancellationType],
    [
      ParentClosePolicy.PARENT_CLOSE_POLICY_ABANDON,
      ChildWorkflowCancellationType.WAIT_CANCELLATION_COMPLETED,
    ],
    'the simulator knows only children that outlive their parent, and whose cancellation is awaited',
  );
  run.record('startChildWorkflowExecutionInitiated', { workflowId, input: { payloads: input } });
  if (run.simulator.findRun(workflowId)?.isOpen) {
    const cause = 'START_CHILD_WORKFLOW_EXECUTION_FAILED_CAUSE_WORKFLOW_ALREADY_EXISTS';
    run.record('startChildWorkflowExecutionFailed');
    run.deliver({ resolveChildWorkflowExecutionStart: { seq, failed: { workflowId, workflowType, cause } } });
    return;
  }
  const parent = { workflowId: run.info.workflowId, runId: run.info.runId, namespace: 'default' };
  const info = { workflowId, workflowType, taskQueue, parent, root: run.info.root ?? parent };
  const child = run.simulator.addRun({ info, input, memo });
  run.children.set(seq, workflowId);
  run.record('childWorkflowExecutionStarted');
  run.deliver({ resolveChildWorkflowExecutionStart: { seq, succeeded: { runId: child.info.runId } } });
  void child.outcome.promise.then((outcome) => {
    run.children.delete(seq);
    run.record(
      outcome.completed ? 'childWorkflowExecutionCompleted' : 'childWorkflowExecutionFailed',
      outcome,
    );
    run.deliver({ resolveChildWorkflowExecution: { seq, result: resultForParent(child.info, outcome) } });
  });
}

function resultForParent({ workflowId, runId, workflowType }, { completed, failure: cause }) {
  if (completed) return { completed };
  const ending = cause.canceledFailureInfo ? 'cancelled' : 'failed';
  const childWorkflowExecutionFailureInfo = {
    namespace: 'default',
    workflowExecution: { workflowId, runId },
    workflowType: { name: workflowType },
    retryState: 'RETRY_STATE_RETRY_POLICY_NOT_SET',
  };
  return {
    [ending]: {
      failure: { message: `Child Workflow execution ${ending}`, cause, childWorkflowExecutionFailureInfo },
    },
  };
}
