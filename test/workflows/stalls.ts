/** The time-skipping server can lose a timer or a task, after which a workflow never ends. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkflowHandle } from '@temporalio/client';
import { deadlineMs } from '../waiting.ts';

const EVENTS_SHOWN = 15;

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
      await sleep(deadlineMs(seconds / 4), undefined, { signal: ended.signal, ref: false });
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
