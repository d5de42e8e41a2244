import { beat } from '../runtime/heartbeat.ts';

/** Reports progress in the heartbeat details, where clients that follow the operation read it. */
export const say = (progress: string): void => beat({ progress });

/** Returns a callback that reports a byte count as progress, at most twice a second. */
export function sayOften(text: (bytes: number) => string): (bytes: number) => void {
  let next = 0;
  return (bytes) => {
    if (Date.now() < next) return;
    next = Date.now() + 500;
    say(text(bytes));
  };
}

export const amount = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`;
