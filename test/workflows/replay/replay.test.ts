import { DeterminismViolationError } from '@temporalio/workflow';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { workflowBundle } from '../../../workers/bundle.ts';
import { silenceSdkLogs } from '../sdk-logs.ts';
import { toyBundle } from '../toy-bundle.ts';
import { halfOf, inTrace, assertUnreleased, presentHistories, type Recorded } from './histories.ts';
import { secretsIn } from './secrets.ts';

const recorded = presentHistories();
const toys = recorded.filter(({ type }) => type === 'ToyZone');
const teams = recorded.filter(({ type }) => type === 'ToyTeam');
const product = recorded.filter(({ type }) => !type.startsWith('Toy'));

before(silenceSdkLogs);

/** Replays the histories, and returns the error of each by name. */
async function replayed(
  workflowBundle: { readonly codePath: string },
  histories: readonly Recorded[],
): Promise<ReadonlyMap<string, Error | undefined>> {
  const errors = new Map<string, Error | undefined>();
  const names = new Map(histories.map(({ runId, name }) => [runId, name]));
  assert.equal(names.size, histories.length, 'each history must be from a different run');
  for await (const { runId, error } of Worker.runReplayHistories({ workflowBundle }, histories)) {
    errors.set(names.get(runId) ?? runId, error);
  }
  return errors;
}

function assertReplayed(
  errors: ReadonlyMap<string, Error | undefined>,
  histories: readonly Recorded[],
): void {
  assert.notEqual(histories.length, 0, 'none is recorded for this version');
  assert.deepEqual([...errors.keys()].toSorted(), histories.map(({ name }) => name).toSorted());
  const broken = [...errors].filter(([, error]) => error !== undefined);
  assert.deepEqual(broken, [], 'record again or add a patch: see docs/develop/testing.md#replay');
}

test('recorded toy operations replay, for every outcome', async () => {
  const ends = [
    'done',
    'approved',
    'rolled-back',
    'kept',
    'waited',
    'machine-failed',
    'paused-and-aborted',
    'revived',
  ];
  const names = new Set(toys.map(({ name }) => name));
  assert.deepEqual([...names].toSorted(), ends.map((end) => `ToyZone-${end}`).toSorted());
  assertReplayed(await replayed(await toyBundle(), toys), toys);
});

test('recorded operations of the product replay: whole, halved and with a trace header', async () => {
  const bundle = await workflowBundle();
  for (const histories of [product, product.map(halfOf), product.map(inTrace)])
    assertReplayed(await replayed(bundle, histories), histories);
});

test("a team's workflow replays with today's zonewright/workflow", async () => {
  assertReplayed(await replayed(await toyBundle('test/workflows/replay/toys-team.ts', []), teams), teams);
});

test('toy histories that end halfway replay', async () => {
  const halves = toys.map(halfOf);
  assertReplayed(await replayed(await toyBundle(), halves), halves);
});

test('a changed step order fails the replay of every toy history, whole or halved', async () => {
  const bundle = await toyBundle('test/workflows/replay/toys-reordered.ts');
  for (const histories of [toys, toys.map(halfOf)]) {
    const errors = await replayed(bundle, histories);
    assert.ok(errors.size > 0 && errors.size === toys.length);
    for (const [name, error] of errors)
      assert.ok(error instanceof DeterminismViolationError, `${name}: ${error}`);
  }
});

test('the recorder refuses to record over a release', () => {
  assert.throws(() => assertUnreleased('0.2.0'), /Cannot record for 0\.2\.0: it has been released/);
  assert.doesNotThrow(() => assertUnreleased('0.2.999'));
});

test('no recorded history contains a secret', () => {
  assert.ok(recorded.length > 0);
  for (const { name, json } of recorded) assert.deepEqual(secretsIn(json), [], name);
});

test('the secret scan finds secrets in payloads, failures and memos', () => {
  const key = ['-----BEGIN', 'EC PRIVATE KEY-----\nMHcCAQEE'].join(' ');
  const access = ['AKIA', 'IOSFODNN7EXAMPLE'].join('');
  const token = ['abcdef', '0123456789abcdef'].join('.');
  const payload = (value: unknown) => ({ data: Buffer.from(JSON.stringify(value)).toString('base64') });
  const history = {
    events: [
      { activityTaskCompletedEventAttributes: { result: { payloads: [payload({ pem: key })] } } },
      { activityTaskFailedEventAttributes: { failure: { message: `InvalidAccessKeyId: ${access}` } } },
      {
        workflowPropertiesModifiedEventAttributes: {
          upsertedMemo: { fields: { explain: payload({ token }) } },
        },
      },
    ],
  };
  assert.deepEqual(secretsIn(history), [
    'private key at events.0.activityTaskCompletedEventAttributes.result.payloads.0.data',
    'AWS access key at events.1.activityTaskFailedEventAttributes.failure.message',
    'bootstrap token at events.2.workflowPropertiesModifiedEventAttributes.upsertedMemo.fields.explain.data',
  ]);
});

test('recorded histories contain no host names or local paths', () => {
  assert.ok(recorded.length > 0);
  for (const { name, json } of recorded) {
    assert.doesNotMatch(JSON.stringify(json), /"(?:stackTrace|identity)"|"name":"\d+@|file:\/\/\//, name);
  }
});

test('recorded payloads do not name the folder of the checkout', () => {
  const folders = recorded
    .flatMap(({ json }) => JSON.stringify(json).match(/(?<="data":")[^"]+/g) ?? [])
    .flatMap(
      (data) =>
        Buffer.from(data, 'base64')
          .toString()
          .match(/(?<=")\/[^"]*(?=\/examples\/)/g) ?? [],
    );
  assert.deepEqual(
    folders.filter((folder) => folder !== '/checkout'),
    [],
  );
});
