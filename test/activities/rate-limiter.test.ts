import { CreateVpcCommand, DescribeSubnetsCommand, DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import type { ApplicationFailure } from '@temporalio/activity';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, mock, suite, test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { MAX_RATE_LIMIT_WAIT_MS, AwsRateLimiter } from '../../activities/cloud/aws/rate-limiter.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { TokenBuckets } from '../../sandbox/aws/proxy/token-buckets.ts';
import { inActivity } from './run-handler.ts';

suite('the AWS rate limiter', () => {
  beforeEach(() => mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.now() }));
  afterEach(() => mock.timers.reset());

  /** Advances the clock in small steps, so that waiting requests can proceed. */
  const advance = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 100) {
      mock.timers.tick(100);
      await nextTurn();
    }
  };
  /** Queues `count` requests at once and collects their outcomes. */
  const enqueue = (limiter: AwsRateLimiter, count: number, signal?: AbortSignal) => {
    const outcomes: string[] = [];
    for (let n = 0; n < count; n++)
      limiter.acquire('DescribeVpcs', signal).then(
        () => outcomes.push('sent'),
        (error: Error) => outcomes.push(error.name),
      );
    return outcomes;
  };

  test('delays no request before AWS throttles, or a minute afterwards', async () => {
    const limiter = new AwsRateLimiter();
    const early = enqueue(limiter, 50);
    await nextTurn();
    assert.equal(early.length, 50);
    limiter.recordResponse(true);
    const held = enqueue(limiter, 5);
    await nextTurn();
    assert.equal(held.length, 0);
    await advance(60_000);
    const late = enqueue(limiter, 50);
    await nextTurn();
    assert.equal(late.length, 50);
  });

  test('times out requests that wait too long, without delaying later ones', async () => {
    const limiter = new AwsRateLimiter();
    limiter.recordResponse(true);
    const outcomes = enqueue(limiter, 100);
    await advance(MAX_RATE_LIMIT_WAIT_MS - 100);
    const sent = outcomes.length;
    assert.deepEqual(new Set(outcomes), new Set(['sent']));
    await advance(200);
    assert.deepEqual(
      outcomes.slice(sent + 1),
      Array.from({ length: 99 - sent }, () => 'CloudUnavailable'),
    );
    const next = enqueue(limiter, 1);
    await advance(600);
    assert.deepEqual(next, ['sent']);
  });

  test('stops waiting when a request is aborted', async () => {
    const limiter = new AwsRateLimiter();
    limiter.recordResponse(true);
    const abort = new AbortController();
    const outcomes = enqueue(limiter, 3, abort.signal);
    abort.abort();
    await nextTurn();
    assert.deepEqual(outcomes, ['AbortError', 'AbortError', 'AbortError']);
  });

  /** Starts a minimal EC2 stand-in that throttles some requests and returns an empty response to the others. */
  const startAws = async (context: TestContext, shouldThrottle: (api: string) => boolean) => {
    const requests = { taken: 0, refused: 0 };
    const aws = createServer((request, response) => {
      void text(request).then((body) => {
        const isRefused = shouldThrottle(new URLSearchParams(body).get('Action') ?? '');
        requests[isRefused ? 'refused' : 'taken'] += 1;
        const error = '<Code>RequestLimitExceeded</Code><Message>Request limit exceeded.</Message>';
        response.statusCode = isRefused ? 503 : 200;
        response.end(
          isRefused ? `<Response><Errors><Error>${error}</Error></Errors></Response>` : '<Answer/>',
        );
      });
    });
    await once(aws.listen(0, '127.0.0.1'), 'listening');
    const clients = createAwsClients({
      region: 'eu-west-1',
      endpoint: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      requestTimeoutMs: 0,
    });
    context.after(() => {
      for (const client of Object.values(clients)) client.destroy();
      aws.close();
    });
    return { clients, requests };
  };

  test('rarely gets a request throttled twice when twenty activities share two requests per second', async (context) => {
    const budgets = new TokenBuckets();
    const { clients, requests } = await startAws(context, (api) =>
      budgets.shouldThrottle(api, { capacity: 5, perSecond: 2 }),
    );
    const create = asActivity('create', () => clients.ec2.send(new CreateVpcCommand({})));
    let done = 0;
    const persist = async (pauseMs = 500): Promise<void> => {
      try {
        await inActivity(create);
        done += 1;
      } catch (error) {
        assert.equal((error as ApplicationFailure).type, 'CloudUnavailable', String(error));
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
        await persist(Math.min(2 * pauseMs, 20_000));
      }
    };
    const all = Promise.all(Array.from({ length: 20 }, () => persist()));
    while (done < 20) await advance(10);
    await all;
    assert.equal(requests.taken, 20);
    // Fifteen of the first twenty are throttled before the limiter can react.
    assert.ok(requests.refused < 25, `${requests.refused} requests were refused`);
  });

  test('limits each EC2 API separately, and never delays reading a fence from S3', async (context) => {
    let refuses = true;
    const { clients } = await startAws(context, () => refuses);
    const describeVpcs = () => clients.ec2.send(new DescribeVpcsCommand({}));
    const readFence = () => clients.s3.send(new GetObjectCommand({ Bucket: 'store', Key: 'fence' }));
    await assert.rejects(describeVpcs(), { name: 'RequestLimitExceeded' });
    await assert.rejects(readFence());
    refuses = false;
    let isSent = false;
    const held = describeVpcs().then(() => (isSent = true));
    // The mocked clock does not advance during these requests.
    await readFence();
    await clients.ec2.send(new DescribeSubnetsCommand({}));
    assert.equal(isSent, false);
    while (!isSent) await advance(100);
    await held;
  });

  test('checks the lease after waiting in the limiter', async (context) => {
    const { clients } = await startAws(context, () => true);
    const create = () => clients.ec2.send(new CreateVpcCommand({}));
    await assert.rejects(create(), { name: 'RequestLimitExceeded' });
    const began = Date.now();
    let checkedAt = 0;
    const lost = async () => {
      checkedAt = Date.now();
      throw new Error('lost');
    };
    const held = assert.rejects(withMutationGuard(lost, create), /lost/);
    while (checkedAt === 0) await advance(100);
    await held;
    assert.ok(checkedAt > began);
  });
});
