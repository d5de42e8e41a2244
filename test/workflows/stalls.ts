/** Guards against the time-skipping server's ways to make a test wait for ever. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { deadlineMs } from '../waiting.ts';

const EVENTS_SHOWN = 15;
const QUIET_CHECKS = 5;

interface StallOptions {
  /** Counts progress that the workflow's own history does not show, such as the calls of a child workflow. */
  readonly otherProgress?: () => number;
  readonly seconds?: number;
}

/** Waits for `result`. Fails with the end of the workflow's history if that stops growing for a minute. */
export async function unlessStalled<T>(
  handle: WorkflowHandle,
  result: Promise<T>,
  { otherProgress = () => 0, seconds = 60 }: StallOptions = {},
): Promise<T> {
  const ended = new AbortController();
  const watch = async (): Promise<never> => {
    for (let [before, unchanged] = ['', 0]; unchanged < 4;) {
      await sleep(deadlineMs(seconds / 4), undefined, { signal: ended.signal });
      const { runId, historyLength } = await handle.describe();
      const now = `${runId} ${historyLength} ${otherProgress()}`;
      [before, unchanged] = [now, now === before ? unchanged + 1 : 0];
    }
    const { events } = await handle.fetchHistory();
    const last = (events ?? []).slice(-EVENTS_SHOWN).map((event) => JSON.stringify(event).slice(0, 400));
    throw new Error(
      `"${handle.workflowId}" made no progress for ${deadlineMs(seconds) / 1_000} s. Its history ends with:\n${last.join('\n')}`,
    );
  };
  return Promise.race([result, watch()]).finally(() => ended.abort());
}

/**
 * Skips time. The server skips only while no task is outstanding, and now and then it loses count, after which a skip takes
 * real time. If nothing has happened for longer than a workflow task may take, this corrects the count.
 *
 * @param activities returns how many activities have started, and how many of them are still running
 */
export async function skipTime(
  env: TestWorkflowEnvironment,
  ms: number,
  activities: () => { readonly started: number; readonly running: number },
  quietSeconds = 15,
): Promise<void> {
  const skipped = env.sleep(ms).then(() => true);
  for (let quiet = 0; ;) {
    const before = activities();
    const timer = new AbortController();
    const waited = sleep(deadlineMs(quietSeconds / QUIET_CHECKS), false, { signal: timer.signal });
    if (await Promise.race([skipped, waited]).finally(() => timer.abort())) return;
    quiet = before.running === 0 && activities().started === before.started ? quiet + 1 : 0;
    if (quiet > 0 && quiet % QUIET_CHECKS === 0) await env.connection.testService?.unlockTimeSkipping({});
  }
}
