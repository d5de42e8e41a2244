/** Reads what a workflow cannot see itself: the heartbeats and retries of its activities, and the status of its children. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import type { ActivityRetry, Explanation } from '../domain/explain.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { CAUSE_WATCH_ACTIVITY } from '../domain/operations/cause.ts';
import {
  firstNotices,
  isRetryCausedByError,
  linesOf,
  noticesOf,
  PLAIN_STYLE,
} from '../domain/operations/notices.ts';
import { failureConverter } from './payloads/failure-converter.ts';
import { withDecodedActivities } from './payloads/pending-activities.ts';

type Description = Pick<WorkflowExecutionDescription, 'raw'>;
type Pending = NonNullable<Description['raw']['pendingActivities']>[number];
type Time = Pending['scheduledTime'];

/** Returns the status that an operation last wrote to its Temporal memo. */
export const operationStatusFromMemo = ({
  memo,
}: Pick<WorkflowExecutionDescription, 'memo'>): Explanation | undefined =>
  memo?.['explain'] as Explanation | undefined;

/** The pending activities that do the operation's work. */
export const pendingActivitiesOf = ({ raw }: Description): Pending[] =>
  (raw.pendingActivities ?? []).filter(({ activityType }) => activityType?.name !== CAUSE_WATCH_ACTIVITY);

export interface ChildStatus {
  readonly runId: string;
  readonly explanation: Explanation;
  /** True if this operation or one below it is blocked. */
  readonly isHeldUp: boolean;
}

/** Returns the open child operations, each followed by its own children. */
export async function readChildStatuses(client: Client, { raw }: Description): Promise<ChildStatus[]> {
  const children = (raw.pendingChildren ?? []).map(async ({ workflowId }): Promise<ChildStatus[]> => {
    const description = await describeDecoded(client, workflowId ?? '');
    const reported = description && operationStatusFromMemo(description);
    if (description === undefined || reported === undefined) return [];
    const below = await readChildStatuses(client, description);
    const isHeldUp = reported.state === 'blocked' || below.some((one) => one.isHeldUp);
    return [
      { runId: description.runId, explanation: withActivities(reported, description), isHeldUp },
      ...below,
    ];
  });
  return (await Promise.all(children)).flat();
}

/** Returns `undefined` for a child that Temporal lists as pending, but has not started yet. */
export async function describeDecoded(
  client: Client,
  workflowId: string,
  runId?: string,
): Promise<WorkflowExecutionDescription | undefined> {
  try {
    return await withDecodedActivities(client, await client.workflow.getHandle(workflowId, runId).describe());
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

/** Adds the heartbeats and retries of pending activities, and the status of `children`, to what an operation reports. */
export function withPendingWork(
  reported: Explanation,
  description: Description,
  children: readonly ChildStatus[],
): Explanation {
  const own = withActivities(reported, description);
  const lines = children.flatMap(({ explanation }) => childLines(explanation));
  return lines.length === 0 ? own : { ...own, progress: [...(own.progress ?? []), ...lines] };
}

function childLines(child: Explanation): string[] {
  const { checks, question } = noticesOf(child, PLAIN_STYLE);
  const [, answerWith] = linesOf(question);
  const results = child.state === 'blocked' ? linesOf(firstNotices(checks)) : [];
  return [
    `${child.operation} ${child.headline}`,
    ...results.map((line) => `${child.operation}: ${line}`),
    ...(answerWith === undefined ? [] : [answerWith]),
  ];
}

function withActivities(reported: Explanation, description: Description): Explanation {
  const pending = pendingActivitiesOf(description);
  const progress = pending.flatMap(heartbeatProgress);
  const retries = pending.flatMap(retryOf);
  const first = retries.find(isRetryCausedByError);
  const isRetrying = reported.state === 'running' && first !== undefined;
  return {
    ...reported,
    ...(isRetrying ? { headline: `${first.activity} is failing and being retried` } : {}),
    ...(progress.length === 0 ? {} : { progress }),
    ...(retries.length === 0 ? {} : { retries }),
  };
}

/** Returns the progress text that a long-running activity reported in its heartbeat details, if any. */
function heartbeatProgress(pending: Pending): string[] {
  const { progress } = heartbeatOf(pending);
  return typeof progress === 'string' ? [progress] : [];
}

export function heartbeatOf({ heartbeatDetails }: Pending): { progress?: unknown; traffic?: unknown } {
  const [details] = heartbeatDetails?.payloads ?? [];
  return (details && defaultPayloadConverter.fromPayload<object | null>(details)) ?? {};
}

function retryOf(pending: Pending): ActivityRetry[] {
  const { activityType, activityOptions, attempt, lastFailure, expirationTime } = pending;
  if (!lastFailure) return [];
  const until = msOf(expirationTime);
  const next = msOf(pending.nextAttemptScheduleTime);
  // Compute when the first attempt was scheduled, because Temporal reports that time only for the latest attempt.
  const since = until - msOf(activityOptions?.scheduleToCloseTimeout);
  return [
    {
      activity: activityType?.name ?? 'an activity',
      attempt: attempt ?? 1,
      type: lastFailure.applicationFailureInfo?.type || 'Failed',
      error: reasonOf(failureConverter.failureToError(lastFailure, defaultPayloadConverter)),
      ...(since > 0 ? { since: isoOf(since), until: isoOf(until) } : {}),
      ...(next > 0 ? { next: isoOf(next) } : {}),
    },
  ];
}

/** Converts a protobuf timestamp or duration to milliseconds; 0 if absent. */
const msOf = (time: Time): number => (time ? Number(time.seconds) * 1_000 + (time.nanos ?? 0) / 1e6 : 0);
const isoOf = (ms: number): string => new Date(ms).toISOString();
