/** How tests wait. A test that asserts on a state which settles later polls with one of these functions, and never sleeps. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';

/** The factor for all deadlines of tests. The runner doubles it for the files that share the processors. */
export const SLOWNESS = Number(process.env['ZONEWRIGHT_TEST_SLOWNESS'] ?? 1);

/** The milliseconds to allow for something that takes at most `seconds` on an idle computer. */
export const deadlineMs = (seconds: number): number => seconds * 1_000 * SLOWNESS;

const isPresent = (value: unknown): boolean => value !== undefined && value !== false;

/** Polls until the value satisfies `wanted`, and returns it. An error of `read` ends the wait. */
export async function untilValue<T>(
  read: () => T | Promise<T>,
  wanted: (value: T) => boolean = isPresent,
  seconds = 60,
  everyMs = 20,
): Promise<T> {
  // Some tests mock `Date`.
  const end = performance.now() + deadlineMs(seconds);
  for (;;) {
    const value = await read();
    if (wanted(value)) return value;
    if (performance.now() > end)
      throw new Error(
        `Not within ${seconds * SLOWNESS} s; the last value was ${inspect(value, { depth: 6 })}`,
      );
    await sleep(everyMs);
  }
}

/** Polls until `poll` returns a value other than `undefined` or `false`, also after errors. The timeout error names `what`. */
export async function until<T>(
  what: string,
  seconds: number,
  poll: () => Promise<T | undefined | false>,
  everyMs = 500,
): Promise<T> {
  let cause: unknown;
  const attempt = async () => {
    try {
      return await poll();
    } catch (error) {
      cause = error;
      return undefined;
    }
  };
  const found = await untilValue(attempt, isPresent, seconds, everyMs).catch(() => {
    throw new Error(`Not within ${seconds * SLOWNESS} s: ${what}`, { cause });
  });
  return found as T;
}

/** Repeats an assertion until it holds. At the deadline, it fails with the assertion's own error. */
export async function eventually(assertion: () => unknown, seconds = 60, everyMs = 100): Promise<void> {
  const holds = async () => {
    await assertion();
    return true;
  };
  await until('the assertion', seconds, holds, everyMs).catch(({ cause }) => {
    throw cause;
  });
}
