/** The outcome of an operation that passes several commit points reports which work was kept. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  getOperationLiveness,
  markOperationsLostIfWorkAbandoned,
} from '../../activities/lock/operation-liveness.ts';
import { control, waitForExplanation, failureOf, ToyRuntime, progress, type Run } from './toy-runtime.ts';

let frame: ToyRuntime;
before(async () => {
  // The low history limit gives each resource a run of its own.
  frame = await ToyRuntime.openReal([], undefined, 10);
});
after(() => frame.close());

const remainingSteps = ({ cloud }: Run) => [...cloud.things.values()].map(({ step }) => step);
const recorded = ({ cloud }: Run) => {
  const { outcome, stays } = cloud.records[0]?.content ?? {};
  return [outcome, stays];
};

/** Blocks the operation inside the commit point of the named resource. */
async function holdAtCommit(run: Run, name: string) {
  const look = run.cloud.hold('toy.look');
  const { noReturn } = await waitForExplanation(run, (seen) => seen.noReturn === `${name} has taken over`);
  assert.ok(noReturn);
  await look.began;
  return look;
}

describe('committed work', { concurrency: 3 }, () => {
  test('is kept when the next step is aborted, and the outcome says so', async () => {
    const run = await frame.start('ToySeries');
    const second = run.cloud.hold('vpc.create second');
    await second.began;
    await control(run, 'abort');
    second.release();
    const { type, message } = await failureOf(run);
    assert.deepEqual(
      [type, message],
      [
        'Aborted',
        'Aborted; first has taken over, and that is not undone; later steps were undone (bob: because)',
      ],
    );
    assert.deepEqual(remainingSteps(run), ['first']);
    assert.deepEqual(recorded(run), ['aborted', ['first has taken over']]);
  });

  test('is kept when the next step fails', async () => {
    const run = await frame.start('ToySeries', { onFailure: 'roll-back' }, (cloud) =>
      cloud.fail('vpc.create second', { type: 'CloudRefused' }),
    );
    const { type, message } = await failureOf(run);
    assert.equal(type, 'CloudRefused');
    assert.match(message, /\(first has taken over, and that is not undone; later steps were undone\)$/);
    assert.deepEqual(recorded(run), ['rolled back', ['first has taken over']]);
  });

  test('is kept when the next run is aborted before it has read the saved state', async () => {
    const run = await frame.start('ToySeries');
    const read = run.cloud.hold('page.read');
    await read.began;
    await control(run, 'abort');
    read.release();
    const { message } = await failureOf(run);
    assert.equal(message, 'Aborted; first has taken over, and that is not undone (bob: because)');
    assert.deepEqual(recorded(run), ['aborted', ['first has taken over']]);
  });

  test('goes on when the zone store has refused to return the saved state', async () => {
    const run = await frame.start('ToySeries', {}, (cloud) =>
      cloud.fail('page.read', { type: 'CloudRefused' }),
    );
    await waitForExplanation(run, ({ waits }) =>
      waits.some(({ what }) => /saved state of workflow run 1/.test(what)),
    );
    run.cloud.heal('page.read');
    await run.handle.result();
    assert.deepEqual(remainingSteps(run), ['first', 'second']);
  });

  test('is carried over to the next run, with its steps and start time', async () => {
    const run = await frame.start('ToySeries');
    const write = run.cloud.hold('page.write');
    await write.began;
    await control(run, 'pause');
    write.release();
    await control(run, 'resume');
    await run.handle.result();
    const { raw, runId } = await run.handle.describe();
    const firstRunId = raw.workflowExecutionInfo?.firstRunId ?? '';
    assert.notEqual(runId, firstRunId);
    const { steps, startedAt } = await progress(run);
    assert.deepEqual(
      steps.map(({ step, state }) => `${step}: ${state}`),
      ['first: done', 'second: done'],
    );
    const { content } = run.cloud.records[0] ?? {};
    assert.deepEqual([content?.['startedAt'], content?.['steps']], [startedAt, steps]);

    // The operation counts as ended, so its lock is released at once.
    const holder = { operation: 'series', workflowId: run.workflowId, firstRunId, type: 'ToySeries' };
    const lives = await getOperationLiveness(frame.env.client, [holder]);
    const certain = await markOperationsLostIfWorkAbandoned(frame.env.client, [holder], lives, 1);
    assert.deepEqual([...certain], [['series', 'ended']]);
  });

  test('completes despite an abort during the commit, and the next step does not start', async () => {
    const run = await frame.start('ToySeries');
    const look = await holdAtCommit(run, 'first');
    assert.match(await control(run, 'abort', { reason: '' }), /first has taken over, which cannot be undone/);
    look.release();
    const { type, message } = await failureOf(run);
    assert.deepEqual([type, message], ['Aborted', 'Aborted; first has taken over, and that is not undone']);
    assert.deepEqual([remainingSteps(run), run.cloud.steps('create')], [['first'], ['first']]);
  });

  test('ends as done if a cancellation arrives during the last commit', async () => {
    const run = await frame.start('ToySeries');
    (await holdAtCommit(run, 'first')).release();
    const look = await holdAtCommit(run, 'second');
    await run.handle.cancel();
    look.release();
    await run.handle.result();
    assert.deepEqual(remainingSteps(run), ['first', 'second']);
    assert.deepEqual(recorded(run)[0], 'done');
  });
});
