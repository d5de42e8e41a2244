/** Rollback in a zone whose border has died, so that no Temporal worker can run the in-cluster undos. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import {
  waitForQuestion,
  control,
  explain,
  waitForExplanation,
  failureOf,
  ToyRuntime,
  refusal,
  type Run,
} from './toy-runtime.ts';

let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.openReal([join(import.meta.dirname, 'impatient.ts')]);
});
after(() => frame.close());

/** Starts an operation that creates two in-cluster resources, loses its border and then fails. */
async function withoutBorder(zone: string, input: object): Promise<Run> {
  const border = await frame.startBorder(zone);
  const run = await frame.start('ToyBorder', { zone, ...input }, (cloud) =>
    cloud.fail('toy.look', { type: 'CloudRefused' }),
  );
  const look = run.cloud.hold('toy.look');
  await look.began;
  await border.stop();
  look.release();
  return run;
}

const remainingSteps = ({ cloud }: Run) => [...cloud.things.values()].map(({ step }) => step).toSorted();

/** The number of activities that timed out waiting for a worker. */
async function countTimeouts({ handle }: Run): Promise<number> {
  const { events = [] } = await handle.fetchHistory();
  return (events ?? []).filter(
    ({ activityTaskTimedOutEventAttributes }) => activityTaskTimedOutEventAttributes,
  ).length;
}

const chooseRollBack = async (run: Run) => {
  const { id } = await waitForQuestion(run);
  await control(run, 'decide', { question: id, choice: 'roll-back' });
  const { question, ...seen } = await waitForExplanation(run, (now) => now.question !== undefined);
  assert.ok(question);
  return { ...seen, question };
};

describe('a dead border', { concurrency: 3 }, () => {
  test('ends a scheduled operation without a question, and the failure names the leftovers', async () => {
    const run = await withoutBorder('zone01', { actor: 'schedule:nightly' });
    const failure = await failureOf(run);
    assert.equal(failure.type, 'Leftover');
    assert.match(failure.message, /cannot undo "admission", "node"/);
    assert.deepEqual(run.cloud.records[0]?.content['left'], ['admission', 'node']);
    assert.deepEqual(remainingSteps(run), ['admission', 'node'], 'the AWS resources must still be undone');
    assert.equal(await countTimeouts(run), 1, 'only the first undo may wait for the border');
  });

  test('leads to a question, and no control other than an answer is accepted', async () => {
    const run = await withoutBorder('zone02', {});
    const { question, state, youCan } = await chooseRollBack(run);
    assert.match(
      question.text,
      /"admission", "node": no Temporal worker is polling task queue "zonewright-zone-zone02"/,
    );
    assert.deepEqual([question.choices, question.default], [['retry', 'wait', 'leave'], 'leave']);
    assert.deepEqual([state, youCan], ['blocked', ['decide retry', 'decide wait', 'decide leave']]);
    for (const name of ['pause', 'abort'])
      assert.match(await refusal(control(run, name)), /while it is rolling back/);
    await control(run, 'decide', { question: question.id, choice: 'leave' });
    assert.equal((await failureOf(run)).type, 'Leftover');
    assert.equal((await explain(run)).question, undefined);
  });

  test('lets the rollback finish on a retry once it is repaired', async () => {
    const run = await withoutBorder('zone03', {});
    const { question } = await chooseRollBack(run);
    const border = await frame.startBorder('zone03');
    await control(run, 'decide', { question: question.id, choice: 'retry' });
    assert.equal((await failureOf(run)).type, 'CloudRefused');
    assert.deepEqual(remainingSteps(run), []);
    await border.stop();
  });
});
