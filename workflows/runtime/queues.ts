import { ApplicationFailure, type ActivityOptions } from '@temporalio/workflow';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import { PKI_KINDS, KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import { markdownSummary } from '../../domain/text/markdown.ts';

/** The task queue of a resource kind's handler. */
export function taskQueueForKind(kind: Kind, zone: string | undefined): string {
  if ((PKI_KINDS as readonly Kind[]).includes(kind)) return TASK_QUEUES.pki;
  if (!(KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind)) return TASK_QUEUES.aws;
  if (zone === undefined)
    throw ApplicationFailure.nonRetryable(
      `Cannot choose a task queue for "${kind}": it needs a zone`,
      'InvalidInput',
    );
  return zoneQueue(zone);
}

/**
 * Returns the activity options with the task queue set. On a zone's queue, an activity that the border's worker does not
 * implement is not retried, because a retry would fail in the same way.
 */
export function withTaskQueue(taskQueue: string, given: ActivityOptions): ActivityOptions {
  const options = given.summary === undefined ? given : { ...given, summary: markdownSummary(given.summary) };
  if (!taskQueue.startsWith(zoneQueue(''))) return { ...options, taskQueue };
  return {
    ...options,
    taskQueue,
    retry: { ...options.retry, nonRetryableErrorTypes: [UNREGISTERED_ACTIVITY] },
  };
}
