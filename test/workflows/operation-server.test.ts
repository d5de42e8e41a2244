import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MAX_DURATION_MS } from '../../domain/durations.ts';
import type { Explanation } from '../../domain/explain.ts';
import { storedScheduleSchema, scheduleOptions } from '../../domain/schedules.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import {
  waitForQuestion,
  control,
  explain,
  failureOf,
  ToyRuntime,
  untilStep,
  type Run,
} from './toy-runtime.ts';
import { untilValue } from '../waiting.ts';
import { listOperations } from '../../planning/runs/operations.ts';

const TASK_FAILED = 9;
let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.openReal();
});
after(() => frame.close());

/** The ids of the operations that a list query finds in this state. */
async function listed(state: string): Promise<string[]> {
  const query = `${SEARCH_ATTRIBUTES.state} = '${state}' AND ${SEARCH_ATTRIBUTES.operation} = 'ToyZone'`;
  const found: string[] = [];
  for await (const { workflowId } of frame.env.client.workflow.list({ query })) found.push(workflowId);
  return found;
}
const listedAs = (run: Run, state: string) =>
  untilValue(
    () => listed(state),
    (ids) => ids.includes(run.workflowId),
  );

test('an operation can be listed by its current state', async () => {
  const run = await frame.start('ToyZone', { approval: true, zone: 'zone07' });
  await listedAs(run, 'blocked');
  const vpc = run.cloud.hold('vpc.create vpc');
  await waitForQuestion(run);
  await control(run, 'decide', { question: 'approve', choice: 'approve' });
  await listedAs(run, 'running');
  await control(run, 'pause');
  await listedAs(run, 'waiting');
  const undo = run.cloud.hold('vpc.delete vpc');
  vpc.release();
  await untilStep(run, 'vpc', 'done');
  await control(run, 'abort');
  await undo.began;
  await listedAs(run, 'undoing');
  undo.release();
  await failureOf(run);
  await listedAs(run, 'aborted');
  const { searchAttributes } = await run.handle.describe();
  assert.deepEqual(searchAttributes[SEARCH_ATTRIBUTES.zone], ['zone07']);
  assert.deepEqual(searchAttributes[SEARCH_ATTRIBUTES.actor], ['alice']);
});

test('an operation that has continued as new is listed with the id of its first run, and its reason', async () => {
  const { handle } = await frame.start('ToyContinued', { reason: 'long' });
  await handle.result();
  const list = () => listOperations(frame.env.client, { type: 'ToyContinued', outcome: 'done', limit: 9 });
  const [{ operation, runId, reason }] = await untilValue(list, ({ length }) => length === 1);
  const { firstRunId } = (await handle.describe()).raw.workflowExecutionInfo;
  assert.notEqual(runId, firstRunId);
  assert.deepEqual([operation, reason], [`${handle.workflowId}.${firstRunId.slice(-8)}`, 'long']);
});

test('the explanation is readable without a worker, and only one of two concurrent answers is accepted', async () => {
  const run = await frame.start('ToyZone', { approval: true });
  const question = await waitForQuestion(run);
  await frame.stopWorker();
  const explanation = (await run.handle.describe()).memo?.['explain'] as Explanation;
  assert.deepEqual(explanation.question, question);
  assert.deepEqual([explanation.state, explanation.headline], ['blocked', 'asks: Make the toy zone?']);
  assert.deepEqual(explanation.youCan, ['decide approve', 'decide reject', 'abort']);
  const answers = ['approve', 'reject'].map((choice) =>
    control(run, 'decide', { question: 'approve', choice }),
  );
  const settled = Promise.allSettled(answers);
  await new Promise((resolve) => setTimeout(resolve, 200)); // both arrive before the next worker does
  await frame.startWorker();
  const outcomes = (await settled).map(({ status }) => status);
  assert.deepEqual(outcomes.toSorted(), ['fulfilled', 'rejected']);
  const approved = outcomes[0] === 'fulfilled';
  await run.handle.result().then(
    () => assert.ok(approved),
    () => assert.ok(!approved),
  );
  assert.equal((await explain(run)).decisions.length, 1);
});

/** The message of the first failed workflow task. */
async function taskFailure({ handle }: Run): Promise<string> {
  const events = await untilValue(
    async () => (await handle.fetchHistory()).events ?? [],
    (seen) => seen.some(({ eventType }) => eventType === TASK_FAILED),
  );
  const failed = events.find(({ eventType }) => eventType === TASK_FAILED);
  return failed?.workflowTaskFailedEventAttributes?.failure?.message ?? '';
}

test('a deadline that interrupts an attempt reports the failure of the previous attempt', async () => {
  const input = { wait: { giveUpMs: 10_000 }, onFailure: 'roll-back' } as const;
  const run = await frame.start('ToyZone', input, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 100 }),
  );
  await untilValue(
    async () => run.cloud.events,
    (events) => events.includes('ended toy.settled'),
  );
  const held = run.cloud.hold('toy.settled');
  const { type, message } = await failureOf(run);
  held.release();
  assert.equal(type, 'GaveUp');
  assert.match(message, /^Gave up waiting for the toy to settle after .*: toy.settled: NotYet/);
});

test('deadlines and intervals of any length neither fire at once nor block an operation', async () => {
  const forever = Number.MAX_SAFE_INTEGER;
  const input = {
    approval: true,
    questionDeadlineMs: forever,
    wait: { giveUpMs: forever, progressMs: forever },
  };
  const run = await frame.start('ToyZone', input, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 100, times: 3 }),
  );
  const { id, askedAt, deadline } = await waitForQuestion(run);
  assert.equal(Date.parse(deadline) - Date.parse(askedAt), MAX_DURATION_MS);
  await control(run, 'decide', { question: id, choice: 'approve' });
  await run.handle.result();
  assert.equal(run.cloud.count('toy.settled'), 4);
  const kept = storedScheduleSchema.parse({
    id: 'rare',
    format: 1,
    type: 'ToyZone',
    zone: 'zone03',
    everyMs: MAX_DURATION_MS,
    input: {},
  });
  const schedule = await frame.env.client.schedule.create(scheduleOptions(kept));
  const { info } = await schedule.describe();
  assert.ok((info.nextActionTimes[0]?.getTime() ?? 0) > Date.now());
  await schedule.delete();
});

test('a bug in workflow code undoes nothing, even if a step fails at the same time', async () => {
  const run = await frame.start('ToyBug', { onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudRefused' }),
  );
  assert.equal(await taskFailure(run), 'a bug in workflow code');
  assert.deepEqual([run.cloud.steps('delete'), run.cloud.records], [[], []]);
  assert.equal((await run.handle.describe()).status.name, 'RUNNING');
  await run.handle.terminate('shown');
});

test('a bug in workflow code undoes nothing, and the operation continues once it is fixed', async () => {
  const run = await frame.start('ToyBroken');
  assert.match(await taskFailure(run), /undefined/);
  assert.deepEqual(run.cloud.steps('delete'), []);
  assert.equal((await run.handle.describe()).status.name, 'RUNNING');
  await frame.stopWorker();
  await frame.startWorker('test/workflows/toys-fixed.ts');
  const vpc = await run.handle.result();
  assert.deepEqual([run.cloud.things.has(String(vpc)), run.cloud.things.size], [true, 2]);
  assert.deepEqual(run.cloud.steps('create').toSorted(), ['role', 'vpc']);

  await frame.stopWorker();
  await frame.startWorker();
});
