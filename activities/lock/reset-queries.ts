import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import {
  judgeDiscardedChanges,
  type DiscardedChange,
  type ResetVerdict,
} from '../../domain/operations/resets.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { timeOfFinalRecord } from '../cloud/store/final-records.ts';
import { fetchDecodedHistory, firstPayload, type HistoryEvent } from '../operation/histories.ts';
import { asActivity } from '../runtime/failures.ts';

/** The identity with which Temporal terminates the run that a reset replaces. */
const RESETTER = 'history-resetter';

export const resetQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>, temporal: Client, bucket: string) => ({
  /** Says whether the calling run, which has just been reset, can go on. */
  'keeper.checkReset': asActivity(
    'check the reset',
    async ({ operation }: { readonly operation: string }): Promise<ResetVerdict> => {
      const { info, cancellationSignal } = Context.current();
      if (await timeOfFinalRecord(s3, bucket, operation, cancellationSignal)) return { kind: 'ended' };
      const { workflowId, runId } = info.workflowExecution!;
      const { events } = await temporal.workflow.getHandle(workflowId, runId).fetchHistory();
      const reset = events?.findLast((event) => baseRunOf(event) !== undefined);
      const base = reset && baseRunOf(reset);
      if (base === undefined) return { kind: 'discards nothing' };
      const discarded = (await fetchDecodedHistory(temporal, workflowId, base)).slice(
        Number(reset?.eventId) - 1,
      );
      const wasOpen = discarded.at(-1)?.workflowExecutionTerminatedEventAttributes?.identity === RESETTER;
      if (!wasOpen || (await hasLaterRun(temporal, operation, { workflowId, base, runId })))
        return { kind: 'cannot go on', because: 'the run that was reset had already closed' };
      return judgeDiscardedChanges(discarded.flatMap((event) => changeOf(event, Number(reset?.eventId))));
    },
  ),
});

const baseRunOf = (event: HistoryEvent): string | undefined =>
  event.workflowTaskFailedEventAttributes?.baseRunId || undefined;

function changeOf(event: HistoryEvent, repeatedTask: number): DiscardedChange[] {
  // The run had been reset itself, and what that reset discarded is in yet another history.
  if (baseRunOf(event) !== undefined) return [{ type: 'an earlier reset' }];
  const child = event.startChildWorkflowExecutionInitiatedEventAttributes;
  if (child) return [{ type: child.workflowType?.name ?? '', isChild: true }];
  const activity = event.activityTaskScheduledEventAttributes;
  const type = activity?.activityType?.name ?? '';
  if (!firstPayload<{ readonly lease?: unknown } | null>(activity?.input)?.lease && type !== 'keeper.yield')
    return [];
  return [{ type, isNext: Number(activity?.workflowTaskCompletedEventId) === repeatedTask }];
}

/** True if an earlier reset had replaced the base run, so that its history lacks the operation's latest changes. */
async function hasLaterRun(
  temporal: Client,
  operation: string,
  { workflowId, base, runId }: Readonly<Record<'workflowId' | 'base' | 'runId', string>>,
): Promise<boolean> {
  const describe = (run: string) => temporal.workflow.getHandle(workflowId, run).describe();
  const { closeTime = new Date() } = await describe(base);
  const closedLater = `(ExecutionStatus = 'Running' OR CloseTime > '${closeTime.toISOString()}')`;
  const query = `${visibilityEqualsCondition('WorkflowId', workflowId)} AND ${closedLater}`;
  for await (const listed of temporal.workflow.list({ query })) {
    if ([base, runId].includes(listed.runId)) continue;
    // The list lags behind, and lacks the id of the first run.
    const run = await describe(listed.runId);
    if (operationIdOfRun(run) === operation && (run.closeTime ?? new Date()) > closeTime) return true;
  }
  return false;
}
