/** Controls as signals: their payloads, what Current Details shows, and that a late signal answers no later question. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { RawValue } from '@temporalio/common';
import { startQueryWorkflow } from '../../planning/zones/inspect.ts';
import { SIGNAL_GUARD_INTERCEPTOR_PATH } from '../../workers/bundle.ts';
import {
  explain,
  failureOf,
  refusal,
  ToyRuntime,
  waitForExplanation,
  waitForQuestion,
  type Run,
} from './toy-runtime.ts';
import { untilValue } from '../waiting.ts';

const ENTRY = 'test/workflows/toys-signals.ts';
const GUARDS = [SIGNAL_GUARD_INTERCEPTOR_PATH];
const FIRST_STEP = 'vpc.create vpc';

let toys: ToyRuntime;
before(async () => {
  toys = await ToyRuntime.openReal(GUARDS, ENTRY);
});
after(() => toys.close());

async function currentDetails({ handle }: Pick<Run, 'handle'>): Promise<string> {
  return (await handle.query<{ currentDetails: string }>('__temporal_workflow_metadata')).currentDetails;
}
const waitForDetails = (run: Run, wanted: RegExp): Promise<string> =>
  untilValue(
    () => currentDetails(run),
    (text) => wanted.test(text),
  );
const answers = async (run: Run): Promise<string[]> =>
  (await explain(run)).decisions.map(({ question, choice }) => `${question} ${choice}`);
const waitForQuestionId = (run: Run, id: string) =>
  waitForExplanation(run, ({ question }) => question?.id === id);

/** Starts an operation whose first step fails this many times, and waits for its question. */
async function stuck(times = 1): Promise<Run> {
  const run = await toys.start('ToyZone', {}, (cloud) =>
    cloud.fail(FIRST_STEP, { type: 'CloudRefused', times }),
  );
  await waitForQuestion(run);
  return run;
}

async function whileNoWorkerRuns(send: () => Promise<unknown>): Promise<void> {
  await toys.stopWorker();
  await send();
  await toys.startWorker(ENTRY, GUARDS);
}

suite('signals', { concurrency: true }, () => {
  for (const [name, payload, actor, reason] of [
    ['retry', [], 'anonymous', ''],
    ['retry', [null], 'anonymous', ''],
    ['retry', ['failure-1'], 'anonymous', ''],
    ['retry', [{ actor: 'bob', reason: 'quota raised' }], 'bob', 'quota raised'],
    ['decide', ['retry'], 'anonymous', ''],
    ['decide', [{ question: 'failure-1', choice: 'retry' }], 'anonymous', ''],
  ] as const)
    test(`${name} with ${JSON.stringify(payload)} answers the open question`, async () => {
      const run = await stuck();
      await run.handle.signal<unknown[]>(name, ...payload);
      await run.handle.result();
      const [{ at: _at, ...decision } = assert.fail('no decision')] = (await explain(run)).decisions;
      assert.deepEqual(decision, { question: 'failure-1', choice: 'retry', actor, reason });
    });

  test('approve, pause, resume and abort need no payload', async () => {
    const run = await toys.start('ToyZone', { approval: true });
    const held = run.cloud.hold(FIRST_STEP);
    await waitForDetails(run, /- `approve`\n- `reject`\n- `abort`: stop/);
    await run.handle.signal('approve');
    await held.began;
    await run.handle.signal('pause');
    await waitForDetails(run, /paused by anonymous[^]*`resume`/);
    await run.handle.signal('resume');
    await waitForDetails(run, /^\*\*running[^]*`pause`/);
    await run.handle.signal('abort');
    await waitForDetails(run, /^\*\*undoing/);
    held.release();
    await assert.rejects(run.handle.result());
    assert.deepEqual([(await explain(run)).state, [...run.cloud.things]], ['aborted', []]);
  });

  test('an answer is also an update without a payload', async () => {
    const run = await stuck();
    assert.match(await refusal(run.handle.executeUpdate('approve')), /expected retry, roll-back, keep/);
    assert.equal(await run.handle.executeUpdate('roll-back'), 'decided: roll-back');
    assert.equal((await failureOf(run)).type, 'CloudRefused');
  });

  test('a bad or unknown signal shows in Current Details, and the operation still works', async () => {
    const run = await stuck();
    const encoded = (encoding: string, data: string) =>
      RawValue.fromPayload({ metadata: { encoding: Buffer.from(encoding) }, data: Buffer.from(data) });
    const cases: readonly (readonly [string, unknown, RegExp])[] = [
      ['retry', 7, /retry\. Invalid arguments/],
      ['keep', ['a'], /keep\. Invalid arguments/],
      ['abort', { force: true }, /abort\. Invalid arguments/],
      ['decide', undefined, /decide\. Cannot decide: expected/],
      ['roll-back', 'failure-9', /the open question is "failure-1"/],
      ['resume', undefined, /is not paused/],
      ['pause', 'x'.repeat(10_001), /within the limit of 10,000 characters/],
      ['wait', encoded('json/plain', 'not JSON'), /wait\. Invalid arguments/],
      ['leave', encoded('json/protobuf', '{}'), /leave\. Invalid arguments/],
      ['__temporal_stop', undefined, /temporal_stop\. There is no signal with this name/],
      [`[a](b)\n# ${'c'.repeat(200)}`, undefined, /: \\\[a\\\]\\\(b\) # c{1,60}…\. There is no signal/],
    ];
    for (const [name, payload, shown] of cases) {
      await run.handle.signal<unknown[]>(name, ...(payload === undefined ? [] : [payload]));
      await waitForDetails(run, shown);
    }
    assert.equal((await currentDetails(run)).match(/Signal refused/g)?.length, 3);
    // The Temporal UI also offers the lock manager's signal.
    await run.handle.signal('admission');
    await run.handle.signal('retry');
    await waitForExplanation(run, ({ state }) => state === 'done');
    assert.deepEqual(await answers(run), ['failure-1 retry']);
  });

  test('a signal that comes before the question is not kept for it', async () => {
    const run = await toys.start('ToyZone', {}, (cloud) => cloud.fail(FIRST_STEP, { type: 'CloudRefused' }));
    const held = run.cloud.hold(FIRST_STEP);
    await held.began;
    await run.handle.signal('keep');
    held.release();
    await waitForDetails(run, /^\*\*blocked[^]*Cannot decide "keep": no question is open/);
    assert.deepEqual(await answers(run), []);
  });

  test('a second click does not answer the next question, which needs its id for 30 seconds', async () => {
    const run = await stuck(3);
    await run.handle.signal('retry');
    await waitForQuestionId(run, 'failure-2');
    await run.handle.signal('retry');
    await waitForDetails(run, /meant for an earlier question[^]*`retry` with data `"failure-2"`/);
    assert.match(await refusal(run.handle.executeUpdate('retry')), /meant for an earlier question/);
    await run.handle.signal('retry', 'failure-2');
    await waitForQuestionId(run, 'failure-3');
    await waitForDetails(run, /- `retry`: try again/);
    await run.handle.signal('retry', 'failure-2');
    await waitForDetails(run, /the open question is "failure-3"/);
    await run.handle.signal('retry');
    await run.handle.result();
    assert.deepEqual(await answers(run), ['failure-1 retry', 'failure-2 retry', 'failure-3 retry']);
  });

  test('a signal whose check outlasts its question does not answer the next one', async () => {
    const run = await toys.start('ToySlowCheck');
    await waitForQuestionId(run, 'first');
    await run.handle.signal('keep', { actor: 'slow' });
    await run.handle.signal('retry');
    await waitForQuestionId(run, 'second');
    await run.handle.signal('finish-check');
    await waitForDetails(run, /Cannot decide "first": the open question is "second"/);
    assert.deepEqual(await answers(run), ['first retry']);
  });

  test('a second click does not answer a question after continue-as-new', async () => {
    const run = await toys.start('ToyTwoRuns');
    await waitForQuestionId(run, 'first');
    await run.handle.signal('retry');
    await waitForQuestionId(run, 'second');
    await run.handle.signal('retry');
    await waitForDetails(run, /meant for an earlier question/);
    assert.deepEqual(await answers(run), ['first retry']);
  });

  test("a parent's Current Details links to its child", async () => {
    toys.cloudFor('toy-child').open();
    const run = await toys.start('ToyParent');
    await waitForDetails(run, /\[toy-child\]\(\/namespaces\/default\/workflows\/toy-child\)/);
  });

  test('a query workflow is not in the default workflow list', async () => {
    const { client } = toys.env;
    await startQueryWorkflow(client, 'LookAtZone', { zone: 'zone03' }, 60_000);
    const count = async (query: string) => (await client.workflow.count(query)).count;
    await untilValue(() => count("TemporalNamespaceDivision = 'zonewright-query'"), Boolean);
    assert.equal(await count("WorkflowType = 'LookAtZone'"), 0);
  });
});

suite('signals that wait for a Temporal worker', () => {
  test('of two signals in one workflow task, only the first answers', async () => {
    const run = await toys.start('ToySlowCheck');
    await waitForQuestionId(run, 'first');
    await whileNoWorkerRuns(async () => {
      await run.handle.signal('retry');
      await run.handle.signal('keep');
    });
    await waitForDetails(run, /asks: second[^]*Cannot decide "keep": no question is open/);
    assert.deepEqual(await answers(run), ['first retry']);
  });

  test('a second click stays refused if the worker handles it more than 30 seconds later', async () => {
    const run = await stuck(2);
    await run.handle.signal('retry');
    await waitForQuestionId(run, 'failure-2');
    await whileNoWorkerRuns(async () => {
      await run.handle.signal('retry');
      const hasTimerFired = async () =>
        (await run.handle.fetchHistory()).events?.some((event) => event.timerFiredEventAttributes);
      await untilValue(hasTimerFired, Boolean);
    });
    await waitForDetails(run, /meant for an earlier question[^]*- `retry`: try again/);
    assert.deepEqual(await answers(run), ['failure-1 retry']);
  });
});
