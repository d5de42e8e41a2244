/** Tests how the CLI shows retries, waits and timelines, and how many Temporal calls it makes to follow an operation. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, Connection, type ConnectionOptions } from '@temporalio/client';
import { followOperation } from '../../../clients/cli/shared/follow.ts';
import { OperationHandle } from '../../../clients/library/operation-handle.ts';
import { loadContext } from '../../../connections/contexts.ts';
import type { Explanation } from '../../../domain/explain.ts';
import type { Held } from '../../workflows/toy-cloud.ts';
import { waitForExplanation } from '../../workflows/toy-runtime.ts';
import { zonewright, type CliResult } from './cli.ts';
import { ToyOperations } from './toy-operations.ts';
import { untilValue } from '../../waiting.ts';

type Interceptor = NonNullable<ConnectionOptions['interceptors']>[number];

let toys: ToyOperations;
before(async () => {
  toys = await ToyOperations.open();
});
after(() => toys.close());

const op = (...args: string[]): Promise<CliResult> => zonewright(['op', ...args], { env: toys.env });
const RETRY_LINE =
  /^(?:[\d:]{8} +)?vpc\.create failing since (?:[\d-]{10} )?[\d:]{8}, retrying until (?:[\d-]{10} )?[\d:]{8} UTC(?: \(in [^)]+\))?: vpc\.create vpc: CloudUnavailable/m;

async function retriesOf(...args: string[]): Promise<Explanation['retries']> {
  const { stdout } = await op(...args, '--json');
  return (JSON.parse(stdout) as { explanation: Explanation }).explanation.retries;
}

test('a step that is being retried is shown with its error, even if no worker responds', async () => {
  const run = await toys.start({}, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudUnavailable', retryable: true, nextDelayMs: 500 }),
  );
  const deadline = Date.now() + 20_000;
  while (run.cloud.count('vpc.create vpc') < 3) {
    assert.ok(Date.now() < deadline);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const { stdout } = await op('explain', run.id);
  assert.match(stdout, /^ToyZone-\d+ \(ToyZone\): running, vpc\.create is failing and being retried$/m);
  assert.match(stdout, RETRY_LINE);
  assert.match(stdout, /\(attempt \d+( now|: [\d:]{8} UTC \((in .*|now)\))\)$/m);
  assert.match((await op('show', run.id)).stdout, RETRY_LINE);
  const followed = (await op('show', run.id, '--wait', '4s')).stderr;
  assert.match(followed, RETRY_LINE);
  assert.equal(followed.split('vpc.create failing').length, 2, followed);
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

test('a wait shows the result of its last check', async () => {
  const run = await toys.start({ wait: { giveUpMs: 600_000 } }, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 500 }),
  );
  await waitForExplanation(run, ({ retries, waits }) => retries === undefined && waits.length > 0);
  const runExplain = async (): Promise<string> => (await op('explain', run.id)).stdout;
  const output = await untilValue(runExplain, (text) => text.includes('last check: '));
  assert.match(output, /^last check: toy\.settled: NotYet \(attempt \d+/m);
  assert.doesNotMatch(output, /fails|failing/);
  await run.handle.terminate();
});

test('op explain shows the step that is being undone', async () => {
  let undoing: Held | undefined;
  const run = await toys.start({ wait: { giveUpMs: 600_000 } }, (cloud) => {
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 500 });
    undoing = cloud.hold('vpc.delete vpc');
  });
  await waitForExplanation(run, ({ waits }) => waits.length > 0);
  assert.equal((await op('abort', run.id, '--yes')).code, 0);
  await undoing?.began;
  assert.match((await op('explain', run.id)).stdout, /^being undone: creating VPC 172\.16\.0\.0\/23$/m);
  undoing?.release();
  await run.handle.result().catch(() => undefined);
});

test('--timeline draws open and finished operations as SVG or HTML', async () => {
  const run = await toys.start({ approval: true });
  await waitForExplanation(run, ({ question }) => question !== undefined);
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

test('following an idle operation queries its worker only once', async () => {
  const run = await toys.start({ approval: true });
  await waitForExplanation(run, ({ question }) => question !== undefined);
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
  const outcome = await followOperation(new OperationHandle({ client, context: loadContext() }, run.id), {
    wait: seconds * 1_000,
  });
  await connection.close();
  assert.equal(outcome.state, 'running');
  const count = (name: string): number => calls.filter((call) => call === name).length;
  assert.equal(count('QueryWorkflow'), 1);
  assert.ok(count('DescribeWorkflowExecution') <= seconds + 2, calls.join());
  assert.ok(calls.length <= seconds + 5, calls.join());
  await run.handle.terminate();
});

test('following an operation survives a temporary Temporal outage', async () => {
  const run = await toys.start({ approval: true });
  await waitForExplanation(run, ({ question }) => question !== undefined);
  let isDown = false;
  let refused = 0;
  const connection = await Connection.connect({
    address: toys.address,
    interceptors: [
      (options, next) => {
        if (isDown) refused++;
        return next(isDown ? { ...options, deadline: Date.now() - 1 } : options) as ReturnType<Interceptor>;
      },
    ],
  });
  const client = new Client({ connection });
  Object.assign(process.env, toys.env);
  const following = followOperation(new OperationHandle({ client, context: loadContext() }, run.id));
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  isDown = true;
  await untilValue(
    () => Promise.resolve(refused),
    (count) => count >= 3,
  );
  isDown = false;
  assert.equal((await op('approve', run.id)).code, 0);
  assert.equal((await following).state, 'done');
  await connection.close();
});
