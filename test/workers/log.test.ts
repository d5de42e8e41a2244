/** What a worker logs when an activity fails. */
import { ApplicationFailure } from '@temporalio/activity';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { asActivity } from '../../activities/runtime/failures.ts';
import { NotYet } from '../../domain/errors.ts';
import { writeSdkLog, planStepLoggingInterceptor } from '../../workers/log.ts';

/** Returns the log lines of an activity that throws `error`. */
async function linesOf(error: Error): Promise<Record<string, unknown>[]> {
  const logger = new DefaultLogger('INFO', writeSdkLog);
  const environment = new MockActivityEnvironment(
    { attempt: 3, activityType: 'vpc.create' },
    { logger, interceptors: [planStepLoggingInterceptor] },
  );
  const write = mock.method(process.stderr, 'write', () => true);
  const input = { owner: { step: 'network/vpc' }, plan: { password: 'a secret' } };
  try {
    await environment.run(
      asActivity('create a VPC', (_input: typeof input) => Promise.reject(error)),
      input,
    );
  } catch (thrown) {
    assert.ok(thrown instanceof ApplicationFailure || thrown === error);
  } finally {
    write.mock.restore();
  }
  return write.mock.calls.map(({ arguments: [line] }) => JSON.parse(String(line)) as Record<string, unknown>);
}

test('logs a failure as one line with the step, attempt and reason, but not the input', async () => {
  const refused = Object.assign(new Error('There are too many'), {
    name: 'VpcLimitExceeded',
    $metadata: { httpStatusCode: 400 },
  });
  const [line, ...others] = await linesOf(refused);
  assert.deepEqual(others, []);
  assert.ok(line);
  const { level, step, activity, attempt, error } = line;
  assert.deepEqual([level, step, activity, attempt], ['WARN', 'network/vpc', 'vpc.create', 3]);
  assert.match(String(error), /^Cannot create a VPC: VpcLimitExceeded: There are too many/);
  assert.ok(!JSON.stringify(line).includes('secret'));
});

test('logs a programming error with its stack, and does not log a wait', async () => {
  const [line] = await linesOf(new TypeError('x is not a function'));
  assert.match(String(line?.['error']), /^TypeError: x is not a function\n +at /);
  assert.deepEqual(await linesOf(new NotYet('waiting for the VPC', 1_000)), []);
});
