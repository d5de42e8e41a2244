/** Node fires a timer with a longer delay at once. About 24.8 days. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * `setTimeout` for a delay that a user chose, however long.
 *
 * @returns a function that cancels it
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
