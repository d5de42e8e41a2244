/** Polls until `poll` returns a value other than `undefined` or `false`. The timeout error names `what`. */
export async function until<T>(
  what: string,
  seconds: number,
  poll: () => Promise<T | undefined | false>,
  everyMs = 500,
): Promise<T> {
  const end = Date.now() + seconds * 1_000;
  let last: unknown;
  for (;;) {
    try {
      const found = await poll();
      if (found !== undefined && found !== false) return found;
    } catch (error) {
      last = error;
    }
    if (Date.now() > end) throw new Error(`Not within ${seconds} s: ${what}`, { cause: last });
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}
