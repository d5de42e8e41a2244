/** Clicks while Slack refreshes the bot's connections in Socket Mode, with a real Temporal server. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { explain } from '../../workflows/toy-runtime.ts';
import { eventually, untilValue } from '../../waiting.ts';
import { SlackBotFixture } from './bot-fixture.ts';
import { buttonOf, labelsOf, type Button } from './stand-in.ts';
import type { Connection } from './stand-in-socket.ts';

const OPEN = 'apps.connections.open';
let lab: SlackBotFixture;
let abort: Button;

async function abortButton(workflowId: string): Promise<Button> {
  return buttonOf(await lab.message(workflowId, (one) => labelsOf(one).includes('Approve')), 'Abort');
}

/** Waits until the bot has two connections besides `old`. */
const replaced = (old: readonly Connection[] = []): Promise<Connection[]> =>
  untilValue(
    () => lab.slack.socket.open.filter((one) => !old.includes(one)),
    ({ length }) => length === 2,
  );

/** Clicks on each open connection, and then lets Slack act. Each click must be acknowledged and open one form. */
async function assertClicksArrive(meanwhile?: () => void): Promise<void> {
  const { slack } = lab;
  const expected = slack.views.length + slack.socket.connections;
  assert.ok(slack.socket.connections > 0, 'a click finds no connection');
  const clicks = slack.socket.open.map(() => slack.click(abort));
  meanwhile?.();
  await Promise.all(clicks);
  await eventually(() => assert.equal(slack.views.length, expected));
}

before(async () => {
  lab = await SlackBotFixture.open();
  abort = await abortButton((await lab.toy({ approval: true })).workflowId);
  await lab.stopBot();
});
beforeEach(async () => {
  await lab.startBot('socket');
  await replaced();
});
afterEach(async () => {
  lab.slack.errors.clear();
  await lab.stopBot();
  await eventually(() => assert.equal(lab.slack.socket.connections, 0));
});
after(() => lab.close());

test('clicks arrive after a warning, on the old and the new connections, and after the refresh', async () => {
  const { socket } = lab.slack;
  const old = socket.open;
  for (const one of old) socket.warn(one);
  await assertClicksArrive();
  await replaced(old);
  assert.equal(socket.connections, 4);
  await assertClicksArrive(() => old.forEach((one) => socket.refresh(one)));
  await assertClicksArrive();
  assert.equal(socket.connections, 2);
});

test('clicks arrive just before and after a refresh without a warning, more often than Slack allows connections', async () => {
  const { socket } = lab.slack;
  for (let refreshes = 0; refreshes < 11; refreshes++) {
    await assertClicksArrive(() => socket.refresh(socket.open[0]!));
    await assertClicksArrive();
    await replaced();
  }
});

test('the old connections serve while Slack refuses new ones', async () => {
  const { slack } = lab;
  const old = slack.socket.open;
  const before = slack.calls.length;
  slack.errors.set(OPEN, 'internal_error');
  for (const one of old) slack.socket.warn(one);
  await untilValue(() => slack.calls.slice(before).filter((method) => method === OPEN).length >= 4);
  await assertClicksArrive();
  assert.equal((await fetch(`${slack.botUrl}/healthz`)).status, 200);
  slack.errors.clear();
  await replaced(old);
});

test('a click and a form that arrive on both connections take effect once', async () => {
  const { slack } = lab;
  const run = await lab.toy({ approval: true });
  const button = await abortButton(run.workflowId);
  const forms = slack.views.length;
  const replies = slack.ephemeral.length;
  await Promise.all([slack.click(button, { trigger: 'twice' }), slack.click(button, { trigger: 'twice' })]);
  await untilValue(() => slack.views.length > forms);
  await Promise.all([slack.submit('once'), slack.submit('once')]);
  await assert.rejects(run.handle.result());
  await untilValue(() => slack.ephemeral.length > replies);
  assert.equal((await explain(run)).decisions.length, 1);
  assert.deepEqual([slack.views.length - forms, slack.ephemeral.length - replies], [1, 1]);
});

test('the bot reconnects after a lost response, a rate limit and Socket Mode being turned off', async () => {
  const { slack } = lab;
  slack.lost.add(OPEN);
  slack.limits.set(OPEN, 2);
  const began = Date.now();
  slack.socket.disable();
  await replaced();
  assert.ok(Date.now() - began >= 2_000, 'the bot did not wait for Retry-After');
  await assertClicksArrive();
});
