/** The idle timeout and the progress bar of every large transfer. */

export const TRANSFER_IDLE_MS = 30_000;

const BAR_WIDTH = 20;
const SMALLEST_WITH_BAR = 10_000_000;

/** Matches a line of `progressBar`. The first group names the transfer. */
export const PROGRESS_BAR_LINE = /^(.*) \[[#-]{20}\] /;

/** Reports a line such as `uploading the recipe [#####---------------] 66 of 261 MB` each time that the bar grows. */
export function progressBar(
  what: string,
  report: (line: string) => void,
): (done: number, total: number) => void {
  let shown = 0;
  return (done, total) => {
    const filled = Math.min(BAR_WIDTH, Math.floor((BAR_WIDTH * done) / total));
    if (total < SMALLEST_WITH_BAR || filled <= shown) return;
    shown = filled;
    const megabytes = [done, total].map((bytes) => Math.ceil(bytes / 1_000_000));
    report(`${what} [${'#'.repeat(filled).padEnd(BAR_WIDTH, '-')}] ${megabytes.join(' of ')} MB`);
  };
}
