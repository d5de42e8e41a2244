/** The longest delay that `setTimeout` supports, about 24.8 days. With a longer delay, it fires immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * `setTimeout` without an upper limit on the delay.
 *
 * @returns a function that cancels the timer
 */
export function setLongTimeout(callback: () => void, delayMs: number): () => void {
  let timer: NodeJS.Timeout;
  const wait = (leftMs: number): void => {
    timer =
      leftMs > MAX_DELAY_MS
        ? setTimeout(wait, MAX_DELAY_MS, leftMs - MAX_DELAY_MS)
        : setTimeout(callback, leftMs);
  };
  wait(delayMs);
  return () => clearTimeout(timer);
}
