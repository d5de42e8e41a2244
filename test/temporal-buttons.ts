/** What the buttons of the Temporal UI send. */
import { randomUUID } from 'node:crypto';

/** The ids of the events to which the UI offers to reset a run. */
export async function resetPoints(handle): Promise<number[]> {
  const { events } = await handle.fetchHistory();
  return events.flatMap((event) => (event.workflowTaskCompletedEventAttributes ? Number(event.eventId) : []));
}

/** The reset point of the workflow task that scheduled the first such activity. */
export async function pointBefore(handle, activity: string): Promise<number> {
  const { events } = await handle.fetchHistory();
  const scheduled = events
    .map((event) => event.activityTaskScheduledEventAttributes)
    .find((one) => one?.activityType.name === activity);
  return Number(scheduled.workflowTaskCompletedEventId);
}

/** Returns the handle of the new run. */
export async function reset(client, { workflowId, runId }, eventId: number) {
  const created = await client.workflowService.resetWorkflowExecution({
    namespace: client.options.namespace,
    workflowExecution: { workflowId, runId },
    workflowTaskFinishEventId: eventId,
    reason: 'a user has pressed Reset',
    requestId: randomUUID(),
  });
  return client.workflow.getHandle(workflowId, created.runId);
}

/** The signals that the UI's dialog offers for a running workflow. */
export async function offeredSignals(handle): Promise<string[]> {
  const { definition } = await handle.query('__temporal_workflow_metadata');
  return (definition.signalDefinitions ?? []).map(({ name }) => name);
}

/** `done`, or the message of the failure. */
export const outcomeOf = (handle): Promise<string> =>
  handle.result().then(
    () => 'done',
    (error) => error.cause?.message ?? error.message,
  );
