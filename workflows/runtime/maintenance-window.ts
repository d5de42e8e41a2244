import { sleep } from '@temporalio/workflow';
import type { Operation } from './operation.ts';

/** Returns when the maintenance window opens next, or `undefined` if it is open. */
export async function closedUntil(operation: Operation, window: string): Promise<number | undefined> {
  await operation.waitIfPaused();
  const nowMs = Date.now();
  const opensMs = await operation.read['window.opens']({ window, nowMs }, 'checking the maintenance window');
  return opensMs > nowMs ? opensMs : undefined;
}

/** Waits without the zone lock. Returns once the operation has the lock again while the window is open. */
export async function waitForWindow(operation: Operation, window: string, opensMs: number): Promise<void> {
  const what = `the maintenance window (${window})`;
  const wait = {
    what,
    until: new Date(opensMs).toISOString(),
    then: 'it takes the zone lock again, and continues if its plan still holds',
  };
  await operation.withoutLock(() =>
    operation.status.whileWaiting(wait, () =>
      sleep(Math.max(1, opensMs - Date.now()), { summary: 'waiting for the maintenance window' }),
    ),
  );
  // The window may have closed while the operation was queued or paused.
  const next = await closedUntil(operation, window);
  if (next !== undefined) await waitForWindow(operation, window, next);
}
