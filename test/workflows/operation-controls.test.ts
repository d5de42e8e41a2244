import { WorkflowFailedError } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  waitForQuestion,
  scheduledSteps,
  control,
  explain,
  waitForExplanation,
  failureOf,
  ToyRuntime,
  progress,
  refusal,
  untilStep,
  type Run,
} from './toy-runtime.ts';
import { toyPlan } from './toys.ts';
import { untilValue } from '../waiting.ts';

const HOUR = 3_600_000;
let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.openReal();
});
after(() => frame.close());

async function assertAborted(run: Run, why = ' (bob: because)'): Promise<void> {
  const failure = await failureOf(run);
  assert.deepEqual([failure.type, failure.message], ['Aborted', `Aborted; everything was undone${why}`]);
  assert.deepEqual([...run.cloud.things], []);
  assert.deepEqual(run.cloud.steps('delete').toSorted(), [...new Set(await scheduledSteps(run))].toSorted());
  assert.ok(run.cloud.count('sweep') >= 2);
  assert.deepEqual(
    run.cloud.records.map(({ content }) => content['outcome']),
    ['aborted'],
  );
}

const ENDINGS = {
  abort: async (run: Run) => void (await control(run, 'abort')),
  'external cancellation': async (run: Run) => void (await run.handle.cancel()),
} as const;

// Each test waits a second for its second sweep, so they run concurrently.
describe('controls', { concurrency: 6 }, () => {
  for (const { step, kind } of toyPlan) {
    const create = `${kind}.create ${step}`;
    test(`abort during ${step} starts the undo only after the step has ended`, async () => {
      const run = await frame.start('ToyZone');
      const held = run.cloud.hold(create);
      await held.began;
      assert.match(await control(run, 'abort'), /^aborting/);
      const begun = await scheduledSteps(run);
      await new Promise((resolve) => setTimeout(resolve, 100));
      assert.deepEqual(run.cloud.steps('delete'), [], 'undone while the step was still running');
      held.release();
      await assertAborted(run);
      assert.deepEqual(await scheduledSteps(run), begun, 'a step started after the abort');
      const at = (event: string) => run.cloud.events.indexOf(event);
      assert.ok(at(`ended ${create}`) < at(`began ${kind}.delete ${step}`));
    });
  }

  for (const [name, end] of Object.entries(ENDINGS)) {
    const why = name === 'abort' ? undefined : '';
    test(`${name} cancels a step that handles cancellation`, async () => {
      const run = await frame.start('ToyZone');
      const held = run.cloud.hold('instance.create machine', { heedsCancel: true });
      await held.began;
      await end(run);
      await assertAborted(run, why);
    });

    test(`${name} rolls back a waiting operation`, async () => {
      const run = await frame.start(
        'ToyZone',
        { wait: { giveUpMs: 100 * HOUR, progressMs: HOUR } },
        (cloud) => cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: HOUR }),
      );
      await waitForExplanation(run, (seen) => seen.waits.length > 0);
      await untilValue(
        () => run.cloud.count('toy.settled'),
        (count) => count === 1,
      );
      await end(run);
      await assertAborted(run, why);
      assert.equal(run.cloud.count('toy.settled'), 1);
    });

    test(`${name} rolls back an operation with an open question`, async () => {
      const run = await frame.start('ToyZone', {}, (cloud) =>
        cloud.fail('security-group.create group', { type: 'CloudRefused' }),
      );
      await waitForQuestion(run);
      await end(run);
      await assertAborted(run, why);
      assert.equal((await explain(run)).question, undefined);
    });

    test(`${name} rolls back a paused operation`, async () => {
      const run = await frame.start('ToyZone');
      const vpc = run.cloud.hold('vpc.create vpc');
      await vpc.began;
      await control(run, 'pause');
      vpc.release();
      await untilStep(run, 'vpc', 'done');
      await end(run);
      await assertAborted(run, why);
      assert.deepEqual(run.cloud.steps('create').toSorted(), ['role', 'vpc']);
    });

    test(`${name} during the last activity still rolls back`, async () => {
      const run = await frame.start('ToyZone', { look: true });
      const look = run.cloud.hold('toy.look');
      await look.began;
      await end(run);
      look.release();
      await assertAborted(run, why);
    });
  }

  test('an aborting operation refuses further controls and reports its state', async () => {
    const run = await frame.start('ToyZone');
    const vpc = run.cloud.hold('vpc.create vpc');
    await vpc.began;
    await control(run, 'abort');
    assert.equal(
      await refusal(control(run, 'abort')),
      'Cannot abort: the operation is already being aborted',
    );
    assert.match(await refusal(control(run, 'pause')), /while it is rolling back/);
    const { state, headline, youCan, decisions } = await explain(run);
    assert.deepEqual([state, headline, youCan], ['undoing', 'aborted: undoing what was done', []]);
    assert.deepEqual(
      [decisions[0]?.choice, decisions[0]?.actor, decisions[0]?.reason],
      ['abort', 'bob', 'because'],
    );
    vpc.release();
    await assertAborted(run);
  });

  test('abort is refused once success is certain', async () => {
    const run = await frame.start('ToyZone', { scaffold: true });
    const scaffold = run.cloud.hold('vpc.delete scaffold');
    await scaffold.began;
    assert.equal((await explain(run)).headline, 'deleting temporary resources');
    assert.match(await refusal(control(run, 'abort')), /Cannot change an operation/);
    await run.handle.cancel();
    scaffold.release();
    await run.handle.result();
    assert.equal(run.cloud.things.size, toyPlan.length);
    assert.equal(run.cloud.records[0]?.content['outcome'], 'done');
  });

  test('a second external cancellation does not stop the rollback', async () => {
    const run = await frame.start('ToyZone');
    const machine = run.cloud.hold('instance.create machine');
    const undo = run.cloud.hold('subnet.delete subnet-b');
    await machine.began;
    await run.handle.cancel();
    machine.release();
    await undo.began;
    await run.handle.cancel().catch((error: unknown) => assert.ok(!(error instanceof WorkflowFailedError)));
    undo.release();
    await assertAborted(run, '');
  });

  test('pause lets running steps finish and starts no new ones until resume', async () => {
    const run = await frame.start('ToyZone');
    const vpc = run.cloud.hold('vpc.create vpc');
    await vpc.began;
    assert.equal(await control(run, 'pause'), 'paused before its next step');
    const { state, headline, paused, youCan } = await explain(run);
    assert.deepEqual([state, headline, paused?.reason], ['waiting', 'paused by bob', 'because']);
    assert.deepEqual(youCan, ['resume', 'abort']);
    vpc.release();
    await untilStep(run, 'vpc', 'done');
    await new Promise((resolve) => setTimeout(resolve, 150));
    assert.deepEqual(run.cloud.steps('create').toSorted(), ['role', 'vpc']);
    assert.match(await refusal(control(run, 'pause')), /paused already by bob/);
    assert.equal(await control(run, 'resume'), 'resumed');
    await run.handle.result();
    assert.ok((await progress(run)).steps.every((view) => view.state === 'done'));
  });

  test('a roll-back chosen while paused runs without a resume', async () => {
    const run = await frame.start('ToyZone', {}, (cloud) =>
      cloud.fail('role.create role', { type: 'CloudRefused' }),
    );
    const vpc = run.cloud.hold('vpc.create vpc');
    const { id } = await waitForQuestion(run);
    await control(run, 'pause');
    vpc.release();
    await untilStep(run, 'vpc', 'done');
    await control(run, 'decide', { question: id, choice: 'roll-back' });
    assert.equal((await failureOf(run)).type, 'CloudRefused');
    assert.deepEqual(run.cloud.steps('create').toSorted(), ['role', 'vpc']);
    assert.deepEqual([...run.cloud.things], []);
  });

  test('controls are refused with invalid arguments or after the end, and resume is refused unless paused', async () => {
    const run = await frame.start('ToyZone');
    const vpc = run.cloud.hold('vpc.create vpc');
    await vpc.began;
    assert.equal(await refusal(control(run, 'resume')), 'Cannot resume: the operation is not paused');
    for (const name of ['pause', 'resume', 'abort']) {
      assert.match(await refusal(control(run, name, { actor: '' })), /expected {actor, reason}/);
      assert.match(await refusal(control(run, name, { force: true })), /expected {actor, reason}/);
    }
    const record = run.cloud.hold('record.write');
    vpc.release();
    await record.began;
    for (const name of ['pause', 'resume', 'abort']) {
      assert.match(await refusal(control(run, name)), /has ended \(done\)/);
    }
    record.release();
    await run.handle.result();
  });
});
