/** What a person sees of an operation that fails and tries again, and what looking costs. */
import { Client, Connection } from '@temporalio/client';
import type { ConnectionOptions } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { followOperation } from '../../clients/terminal/follow.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { Explanation } from '../../domain/explain.ts';
import { eventually, explained } from '../workflows/frame.ts';
import { zonewright } from './cli.ts';
import type { CliResult } from './cli.ts';
import type { Held } from '../workflows/toy-cloud.ts';
import { ToyOperations } from './toy-operations.ts';

type Interceptor = NonNullable<ConnectionOptions['interceptors']>[number];

let toys: ToyOperations;
before(async () => {
  toys = await ToyOperations.open();
});
after(() => toys.close());

const op = (...args: string[]): Promise<CliResult> => zonewright(['op', ...args], { env: toys.env });
const FAILS =
  /^(?:[\d:]{8} +)?vpc\.create fails since [\d:]{8}, tried until [\d:]{8} UTC: vpc\.create vpc: CloudUnavailable/m;

async function retriesOf(...args: string[]): Promise<Explanation['retries']> {
  const { stdout } = await op(...args, '--json');
  return (JSON.parse(stdout) as { explanation: Explanation }).explanation.retries;
}

test('a step that fails and is tried again is named with its reason, also when no worker answers', async () => {
  const run = await toys.start({}, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudUnavailable', retryable: true, nextDelayMs: 500 }),
  );
  const deadline = Date.now() + 20_000;
  while (run.cloud.count('vpc.create vpc') < 3) {
    assert.ok(Date.now() < deadline);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const { stdout } = await op('explain', run.id);
  assert.match(stdout, /^ToyZone-\d+ \(ToyZone\): running, vpc\.create fails and is tried again$/m);
  assert.match(stdout, FAILS);
  assert.match(stdout, /\(attempt \d+( now|: [\d:]{8} UTC \((in .*|now)\))\)$/m);
  assert.match((await op('show', run.id)).stdout, FAILS);
  const followed = (await op('show', run.id, '--wait', '4s')).stderr;
  assert.match(followed, FAILS);
  assert.equal(followed.split('vpc.create fails').length, 2, followed);
  await toys.stopWorker();
  try {
    for (const verb of ['explain', 'show']) {
      const [retry] = (await retriesOf(verb, run.id)) ?? [];
      assert.equal(retry?.type, 'CloudUnavailable', verb);
      assert.ok(retry.attempt >= 3);
    }
  } finally {
    await toys.startWorker();
  }
  run.cloud.heal('vpc.create vpc');
  await run.handle.result();
  assert.equal(await retriesOf('explain', run.id), undefined);
});

test('what is waited for says how the last look found it', async () => {
  const run = await toys.start({ wait: { giveUpMs: 600_000 } }, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 500 }),
  );
  await explained(run, ({ retries, waits }) => retries === undefined && waits.length > 0);
  const looked = async (): Promise<string> => (await op('explain', run.id)).stdout;
  const said = await eventually(looked, (text) => text.includes('so far: '));
  assert.match(said, /^so far: toy\.settled: NotYet \(attempt \d+/m);
  assert.doesNotMatch(said, /fails/);
  await run.handle.terminate();
});

test('what is being undone is named as such', async () => {
  let undoing: Held | undefined;
  const run = await toys.start({ wait: { giveUpMs: 600_000 } }, (cloud) => {
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 500 });
    undoing = cloud.hold('vpc.delete vpc');
  });
  await explained(run, ({ waits }) => waits.length > 0);
  assert.equal((await op('abort', run.id, '--yes')).code, 0);
  await undoing?.began;
  assert.match((await op('explain', run.id)).stdout, /^being undone: creating VPC 172\.16\.0\.0\/23$/m);
  undoing?.release();
  await run.handle.result().catch(() => undefined);
});

test('a timeline shows an operation that is open, and one that has ended, as a picture or a page', async () => {
  const run = await toys.start({ approval: true });
  await explained(run, ({ question }) => question !== undefined);
  assert.match(
    (await op('show', run.id, '--timeline')).stdout,
    /^<svg [^]*>asks: Make the toy zone\?<[^]*<\/svg>$/m,
  );
  assert.equal((await op('approve', run.id, '--reason', 'it is wanted')).code, 0);
  await run.handle.result();
  const page = (await op('show', run.id, '--timeline', 'html')).stdout;
  assert.match(
    page,
    /^<!doctype html>[^]*>creating VPC 172\.16\.0\.0\/23<[^]*>carol@example\.com decided: approve</,
  );
  assert.equal((await op('show', run.id, '--timeline', '--follow')).code, 2);
});

test('who follows an operation that rests asks its worker once', async () => {
  const run = await toys.start({ approval: true });
  await explained(run, ({ question }) => question !== undefined);
  const calls: string[] = [];
  const connection = await Connection.connect({
    address: toys.address,
    interceptors: [
      (options, next) => {
        calls.push(options.method_definition.path.split('/').at(-1) ?? '');
        return next(options) as ReturnType<Interceptor>;
      },
    ],
  });
  const client = new Client({ connection });
  Object.assign(process.env, toys.env);
  calls.length = 0;
  const seconds = 5;
  const outcome = await followOperation(
    { client, context: loadContext() },
    client.workflow.getHandle(run.id),
    {
      wait: seconds * 1_000,
    },
  );
  await connection.close();
  assert.equal(outcome.state, 'running');
  const count = (name: string): number => calls.filter((call) => call === name).length;
  assert.equal(count('QueryWorkflow'), 1);
  assert.ok(count('DescribeWorkflowExecution') <= seconds + 2, calls.join());
  assert.ok(calls.length <= seconds + 5, calls.join());
  await run.handle.terminate();
});

test('who follows an operation goes on when Temporal is away for a while', async () => {
  const run = await toys.start({ approval: true });
  await explained(run, ({ question }) => question !== undefined);
  let away = false;
  let refused = 0;
  const connection = await Connection.connect({
    address: toys.address,
    interceptors: [
      (options, next) => {
        if (away) refused++;
        return next(away ? { ...options, deadline: Date.now() - 1 } : options) as ReturnType<Interceptor>;
      },
    ],
  });
  const client = new Client({ connection });
  Object.assign(process.env, toys.env);
  const following = followOperation({ client, context: loadContext() }, client.workflow.getHandle(run.id));
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  away = true;
  await eventually(
    () => Promise.resolve(refused),
    (count) => count >= 3,
  );
  away = false;
  assert.equal((await op('approve', run.id)).code, 0);
  assert.equal((await following).state, 'done');
  await connection.close();
});
