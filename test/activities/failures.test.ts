import { ApiException } from '@kubernetes/client-node';
import { Context, type ApplicationFailure } from '@temporalio/activity';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { isAlreadyExists, isNotFound, isRejectedByAws } from '../../activities/cloud/aws/errors.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { inActivity } from './run-handler.ts';

const aws = (name: string, status: number, message = name) =>
  Object.assign(new Error(message), { name, $metadata: { httpStatusCode: status } });

/** Returns the failure type that an activity maps the error to, with ", final" if it is non-retryable. */
async function failureOf(error: unknown): Promise<string> {
  const activity = asActivity('try', () => Promise.reject(error as Error));
  try {
    await inActivity(() => activity());
  } catch (failure) {
    const { type, nonRetryable, name } = failure as { type?: string; nonRetryable?: boolean; name: string };
    return type === undefined ? name : `${type}${nonRetryable ? ', final' : ''}`;
  }
  return 'none';
}

suite('activity failures', () => {
  test('maps each AWS, Kubernetes and network error to a retryable or non-retryable failure', async () => {
    const network = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    const cases: [unknown, string][] = [
      [aws('UnauthorizedOperation', 403), 'CloudRefused, final'],
      [aws('VpcLimitExceeded', 400), 'CloudRefused, final'],
      [aws('RequestLimitExceeded', 503), 'CloudUnavailable'],
      [aws('Whatever', 500), 'CloudUnavailable'],
      [aws('DependencyViolation', 400), 'NotYet'],
      [aws('InvalidParameterValue', 400, 'Invalid IAM Instance Profile name'), 'NotYet'],
      [aws('InvalidParameterValue', 400, 'cidr'), 'CloudRefused, final'],
      [Object.assign(new Error('late'), { name: 'TimeoutError' }), 'CloudUnavailable'],
      [network, 'CloudUnavailable'],
      [new TypeError('fetch failed', { cause: network }), 'CloudUnavailable'],
      [Object.assign(new Error('tls'), { code: 'CERT_HAS_EXPIRED' }), 'CloudUnavailable'],
      [new ApiException(409, 'conflict', '{"reason":"Conflict"}', {}), 'NotYet'],
      [new ApiException(429, 'slow', '{}', {}), 'CloudUnavailable'],
      [new ApiException(403, 'no', 'not json', {}), 'NotYet'],
      [new ApiException(422, 'no', 'not json', {}), 'CloudRefused, final'],
      [new ZonewrightError('GateFailed', 'no'), 'GateFailed, final'],
      [new TypeError('x is not a function'), 'TypeError'],
    ];
    for (const [error, expected] of cases) assert.equal(await failureOf(error), expected, String(error));
  });

  test('distinguishes not-found, already-exists and rejected requests', () => {
    assert.deepEqual(
      ['InvalidVpcID.NotFound', 'NoSuchEntity', 'NatGatewayNotFound', 'InvalidVpcID.Malformed'].map((code) =>
        isNotFound(aws(code, 400)),
      ),
      [true, true, true, false],
    );
    assert.deepEqual(
      ['EntityAlreadyExists', 'InvalidGroup.Duplicate', 'PreconditionFailed', 'DependencyViolation'].map(
        (code) => isAlreadyExists(aws(code, 409)),
      ),
      [true, true, true, false],
    );
    assert.deepEqual(
      [aws('X', 400), aws('SlowDown', 503), aws('X', 500), new Error('lost')].map(isRejectedByAws),
      [true, true, false, false],
    );
  });

  test('polls less often the longer a wait has lasted', async () => {
    const wait = asActivity('wait', () => Promise.reject(new NotYet('waiting', 1_000)));
    const pauseAt = async (age: number) => {
      const failure = await inActivity(wait, { age }).then(
        () => assert.fail('it did not wait'),
        (error: unknown) => error as ApplicationFailure,
      );
      return Number(failure.nextRetryDelay);
    };
    assert.equal(await pauseAt(10_000), 1_000);
    const old = await pauseAt(3_000_000);
    assert.ok(old >= 60_000 && old < 70_000, `${old} ms`);
  });

  test('truncates the message of a retryable failure, but not of a non-retryable one', async () => {
    const messageLength = async (error: Error) => {
      const failure = await inActivity(asActivity('wait', () => Promise.reject(error))).then(
        () => assert.fail('it did not fail'),
        (thrown: unknown) => thrown as ApplicationFailure,
      );
      return failure.message.length;
    };
    const long = 'x'.repeat(9_000);
    assert.ok((await messageLength(new NotYet(long, 1_000))) <= 2_000);
    assert.equal(await messageLength(new ZonewrightError('GateFailed', long)), 9_000);
  });

  test('reports an activity as cancelled if its request was aborted', async () => {
    const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
    const wait = asActivity('wait', async () => {
      const { cancellationSignal } = Context.current();
      await new Promise((_resolve, reject) => {
        cancellationSignal.addEventListener('abort', () =>
          reject(Object.assign(new Error('aborted'), { name: 'AbortError' })),
        );
      });
    });
    const running = environment.run(wait);
    environment.cancel();
    await assert.rejects(running, { name: 'AbortError' });
  });
});
