import type { WorkflowHandle } from '@temporalio/client';
import { TASK_QUEUES } from '../../domain/queues.ts';

/**
 * Terminates a lock manager started by 0.1.0. The current code cannot replay it, so it would never grant the lock.
 * Only 0.1.0 ran its activities on the `aws` task queue. Nothing is lost, because the lock is in the zone store.
 */
export async function terminateIfFromFirstRelease(lockManager: WorkflowHandle): Promise<boolean> {
  const { events } = await lockManager.fetchHistory();
  const isOld = events?.some(
    (event) => event.activityTaskScheduledEventAttributes?.taskQueue?.name === TASK_QUEUES.aws,
  );
  if (isOld) await lockManager.terminate('started by zonewright 0.1.0; replaced by a new lock manager');
  return isOld === true;
}
