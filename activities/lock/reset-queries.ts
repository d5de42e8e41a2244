import { Context } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { NotYet } from '../../domain/errors.ts';
import { firstRunIdOf, operationIdOfRun } from '../../domain/operations/operation-id.ts';
import {
  changeKeyOf,
  CHILD_TERMINATED_SIGNAL,
  judgeDiscardedChanges,
  type DiscardedChange,
  type ResetVerdict,
} from '../../domain/operations/resets.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { timeOfFinalRecord } from '../cloud/store/final-records.ts';
import { fetchDecodedHistory, firstPayload, type HistoryEvent } from '../runtime/histories.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';

/** The identity with which Temporal terminates the run that a reset replaces. */
const RESETTER = 'history-resetter';

export const resetQueries = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { bucket, quietMs }: { readonly bucket: string; readonly quietMs: number },
) => ({
  /** Says whether the calling run, which has just been reset, can go on. */
  'keeper.checkReset': asActivity(
    'check the reset',
    async ({ operation }: { readonly operation: string }): Promise<ResetVerdict> => {
      const { info, cancellationSignal } = Context.current();
      const { workflowId, runId } = info.workflowExecution!;
      const handle = temporal.workflow.getHandle(workflowId, runId);
      const { events } = await handle.fetchHistory();
      const resets = uncheckedResets(events ?? []);
      const [reset] = resets;
      const base = reset && baseRunOf(reset);
      const later = base === undefined ? [] : await runsClosedAfter(temporal, workflowId, base, runId);
      for (const run of later) if (operationIdOfRun(run) !== operation) await tellParent(temporal, run);
      if (await timeOfFinalRecord(s3, bucket, operation, cancellationSignal)) return { kind: 'ended' };
      if (base === undefined) return { kind: 'discards nothing' };
      if (resets.length > 1)
        return { kind: 'cannot go on', because: 'it was reset again before the check of a reset' };
      // Temporal passes a cancellation only between the runs that started out as parent and child.
      const { parentExecution, raw } = await handle.describe();
      if (parentExecution !== undefined || (raw.pendingChildren ?? []).length > 0)
        return {
          kind: 'cannot go on',
          because: 'an abort would no longer pass between a parent and its child',
        };
      const point = Number(reset?.eventId);
      const discarded = (await fetchDecodedHistory(temporal, workflowId, base)).slice(point - 1);
      const wasOpen = discarded.at(-1)?.workflowExecutionTerminatedEventAttributes?.identity === RESETTER;
      // If an earlier reset had replaced the base run, its history lacks the operation's latest changes.
      if (!wasOpen || later.some((run) => operationIdOfRun(run) === operation))
        return { kind: 'cannot go on', because: 'the run that was reset had already closed' };
      const verdict = judgeDiscardedChanges(discarded.flatMap((event) => changeOf(event, point)));
      // The activities of the earlier run keep their lease, and would race with their repetitions.
      const restMs = verdict.kind === 'repeats steps' ? quietMs - activityAgeMs() : 0;
      if (restMs > 0) throw new NotYet('waiting for the requests of the earlier run to end', restMs);
      return verdict;
    },
  ),
});

const baseRunOf = (event: HistoryEvent): string | undefined =>
  event.workflowTaskFailedEventAttributes?.baseRunId || undefined;

/** The resets since this activity last completed. */
function uncheckedResets(events: readonly HistoryEvent[]): HistoryEvent[] {
  const { activityType } = Context.current().info;
  const isCheck = (id: unknown): boolean =>
    events[Number(id) - 1]?.activityTaskScheduledEventAttributes?.activityType?.name === activityType;
  const checked = events.findLastIndex((event) =>
    isCheck(event.activityTaskCompletedEventAttributes?.scheduledEventId),
  );
  return events.slice(checked + 1).filter((event) => baseRunOf(event) !== undefined);
}

function changeOf(event: HistoryEvent, repeatedTask: number): DiscardedChange[] {
  // The run had been reset itself, and what that reset discarded is in yet another history.
  if (baseRunOf(event) !== undefined) return [{ type: 'an earlier reset', key: '' }];
  const child = event.startChildWorkflowExecutionInitiatedEventAttributes;
  if (child) return [{ type: child.workflowType?.name ?? '', key: '' }];
  const activity = event.activityTaskScheduledEventAttributes;
  const type = activity?.activityType?.name ?? '';
  const input = firstPayload<{ readonly lease?: unknown } | null>(activity?.input);
  if (!input?.lease && type !== 'keeper.yield') return [];
  const isNext = Number(activity?.workflowTaskCompletedEventId) === repeatedTask;
  return [{ type, key: changeKeyOf(type, input), isNext }];
}

/** The other runs with this workflow id that have closed after the base run. */
async function runsClosedAfter(
  temporal: Client,
  workflowId: string,
  base: string,
  ownRun: string,
): Promise<WorkflowExecutionDescription[]> {
  const describe = (run: string) => temporal.workflow.getHandle(workflowId, run).describe();
  const { closeTime = new Date() } = await describe(base);
  const closedLater = `(ExecutionStatus = 'Running' OR CloseTime > '${closeTime.toISOString()}')`;
  const query = `${visibilityEqualsCondition('WorkflowId', workflowId)} AND ${closedLater}`;
  const runs: WorkflowExecutionDescription[] = [];
  for await (const { runId } of temporal.workflow.list({ query })) {
    if ([base, ownRun].includes(runId)) continue;
    // The list lags behind, and lacks the id of the first run.
    const run = await describe(runId);
    if ((run.closeTime ?? new Date()) > closeTime) runs.push(run);
  }
  return runs;
}

/** A reset terminates the open run with the same workflow id, and Temporal lets that run's parent wait for ever. */
async function tellParent(temporal: Client, run: WorkflowExecutionDescription): Promise<void> {
  const { parentExecution, status } = run;
  if (!parentExecution?.workflowId || status.name !== 'TERMINATED') return;
  try {
    await temporal.workflow
      .getHandle(parentExecution.workflowId, parentExecution.runId ?? undefined)
      .signal(CHILD_TERMINATED_SIGNAL, firstRunIdOf(run));
  } catch (error) {
    if (!(error instanceof WorkflowNotFoundError)) throw error;
  }
}
