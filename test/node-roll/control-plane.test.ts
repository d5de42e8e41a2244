/** With a control plane, a roll is an operation like any other, although its activities run in the user's process. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { RealBot } from '../clients/slack/real-bot.ts';
import { until } from '../waiting.ts';
import { ROLL, startServedRoll } from './served-roll.ts';

const stack = new AsyncDisposableStack();
let cluster, operator, user;
before(async () => ({ cluster, operator, user } = await startServedRoll(stack)));
after(() => stack.disposeAsync());

test('another user answers, a killed command joins its operation, and no output enters the history', async () => {
  user.act = (node) =>
    user.actions.length === 1 ? Promise.reject(new Error('no')) : void cluster.reboot(node);
  const first = await user.startUntil(ROLL, /action exited with code 7/);
  const [id] = /node-roll-\w+/.exec(first.output);
  assert.match((await user.run('op list')).stdout, new RegExp(id));
  await until('the question', 30, async () => (await user.start(`op decide ${id} retry`).ended) === 0);
  await until('the second run', 60, async () => user.actions.length === 2, 20);
  first.child.kill('SIGKILL');
  assert.match((await user.run(ROLL)).output, /joining node-roll-.*rolled 2 nodes/s);
  assert.deepEqual(user.actions, ['w1', 'w1', 'w2']);
  assert.doesNotMatch(await cluster.kubectl('get nodes'), /SchedulingDisabled/);
  const connection = stack.adopt(await Connection.connect({ address: operator.addresses.temporal }), (one) =>
    one.close(),
  );
  const history = await new Client({ connection }).workflow.getHandle(id).fetchHistory();
  const payloads = history.events.flatMap(
    ({ activityTaskCompletedEventAttributes: done, workflowExecutionStartedEventAttributes: start }) =>
      (done?.result ?? start?.input)?.payloads ?? [],
  );
  const text = payloads.map(({ data }) => Buffer.from(data ?? []).toString()).join();
  assert.match(text, /exited with code 7/);
  assert.ok(!text.includes('acting on') && !text.includes(user.home));
});

test('an abort by another user ends the command', async () => {
  user.script('check', 'exit 1');
  const roll = await user.startUntil(`${ROLL} --check ./check`, /check exited with code 1/);
  await user.run(`op abort ${/node-roll-\w+/.exec(roll.output)[0]} --yes`);
  assert.equal(await roll.ended, 1, roll.output);
  assert.equal(
    await cluster.kubectl('get -n kube-system --ignore-not-found configmap,lease zonewright-node-roll'),
    '',
  );
});

test('a colleague answers in Slack', async (t) => {
  const bot = await RealBot.open({ rules: [{ users: ['U0BOB'], decide: ['NodeRoll'] }] }, operator.env);
  t.after(() => bot.close());
  user.actions = [];
  user.act = (node) =>
    user.actions.length === 1 ? Promise.reject(new Error('no')) : void cluster.reboot(node);
  const roll = await user.startUntil(`${ROLL} w1`, /action exited with code 7/);
  assert.doesNotMatch(
    await bot.answer(/node-roll-\w+/.exec(roll.output)[0], 'Retry', 'a slow mirror', 'U0BOB'),
    /no_entry/,
  );
  assert.equal(await roll.ended, 0, roll.output);
  assert.deepEqual(user.actions, ['w1', 'w1']);
});

test('the checks run again if a command was killed before its action', async () => {
  user.actions = [];
  user.script('check', '! test -e degraded');
  user.script('before', 'echo preparing; touch degraded; sleep 3');
  const command = `${ROLL} --check ./check --before ./before`;
  (await user.startUntil(command, /preparing/)).child.kill('SIGKILL');
  const roll = await user.startUntil(command, /check exited with code 1/);
  roll.child.kill('SIGINT');
  assert.equal(await roll.ended, 1, roll.output);
  assert.deepEqual(user.actions, []);
});
