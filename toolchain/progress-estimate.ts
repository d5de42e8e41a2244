/** Combines the tools' progress reports into status lines with the current step, a count and a time estimate. */
import { availableParallelism } from 'node:os';
import { type ToolProgress, PROGRESS_READY, PROGRESS_QUEUED } from './tool.ts';

/** An unchanged status is repeated after this time, to show that the build is still running. */
const REPEAT_MS = 60_000;
/** A step's remaining time is never estimated below this fraction of its usual duration. */
const MIN_REMAINING_FRACTION = 0.1;

interface TrackedProgress extends ToolProgress {
  /** `elapsedMs` at the time this message first appeared. */
  readonly sinceMs: number;
}

/**
 * @param write receives lines such as `3 of 9 ready; versitygw: building with Go; about 12 minutes left`
 * @param processors number of CPUs that share the work
 */
export function createProgressEstimator(
  write: (line: string) => void,
  processors = availableParallelism(),
  now: () => number = () => performance.now(),
): (progress: ToolProgress) => void {
  const tools = new Map<string, TrackedProgress>();
  let writtenAt = -Infinity;
  return (progress) => {
    const { tool, message, elapsedMs } = progress;
    const before = tools.get(tool);
    const isNew = before?.message !== message;
    tools.set(tool, { ...progress, sinceMs: isNew ? elapsedMs : before.sinceMs });
    if (message === PROGRESS_QUEUED || message === PROGRESS_READY) return;
    if (!isNew && now() - writtenAt < REPEAT_MS) return;
    writtenAt = now();
    const all = [...tools.values()];
    const ready = all.filter((one) => one.message === PROGRESS_READY).length;
    write(`${ready} of ${all.length} ready; ${tool}: ${message}; ${formatTimeLeft(all, processors)}`);
  };
}

function formatTimeLeft(tools: readonly TrackedProgress[], processors: number): string {
  const seconds = tools
    .filter(({ message }) => message !== PROGRESS_READY)
    .map(({ message, seconds: usual, elapsedMs, sinceMs }) =>
      message === PROGRESS_QUEUED
        ? usual
        : Math.max(usual * MIN_REMAINING_FRACTION, usual - (elapsedMs - sinceMs) / 1000),
    );
  const minutes = Math.ceil(seconds.reduce((total, one) => total + one, 0) / processors / 60);
  return minutes <= 1 ? 'about a minute left' : `about ${minutes} minutes left`;
}
