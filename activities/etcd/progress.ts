import { sendHeartbeat } from '../runtime/heartbeat.ts';

/** Reports progress in the heartbeat details, where clients that follow the operation read it. */
export const reportProgress = (progress: string): void => sendHeartbeat({ progress });

/** Returns a callback that reports a byte count as progress, at most twice a second. */
export function throttledProgress(text: (bytes: number) => string): (bytes: number) => void {
  let next = 0;
  return (bytes) => {
    if (Date.now() < next) return;
    next = Date.now() + 500;
    reportProgress(text(bytes));
  };
}

export const formatMegabytes = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`;

/** Formats both sizes in the unit that suits the total: `3 kB of 21 kB`. */
export function formatTransferred(done: number, total: number, of: 'of' | 'of about' = 'of'): string {
  const format = total < 1_000_000 ? (bytes: number) => `${Math.ceil(bytes / 1_000)} kB` : formatMegabytes;
  return `${format(done)} ${of} ${format(total)}`;
}
