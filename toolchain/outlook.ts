/** Makes of what each tool says of itself what a person wants to know: what is done, how many are there, how long still. */
import { availableParallelism } from 'node:os';
import { type Progress, READY, WAITING } from './tool.ts';

/** Nothing new is said again after this time, so that one sees that it is alive. */
const REPEAT_MS = 60_000;
/** That takes longer than usual is expected to take this part of it still. */
const ALWAYS_LEFT = 0.1;

interface Heard extends Progress {
  /** `elapsedMs` when it began to say this. */
  readonly sinceMs: number;
}

/**
 * @param say gets lines such as `3 of 9 ready; versitygw: building with Go; about 12 minutes left`
 * @param processors that work at the same time
 */
export function outlook(
  say: (line: string) => void,
  processors = availableParallelism(),
  now: () => number = () => performance.now(),
): (progress: Progress) => void {
  const tools = new Map<string, Heard>();
  let saidAt = -Infinity;
  return (progress) => {
    const { tool, message, elapsedMs } = progress;
    const before = tools.get(tool);
    const isNew = before?.message !== message;
    tools.set(tool, { ...progress, sinceMs: isNew ? elapsedMs : before.sinceMs });
    if (message === WAITING || message === READY) return;
    if (!isNew && now() - saidAt < REPEAT_MS) return;
    saidAt = now();
    const all = [...tools.values()];
    const ready = all.filter((one) => one.message === READY).length;
    say(`${ready} of ${all.length} ready; ${tool}: ${message}; ${left(all, processors)}`);
  };
}

function left(tools: readonly Heard[], processors: number): string {
  const seconds = tools
    .filter(({ message }) => message !== READY)
    .map(({ message, seconds: usual, elapsedMs, sinceMs }) =>
      message === WAITING ? usual : Math.max(usual * ALWAYS_LEFT, usual - (elapsedMs - sinceMs) / 1000),
    );
  const minutes = Math.ceil(seconds.reduce((total, one) => total + one, 0) / processors / 60);
  return minutes <= 1 ? 'about a minute left' : `about ${minutes} minutes left`;
}
