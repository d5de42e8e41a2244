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
import { inActivity } from './run-effect.ts';

suite('the pace that AWS allows', () => {
  beforeEach(() => mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.now() }));
  afterEach(() => mock.timers.reset());

  /** Lets time pass in small steps, so that each wait goes on when it can. */
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 100) {
      mock.timers.tick(100);
      await nextTurn();
    }
  };
  /** Requests that all ask for their turn now, and how each ends. */
  const ask = (pace: AwsRateLimiter, count: number, signal?: AbortSignal) => {
    const ends: string[] = [];
    for (let n = 0; n < count; n++)
      pace.acquire('DescribeVpcs', signal).then(
        () => ends.push('sent'),
        (error: Error) => ends.push(error.name),
      );
    return ends;
  };

  test('nobody waits before AWS has refused anything, nor a minute after', async () => {
    const pace = new AwsRateLimiter();
    const early = ask(pace, 50);
    await nextTurn();
    assert.equal(early.length, 50);
    pace.recordResponse(true);
    const held = ask(pace, 5);
    await nextTurn();
    assert.equal(held.length, 0);
    await pass(60_000);
    const late = ask(pace, 50);
    await nextTurn();
    assert.equal(late.length, 50);
  });

  test('who waits too long gives up, and takes no turn from those who come later', async () => {
    const pace = new AwsRateLimiter();
    pace.recordResponse(true);
    const ends = ask(pace, 100);
    await pass(MAX_RATE_LIMIT_WAIT_MS - 100);
    const sent = ends.length;
    assert.deepEqual(new Set(ends), new Set(['sent']));
    await pass(200);
    assert.deepEqual(
      ends.slice(sent + 1),
      Array.from({ length: 99 - sent }, () => 'CloudUnavailable'),
    );
    const next = ask(pace, 1);
    await pass(600);
    assert.deepEqual(next, ['sent']);
  });

  test('who is aborted waits no longer', async () => {
    const pace = new AwsRateLimiter();
    pace.recordResponse(true);
    const abort = new AbortController();
    const ends = ask(pace, 3, abort.signal);
    abort.abort();
    await nextTurn();
    assert.deepEqual(ends, ['AbortError', 'AbortError', 'AbortError']);
  });

  /** AWS as far as it matters here: refuses when there are too many, and answers nothing of use. */
  const startAws = async (context: TestContext, isTooMuch: (api: string) => boolean) => {
    const requests = { taken: 0, refused: 0 };
    const aws = createServer((request, response) => {
      void text(request).then((body) => {
        const isRefused = isTooMuch(new URLSearchParams(body).get('Action') ?? '');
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

  test('twenty activities at once, of whom AWS takes two a second, are hardly ever refused twice', async (context) => {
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
    while (done < 20) await pass(10);
    await all;
    assert.equal(requests.taken, 20);
    // Fifteen of the first twenty, before anybody knows.
    assert.ok(requests.refused < 25, `${requests.refused} requests were refused`);
  });

  test('each API of EC2 has its own, and what S3 says of fences is never waited for', async (context) => {
    let refuses = true;
    const { clients } = await startAws(context, () => refuses);
    const look = () => clients.ec2.send(new DescribeVpcsCommand({}));
    const readFence = () => clients.s3.send(new GetObjectCommand({ Bucket: 'store', Key: 'fence' }));
    await assert.rejects(look(), { name: 'RequestLimitExceeded' });
    await assert.rejects(readFence());
    refuses = false;
    let isSent = false;
    const held = look().then(() => (isSent = true));
    // The clock stands still meanwhile.
    await readFence();
    await clients.ec2.send(new DescribeSubnetsCommand({}));
    assert.equal(isSent, false);
    while (!isSent) await pass(100);
    await held;
  });

  test('the lease is asked for after the wait', async (context) => {
    const { clients } = await startAws(context, () => true);
    const create = () => clients.ec2.send(new CreateVpcCommand({}));
    await assert.rejects(create(), { name: 'RequestLimitExceeded' });
    const began = Date.now();
    let askedAt = 0;
    const lost = async () => {
      askedAt = Date.now();
      throw new Error('lost');
    };
    const held = assert.rejects(withMutationGuard(lost, create), /lost/);
    while (askedAt === 0) await pass(100);
    await held;
    assert.ok(askedAt > began);
  });
});
