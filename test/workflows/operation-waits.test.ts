import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { defaultPayloadConverter } from '@temporalio/common';
import type { Explanation } from '../../domain/explain.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import {
  waitForQuestion,
  control,
  explain,
  waitForExplanation,
  failureOf,
  ToyRuntime,
  progress,
  tookMs,
} from './toy-runtime.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.open();
});
after(() => frame.close());

const notYet = (nextDelayMs: number, times?: number) => ({
  type: 'NotYet',
  retryable: true,
  nextDelayMs,
  ...(times === undefined ? {} : { times }),
});

test('a call is retried with exponential backoff while the cloud is unavailable', async () => {
  const run = await frame.start('ToyZone', {}, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudUnavailable', retryable: true, times: 4 }),
  );
  await run.handle.result();
  const times = run.cloud.times.filter((_, at) => run.cloud.calls[at] === 'vpc.create vpc');
  const pauses = times.slice(1).map((time, at) => time - (times[at] ?? 0));
  assert.equal(pauses.length, 4);
  for (const [at, pause] of pauses.entries()) {
    const expected = 500 * 2 ** at;
    assert.ok(pause >= expected && pause < expected + 5_000, `pause ${at + 1} took ${pause} ms`);
  }
});

test('a call fails after ten minutes if the cloud stays unavailable', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudUnavailable', retryable: true }),
  );
  const failure = await failureOf(run);
  assert.equal(failure.type, 'CloudUnavailable');
  const { length } = run.cloud.calls.filter((call) => call === 'vpc.create vpc');
  assert.ok(length > 25 && length < 45, `${length} attempts`);
  assert.deepEqual([...run.cloud.things], []);
});

test('a wait can last 30 days, polling at the interval that the activity requests', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: 40 * DAY } }, (cloud) =>
    cloud.fail('toy.settled', notYet(DAY, 30)),
  );
  await run.handle.result();
  assert.equal(run.cloud.count('toy.settled'), 31);
  const passed = tookMs(run);
  assert.ok(passed >= 30 * DAY && passed < 31 * DAY, `${passed / DAY} days`);
  const { events } = await run.handle.fetchHistory();
  assert.ok((events?.length ?? 0) < 100, `${events?.length} events`);
});

/** True during the toy's own wait, as opposed to earlier ones such as an instance's readiness check. */
const isSettling = ({ waits }: Explanation): boolean =>
  waits.length === 1 && waits[0]?.what === 'the toy to settle';

test('a wait reports its subject, its start, its deadline and what happens then', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: HOUR } }, (cloud) =>
    cloud.fail('toy.settled', notYet(60_000)),
  );
  const { state, headline, waits } = await waitForExplanation(run, isSettling);
  assert.deepEqual([state, headline], ['waiting', 'waits for the toy to settle']);
  const [wait] = waits;
  assert.equal(wait?.what, 'the toy to settle');
  assert.equal(Date.parse(wait?.until ?? '') - Date.parse(wait?.since ?? ''), HOUR);
  assert.match(wait?.then ?? '', /you are asked|default/);
  run.cloud.heal('toy.settled');
  await run.handle.result();
  assert.deepEqual((await explain(run)).waits, []);
});

test('a wait without progress blocks the operation, which runs again once the wait ends', async () => {
  const wait = { giveUpMs: 10 * HOUR, progressMs: HOUR };
  const run = await frame.start('ToyZone', { wait, look: true }, (cloud) =>
    cloud.fail('toy.settled', notYet(60_000)),
  );
  await waitForExplanation(run, isSettling);
  await frame.env.sleep(2 * HOUR);
  const { state, question } = await waitForExplanation(run, (seen) => seen.state !== 'waiting');
  assert.deepEqual([state, question], ['blocked', undefined]);
  run.cloud.heal('toy.settled');
  const look = run.cloud.hold('toy.look');
  const slept = frame.env.sleep(HOUR); // time is not skipped while the query is held
  await look.began;
  assert.deepEqual((await explain(run)).headline, 'running');
  const { memo, searchAttributes } = await run.handle.describe();
  assert.equal((memo?.['explain'] as Explanation | undefined)?.state, 'running');
  assert.deepEqual(searchAttributes[SEARCH_ATTRIBUTES.state], ['running']);
  look.release();
  await slept;
  await run.handle.result();
});

test('a wait that times out asks a question, and a retry waits again', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: HOUR } }, (cloud) =>
    cloud.fail('toy.settled', notYet(60_000)),
  );
  await waitForExplanation(run, isSettling);
  await frame.env.sleep(2 * HOUR);
  const question = await waitForQuestion(run);
  assert.equal(question.text, 'Gave up waiting for the toy to settle after 1 h 0 min: toy.settled: NotYet');
  run.cloud.heal('toy.settled');
  await control(run, 'decide', { question: question.id, choice: 'retry' });
  await run.handle.result();
  const view = (await progress(run)).steps.find(({ step }) => step === 'the toy to settle');
  assert.equal(view?.state, 'done');
});

test('a wait that times out and is rolled back fails with GaveUp', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: HOUR }, onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('toy.settled', notYet(60_000)),
  );
  const failure = await failureOf(run);
  assert.equal(failure.type, 'GaveUp');
  assert.deepEqual([...run.cloud.things], []);
});

test('a wait ends at once on a non-retryable failure, and keeps its type', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: HOUR }, onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('toy.settled', { type: 'GateFailed' }),
  );
  const { type, message } = await failureOf(run);
  assert.deepEqual([type, message], ['GateFailed', 'toy.settled: GateFailed (everything was undone)']);
  assert.ok(tookMs(run) < HOUR);
});

test('a wait whose attempts all fail times out with the last reason', async () => {
  const run = await frame.start('ToyZone', { wait: { giveUpMs: HOUR }, onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('toy.settled', { type: 'CloudUnavailable', retryable: true }),
  );
  const { type, message } = await failureOf(run);
  assert.equal(type, 'GaveUp');
  assert.match(
    message,
    /^Gave up waiting for the toy to settle after 1 h 0 min: toy.settled: CloudUnavailable/,
  );
  const attempts = run.cloud.count('toy.settled');
  assert.ok(attempts > 50 && attempts < 120, `${attempts} attempts in an hour`);
});

test('a failed query asks a question, like a failed step', async () => {
  const run = await frame.start('ToyZone', { look: true }, (cloud) =>
    cloud.fail('toy.look', { type: 'GateFailed' }),
  );
  const question = await waitForQuestion(run);
  assert.match(question.text, /^"looking at the toy" failed/);
  run.cloud.heal('toy.look');
  await control(run, 'decide', { question: question.id, choice: 'retry' });
  await run.handle.result();
});

test('an in-cluster step fails if the operation has no zone', async () => {
  const run = await frame.start('ToyAdmission', { onFailure: 'keep' });
  const failure = await failureOf(run);
  assert.deepEqual([failure.type, failure.message.includes('it needs a zone')], ['InvalidInput', true]);
});

test('back-to-back waits write one memo update each', async () => {
  const run = await frame.start('ToyWaits');
  await run.handle.result();
  const { events } = await run.handle.fetchHistory();
  const headlines = (events ?? [])
    .flatMap(
      (event) => event.workflowPropertiesModifiedEventAttributes?.upsertedMemo?.fields?.['explain'] ?? [],
    )
    .map((memo) => defaultPayloadConverter.fromPayload<{ headline: string }>(memo).headline);
  const waits = [1, 2, 3, 4, 5].map((thing) => `waits for thing ${thing}`);
  // The updates before the first wait record the operation's actors.
  assert.deepEqual(headlines, ['running', 'running', ...waits, 'done']);
  const states = (events ?? [])
    .map((event) => event.upsertWorkflowSearchAttributesEventAttributes?.searchAttributes?.indexedFields)
    .flatMap((fields) => fields?.[SEARCH_ATTRIBUTES.state] ?? [])
    .flatMap((state) => defaultPayloadConverter.fromPayload<string[]>(state));
  assert.deepEqual(states, ['running', 'waiting', 'done']);
});
