/** The only file that uses what the Temporal SDK does not export. Look here first if an upgrade of the SDK breaks the simulator. */
import { TypedSearchAttributes } from '@temporalio/common';
import { msToTs } from '@temporalio/common/time';
import protos from '@temporalio/proto';
import { parseWorkflowCode } from '@temporalio/worker/lib/worker';
import { ReusableVMWorkflowCreator } from '@temporalio/worker/lib/workflow/reusable-vm';
import { globalHandlers } from '@temporalio/worker/lib/workflow/vm-shared';
import { readFileSync } from 'node:fs';

export { optionalTsToMs as durationMs } from '@temporalio/common/time';

const { WorkflowActivation } = protos.coresdk.workflow_activation;

/**
 * The SDK takes a stack trace for every promise of a workflow, which only the Temporal UI shows. This turns that off for the
 * workflows of this thread.
 */
export function skipWorkflowStackTraces(): void {
  globalHandlers.install = () => {};
}

/** Loads a workflow bundle into the VM that a Temporal worker uses. Returns a function that creates one workflow run in it. */
export async function loadWorkflows(codePath: string, localActivities: readonly string[]) {
  skipWorkflowStackTraces();
  const bundle = parseWorkflowCode(readFileSync(codePath, 'utf8'), codePath);
  // A time limit would start a watchdog thread for every call into the VM.
  const creator = await ReusableVMWorkflowCreator.create(bundle, undefined, new Set(localActivities));
  return async (info, now: number) => {
    const workflow = await creator.createWorkflow({
      info: { ...defaultInfo(now), originalExecutionRunId: info.runId, ...info },
      randomnessSeed: [...Buffer.from(info.runId.slice(0, 8))],
      now,
      showStackTraceSources: false,
      failureExceptionTypeNames: [],
    });
    // A closed run still answers queries, so it is left to the garbage collector instead of being disposed of.
    ReusableVMWorkflowCreator.workflowByRunId.delete(info.runId);
    return (task) => activate(workflow, task);
  };
}

const defaultInfo = (now: number) => ({
  namespace: 'default',
  searchAttributes: {},
  typedSearchAttributes: new TypedSearchAttributes(),
  startTime: new Date(now),
  runStartTime: new Date(now),
  taskTimeoutMs: 10_000,
  attempt: 1,
  historyLength: 0,
  historySize: 0,
  unsafe: { now: Date.now, isReplaying: false },
});

/** The SDK's core delivers the start first, and then signals and updates before all other jobs. */
const rankOf = (job): number => (job.initializeWorkflow ? 0 : (job.signalWorkflow ?? job.doUpdate) ? 1 : 2);

/** Runs the workflow until it waits again. Returns its commands, each as its name and its attributes. */
async function activate(workflow, { jobs, now, historyLength }) {
  const activation = WorkflowActivation.fromObject({
    runId: workflow.runId,
    timestamp: msToTs(now),
    historyLength,
    jobs: jobs.toSorted((a, b) => rankOf(a) - rankOf(b)),
  });
  const { successful, failed } = await workflow.activate(activation);
  await workflow.getAndResetSinkCalls();
  if (failed)
    throw new Error(`A workflow task failed: ${failed.failure.stackTrace || failed.failure.message}`);
  return (successful.commands ?? []).map((command) =>
    Object.entries(command).find(
      ([name, value]) => name !== 'userMetadata' && value && !Array.isArray(value),
    ),
  );
}
