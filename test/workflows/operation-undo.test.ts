/** Operations whose rollback is stuck. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  waitForQuestion,
  control,
  explain,
  waitForExplanation,
  failureOf,
  ToyRuntime,
  tookMs,
} from './toy-runtime.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const UNAVAILABLE = { type: 'CloudUnavailable', retryable: true };
let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.open();
});
after(() => frame.close());

test('a stuck undo marks the operation as blocked, and asks a question after an hour', async () => {
  const run = await frame.start('ToyZone', {}, (cloud) => {
    cloud.fail('subnet.create subnet-a', { type: 'CloudRefused' });
    cloud.fail('vpc.delete vpc', UNAVAILABLE);
  });
  await control(run, 'decide', { question: (await waitForQuestion(run)).id, choice: 'roll-back' });
  await frame.env.sleep(30 * MINUTE);
  const { state, question } = await waitForExplanation(run, (seen) => seen.state !== 'undoing');
  assert.deepEqual([state, question], ['blocked', undefined]);
  await frame.env.sleep(40 * MINUTE);
  const { id, text } = await waitForQuestion(run);
  assert.match(text, /"vpc".*CloudUnavailable/);
  run.cloud.heal('vpc.delete vpc');
  await control(run, 'decide', { question: id, choice: 'retry' });
  assert.equal((await failureOf(run)).type, 'CloudRefused');
  assert.deepEqual((await explain(run)).question, undefined);
});

test('without an answer, a stuck undo is abandoned and the operation ends within three hours', async () => {
  const run = await frame.start('ToyZone', { questionDeadlineMs: 48 * HOUR }, (cloud) => {
    cloud.fail('subnet.create subnet-a', { type: 'CloudRefused' });
    cloud.fail('vpc.delete vpc', UNAVAILABLE);
    cloud.sticky = true;
  });
  await control(run, 'decide', { question: (await waitForQuestion(run)).id, choice: 'roll-back' });
  assert.match((await failureOf(run)).message, /cannot undo "vpc"; still there: vpc vpc-/);
  assert.ok(tookMs(run) < 3 * HOUR, `it took ${tookMs(run) / HOUR} hours`);
});
