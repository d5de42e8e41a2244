import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retry, type RetryPolicy } from '../../connections/retry.ts';

/** A call that fails with its own number, until it has failed this often. */
function failing(times: number): () => Promise<string> {
  let calls = 0;
  return async () => {
    if (++calls <= times) throw new Error(String(calls));
    return 'done';
  };
}

test('a call is repeated until it succeeds, and each retry is reported', async () => {
  const reported: string[] = [];
  const onRetry = (error: unknown, failures: number): void =>
    void reported.push(`${failures} ${String(error)}`);
  assert.equal(await retry(failing(2), { pauseMs: 0, onRetry }), 'done');
  assert.deepEqual(reported, ['1 Error: 1', '2 Error: 2']);
});

const LIMITS: Record<string, [policy: RetryPolicy, calls: number]> = {
  'the number of attempts': [{ pauseMs: 0, attempts: 3 }, 3],
  'the end of the list of pauses': [{ pauseMs: [0, 1, 0] }, 4],
  'the deadline': [{ pauseMs: 600, giveUpMs: 500 }, 2],
  'an error that cannot pass': [{ pauseMs: 0, isRetryable: (error) => (error as Error).message !== '5' }, 5],
};
for (const [limit, [policy, calls]] of Object.entries(LIMITS))
  test(`${limit} ends the retries with the last error`, () =>
    assert.rejects(retry(failing(9), policy), { message: String(calls) }));

test('an abort ends a pause', () =>
  assert.rejects(retry(failing(1), { pauseMs: 30_000, signal: AbortSignal.timeout(10) }), {
    name: 'AbortError',
  }));
