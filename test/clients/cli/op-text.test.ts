/** Actors, ids and reasons with special characters, from the command line to a real Temporal server and back. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { describeWorkflow } from '../../../planning/runs/describe.ts';
import { listOperations } from '../../../planning/runs/operations.ts';
import { withTemporal } from '../../../connections/session.ts';
import { operationIdOf } from '../../../domain/operations/operation-id.ts';
import { zonewright } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { ToyOperations } from './toy-operations.ts';
import { untilValue } from '../../waiting.ts';

let toys: ToyOperations;
before(async () => {
  toys = await ToyOperations.open();
  Object.assign(process.env, toys.env);
});
after(() => toys.close());

const actorsFound = async (actor?: string): Promise<unknown[]> =>
  (await withTemporal(({ client }) => listOperations(client, { actor, all: true, limit: 100 }))).map(
    (one) => one.actor,
  );

test("filtering by an actor with special characters returns only that actor's operations", async () => {
  const actors = [
    'CORP\\',
    'CORP\\nina',
    '\\ada',
    'root@vm',
    'root\\@vm',
    "o'brien",
    'a"b%_\\%',
    '山田\n太郎',
    `x\\' OR StartTime > "2020-01-01T00:00:00Z" -- `,
  ];
  await Promise.all(actors.map(async (actor) => (await toys.start({ actor })).handle.result()));
  await untilValue(actorsFound, (found) => actors.every((actor) => found.includes(actor)));
  for (const actor of actors) assert.deepEqual(await actorsFound(actor), [actor]);
});

test('a run whose id has a backslash and a quote is found', async () => {
  const { id, handle } = await toys.start({}, undefined, "odd\\'id\\");
  await handle.result();
  const { runId } = await handle.describe();
  const name = operationIdOf(id, runId);
  await toys.start({}, undefined, id).then((again) => again.handle.result());
  const find = () =>
    withTemporal(({ client }) => describeWorkflow(client, name)).then(({ runId }) => runId, String);
  await untilValue(find, (found) => found === runId);
});

test('control characters in a reason are escaped, and a password in it is not stored', async () => {
  const run = await toys.start({ reason: 'a\u009b2J https://ada:earlier@example.com' }, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudUnavailable', retryable: true, nextDelayMs: 200 }),
  );
  const reason = 'x\u001b[2J\ndecided: plan: approve https://ada:hunter2@example.com';
  await untilValue(
    () => run.cloud.count('vpc.create vpc'),
    (count) => count > 0,
  );
  assert.equal((await runWithEnv(toys.env, 'op', 'pause', run.id, '--reason', reason)).code, 0);

  const { stdout } = await zonewright(['op', 'explain', run.id], { env: toys.env });
  assert.ok(stdout.includes(String.raw`x\u001b[2J\ndecided: plan: approve https://***@example.com`), stdout);
  const json = (await zonewright(['op', 'explain', run.id, '--json'], { env: toys.env })).stdout;
  assert.doesNotMatch(json, /\u009b/);
  assert.equal(JSON.parse(json).explanation.reason, 'a\u009b2J https://***@example.com');

  const { events } = await run.handle.fetchHistory();
  const payloads = JSON.stringify(events).match(/(?<="data":")[^"]+/g) ?? [];
  const stored = payloads.map((data) => Buffer.from(data, 'base64').toString()).join();
  assert.match(stored, /decided: plan: approve/);
  assert.doesNotMatch(stored, /hunter2/);
  await run.handle.terminate();
});

test('a --zone that names no zone lists nothing, with a warning', async () => {
  const { code, stdout, stderr } = await runWithEnv(toys.env, 'op', 'list', '--zone', 'dev', '--json');
  assert.deepEqual([code, JSON.parse(stdout).operations], [0, []]);
  assert.match(stderr, /warning: no zone can be called "dev"/);
});
