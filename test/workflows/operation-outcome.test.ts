/** What an operation says of its end is what is there: some of it may stay for good before all is done. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { getOperationLiveness, markAbandonedAsLost } from '../../activities/lock/operation-liveness.ts';
import { control, explained, failureOf, Frame, progress, refusal, type Run } from './frame.ts';

let frame: Frame;
before(async () => {
  // Each thing is a run's work.
  frame = await Frame.openReal([], undefined, 10);
});
after(() => frame.close());

const standing = ({ cloud }: Run) => [...cloud.things.values()].map(({ step }) => step);
const recorded = ({ cloud }: Run) => {
  const { outcome, stays } = cloud.records[0]?.content ?? {};
  return [outcome, stays];
};

/** Holds the series while it settles a thing, and lets everything before that pass. */
async function settling(run: Run, name: string) {
  const look = run.cloud.hold('toy.look');
  const { noReturn } = await explained(run, (seen) => seen.noReturn === `${name} has taken over`);
  assert.ok(noReturn);
  await look.began;
  return look;
}

describe('what has taken over', { concurrency: 3 }, () => {
  test('stays when the next thing is aborted, and the outcome says so', async () => {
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
        'Aborted; first has taken over, and that stays; what was begun after that was undone (bob: because)',
      ],
    );
    assert.deepEqual(standing(run), ['first']);
    assert.deepEqual(recorded(run), ['aborted', ['first has taken over']]);
  });

  test('stays when the next thing fails', async () => {
    const run = await frame.start('ToySeries', { onFailure: 'roll-back' }, (cloud) =>
      cloud.fail('vpc.create second', { type: 'CloudRefused' }),
    );
    const { type, message } = await failureOf(run);
    assert.equal(type, 'CloudRefused');
    assert.match(message, /\(first has taken over, and that stays; what was begun after that was undone\)$/);
    assert.deepEqual(recorded(run), ['rolled back', ['first has taken over']]);
  });

  test('stays when the next thing is aborted before its run has read what the last one left', async () => {
    const run = await frame.start('ToySeries');
    const read = run.cloud.hold('page.read');
    await read.began;
    await control(run, 'abort');
    read.release();
    const { message } = await failureOf(run);
    assert.equal(message, 'Aborted; first has taken over, and that stays (bob: because)');
    assert.deepEqual(recorded(run), ['aborted', ['first has taken over']]);
  });

  test('is followed by the next in a run of its own, which knows all that was', async () => {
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

    // Its zone is free at once.
    const holder = { operation: 'series', workflowId: run.workflowId, firstRunId, type: 'ToySeries' };
    const lives = await getOperationLiveness(frame.env.client, [holder]);
    const certain = await markAbandonedAsLost(frame.env.client, [holder], lives, 1);
    assert.deepEqual([...certain], [['series', 'ended']]);
  });

  test('is not cancelled from the Temporal UI while it settles; the next thing does not begin', async () => {
    const run = await frame.start('ToySeries');
    const look = await settling(run, 'first');
    assert.match(await refusal(control(run, 'abort')), /first has taken over/);
    await run.handle.cancel();
    look.release();
    const { type, message } = await failureOf(run);
    assert.deepEqual([type, message], ['Aborted', 'Aborted; first has taken over, and that stays']);
    assert.deepEqual([standing(run), run.cloud.steps('create')], [['first'], ['first']]);
  });

  test('is done when a cancel from the Temporal UI comes while the last thing settles', async () => {
    const run = await frame.start('ToySeries');
    (await settling(run, 'first')).release();
    const look = await settling(run, 'second');
    await run.handle.cancel();
    look.release();
    await run.handle.result();
    assert.deepEqual(standing(run), ['first', 'second']);
    assert.deepEqual(recorded(run)[0], 'done');
  });
});
