/** Combines the tools' progress reports into status lines with the current step, a count and a time estimate. */
import { availableParallelism } from 'node:os';
import { type ToolProgress, PROGRESS_READY, PROGRESS_QUEUED } from './tool.ts';

/** An unchanged status is repeated after this time, to show that the build is still running. */
const REPEAT_MS = 20_000;
/** The usual pace has the weight of this much finished work, so that one small tool cannot swing the estimate. */
const USUAL_PACE_SECONDS = 100;

interface TrackedProgress extends ToolProgress {
  /** The processor seconds that the tool has had, assuming that running tools share the processors equally. */
  spent: number;
}

const isReady = ({ message }: ToolProgress): boolean => message === PROGRESS_READY;
const isRunning = (progress: ToolProgress): boolean =>
  !isReady(progress) && progress.message !== PROGRESS_QUEUED;
const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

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
  let countedAt = now();
  return (progress) => {
    const running = [...tools.values()].filter(isRunning);
    for (const one of running) one.spent += (((now() - countedAt) / 1000) * processors) / running.length;
    countedAt = now();
    const { tool, message } = progress;
    const before = tools.get(tool);
    tools.set(tool, { ...progress, spent: before?.spent ?? 0 });
    if (!isRunning(progress) || (before?.message === message && now() - writtenAt < REPEAT_MS)) return;
    writtenAt = now();
    const all = [...tools.values()];
    write(
      `${all.filter(isReady).length} of ${all.length} ready; ${tool}: ${message}; ${formatTimeLeft(all, processors)}`,
    );
  };
}

/** Scales the usual times by this computer's pace, which the finished and the overdue tools show. */
function formatTimeLeft(tools: readonly TrackedProgress[], processors: number): string {
  const measured = tools.filter((one) => isReady(one) || one.spent > one.seconds);
  const total = (field: 'spent' | 'seconds'): number =>
    USUAL_PACE_SECONDS + sum(measured.map((one) => one[field]));
  const pace = total('spent') / total('seconds');
  const left = sum(tools.map((one) => (isReady(one) ? 0 : Math.max(0, one.seconds * pace - one.spent))));
  if (left === 0) return 'taking longer than usual';
  const minutes = Math.ceil(left / processors / 60);
  return minutes <= 1 ? 'about a minute left' : `about ${minutes} minutes left`;
}
