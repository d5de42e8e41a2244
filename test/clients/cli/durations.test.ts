/** Durations in flags and Slack commands. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parsePercent } from '../../../clients/cli/shared/numbers.ts';
import { parseDuration, parseDurationOrZero } from '../../../clients/cli/shared/operation-options.ts';
import { setLongTimeout } from '../../../clients/long-timeout.ts';
import { parseStartOptions } from '../../../clients/runs/start-options.ts';
import { followOperation } from '../../../clients/cli/shared/follow.ts';
import { OperationHandle } from '../../../clients/library/operation-handle.ts';
import type { TemporalSession } from '../../../connections/session.ts';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';

for (const [text, expected] of [
  ['1h30m', 90 * MINUTE],
  ['1h 30min', 90 * MINUTE],
  ['1h0m0s', HOUR],
  ['1w2d3h4m5s6ms', 9 * DAY + 3 * HOUR + 4 * MINUTE + 5_006],
  ['90 min', 90 * MINUTE],
  ['1.5H', 90 * MINUTE],
  ['.5h', 30 * MINUTE],
  ['1.1h', 66 * MINUTE],
  ['0.1ms', 1],
  ['1y', 365 * DAY],
  ['999999999y', 36_500 * DAY],
] as const)
  test(`every parser reads ${text} as ${expected} ms`, () => {
    const fields = parseStartOptions((name) => (name === 'question-deadline' ? text : undefined));
    assert.deepEqual(
      [parseDuration(text), parseDurationOrZero(text), fields.questionDeadlineMs],
      [expected, expected, expected],
    );
  });

test('invalid durations are refused', () => {
  for (const text of ['', '30', 'h', '1h30', '-1h', '1h-5m', '1mo', '1y6M', '1e3s', '1:30', '1h,30m', '0s'])
    assert.throws(() => parseDuration(text), /Expected a duration/, text);
});

test('a soak may be zero', () => {
  assert.deepEqual([parseDurationOrZero('0'), parseDurationOrZero('0s')], [0, 0]);
});

test('1M means one minute, and prints a warning', (t) => {
  const write = t.mock.method(process.stderr, 'write', () => true);
  assert.deepEqual([parseDuration('1m'), parseDuration('1M')], [MINUTE, MINUTE]);
  assert.deepEqual(
    write.mock.calls.map((call) => call.arguments[0]),
    ['warning: "1M" is read as minutes, not months: write "1m", or days such as "30d"\n'],
  );
});

test('a share may have a percent sign', () => {
  assert.deepEqual(['25', '25%'].map(parsePercent), [25, 25]);
  assert.throws(() => parsePercent('25%%'));
});

test('--wait 30d keeps following', async (t) => {
  t.mock.method(process.stderr, 'write', () => true);
  const ended = Promise.withResolvers<never>();
  const withAbortSignal = (signal: AbortSignal): Promise<never> => {
    signal.addEventListener('abort', () => ended.reject(new Error('stopped')));
    return ended.promise;
  };
  const run = { workflowId: 'create-zone03', runId: 'r', status: { name: 'RUNNING' }, raw: {} };
  const workflow = { getHandle: () => ({ describe: async () => run }) };
  const session = { client: { withAbortSignal, workflow }, context: { temporal: {} } };
  const operation = new OperationHandle(session as unknown as TemporalSession, run.workflowId);
  const following = followOperation(operation, { wait: 30 * DAY, plain: true }).catch(() => undefined);
  assert.equal(await Promise.race([following, sleep(100, 'still following')]), 'still following');
  ended.reject(new Error('the test is over'));
  await following;
});

test('a long timer fires on time and can be cancelled', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const fired: string[] = [];
  setLongTimeout(() => fired.push('kept'), 60 * DAY);
  const cancel = setLongTimeout(() => fired.push('cancelled'), 60 * DAY);
  for (let hour = 1; hour < 60 * 24; hour++) t.mock.timers.tick(HOUR);
  cancel();
  assert.deepEqual(fired, []);
  t.mock.timers.tick(3 * HOUR);
  assert.deepEqual(fired, ['kept']);
});
