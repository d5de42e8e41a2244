import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { listOperations } from '../../../planning/runs/operations.ts';
import type { Explanation } from '../../../domain/explain.ts';
import { explain, waitForExplanation, waitForQuestion } from '../../workflows/toy-runtime.ts';
import { ALICE, GROUP, GROUP_MEMBER, SlackBotFixture, STARTER, STRANGER } from './bot-fixture.ts';
import { RESPONSE_URL_LIFETIME_MS } from './limits.ts';
import { buttonOf, labelsOf, type PostedMessage } from './stand-in.ts';
import { untilValue } from '../../waiting.ts';

let lab: SlackBotFixture;
before(async () => {
  lab = await SlackBotFixture.open();
});
after(() => lab.close());

const text = (message: Pick<PostedMessage, 'blocks'> | Record<string, unknown>): string =>
  JSON.stringify(message['blocks']);
const asksForApproval = (message: PostedMessage): boolean => labelsOf(message).includes('Approve');
const hasEnded = (message: PostedMessage): boolean => message.metadata?.event_payload['ended'] === true;

test('an operation has one message that is updated in place, and its events go to the thread', async () => {
  const run = await lab.toy({ zone: 'zone03.toy', approval: true, reason: 'first <zone>' });
  const message = await lab.message(run.workflowId, asksForApproval);
  assert.deepEqual(labelsOf(message), ['Approve', 'Reject', 'Abort']);
  assert.match(text(message), /Make the toy zone\?/);
  assert.match(text(message), /started by alice .*: first &lt;zone&gt;/);
  assert.match(
    text(message),
    /https:\/\/temporal\.example\.com\/namespaces\/default\/workflows\/ToyZone-\d+\//,
  );
  assert.equal(await lab.slack.click(buttonOf(message, 'Approve'), { user: GROUP_MEMBER }), 200);
  const answer = await lab.ephemeralReplyTo(async () => {
    await untilValue(
      () => lab.slack.views.length,
      (count) => count > 0,
    );
    return lab.slack.submit('looks right', { user: GROUP_MEMBER });
  });
  assert.deepEqual(answer, { user: GROUP_MEMBER, text: 'decided: approve' });
  await run.handle.result();
  const ended = await lab.message(run.workflowId, hasEnded);
  assert.equal(ended.ts, message.ts);
  assert.deepEqual(labelsOf(ended), []);
  assert.match(text(ended), /✓ machine {2}launching machine toy/);
  const thread = lab.slack.threadOf(ended).map((line) => line.text);
  assert.equal(thread.length, 3, thread.join('\n'));
  assert.match(thread[0] ?? '', /^:question: Make the toy zone\?/);
  assert.match(thread[1] ?? '', /^:ballot_box_with_check: <@U0BOB> decided `approve`: looks right$/);
  assert.match(thread[2] ?? '', /^:white_check_mark: done/);
  assert.deepEqual(
    lab.slack.threadOf(ended).map(({ subtype }) => subtype),
    ['thread_broadcast', undefined, undefined],
  );
  const [decision] = (await explain(run)).decisions;
  assert.deepEqual([decision?.actor, decision?.actorName], ['slack:U0BOB', 'bob']);
});

test('nothing is sent while nothing changes', async () => {
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  await untilValue(
    () => lab.slack.threadOf(message).length,
    (count) => count === 1,
  );
  const { length } = lab.slack.calls;
  const { updates } = message;
  await new Promise((resolve) => setTimeout(resolve, 1_000)); // Ten polls.
  assert.deepEqual(lab.slack.calls.slice(length), []);
  assert.equal(message.updates, updates);
  await run.handle.terminate('no more');
  const ended = await lab.message(run.workflowId, hasEnded);
  assert.match(lab.slack.threadOf(ended).at(-1)?.text ?? '', /^:x: failed .*no more/s);
});

test('a failed step is posted to the thread with its full error', async () => {
  const run = await lab.toy({ zone: 'zone05.toy' }, (cloud) =>
    cloud.fail('role.create role', { type: 'CloudRefused', retryable: false }),
  );
  const message = await lab.message(run.workflowId, (one) => labelsOf(one).includes('Retry'));
  await untilValue(
    () => lab.slack.threadOf(message).map((line) => line.text),
    (lines) =>
      lines.some((line) => /^:x: `role` failed .*```role\.create role: CloudRefused```$/s.test(line)),
  );
  run.cloud.heal('role.create role');
  await lab.slack.click(buttonOf(message, 'Retry'));
  await untilValue(
    () => lab.slack.views.at(-1)?.private_metadata ?? '',
    (form) => form.includes('retry'),
  );
  await lab.slack.submit('it was the quota');
  await run.handle.result();
  await lab.message(run.workflowId, hasEnded);
});

test('a question and a failure also reach the channel, once, and mention the group', async (t) => {
  const restart = (mention?: string) => lab.stopBot().then(() => lab.startBot('http', mention));
  await restart(GROUP);
  t.after(() => restart());
  const run = await lab.toy({ zone: 'zone09.toy' }, (cloud) =>
    cloud.fail('role.create role', { type: 'CloudRefused', retryable: false }),
  );
  await lab.message(run.workflowId, (one) => lab.slack.threadOf(one).some(({ subtype }) => subtype));
  await restart(GROUP);
  await run.handle.terminate('no more');
  const thread = lab.slack.threadOf(await lab.message(run.workflowId, hasEnded));
  assert.deepEqual(
    thread.map(({ subtype = 'reply', text: line }) => `${subtype} ${/^.*?:\w+:/.exec(line)?.[0]}`).toSorted(),
    [
      'reply :x:',
      `thread_broadcast <!subteam^${GROUP}> :question:`,
      `thread_broadcast <!subteam^${GROUP}> :x:`,
    ],
  );
});

test('buttons pause and resume an operation', async () => {
  const run = await lab.toy({ wait: { giveUpMs: 600_000 } }, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 100 }),
  );
  const press = async (label: string, reason: string): Promise<string> => {
    const message = await lab.message(run.workflowId, (one) => labelsOf(one).includes(label));
    return lab.press(buttonOf(message, label), reason);
  };
  const waits = (one: PostedMessage): boolean => /waiting for the toy to settle/.test(text(one));
  // If the operation were paused earlier, the wait would never start.
  await lab.message(run.workflowId, waits);
  assert.equal(await press('Pause', 'lunch'), 'paused before its next step');
  assert.equal((await explain(run)).paused?.byName, 'alice');
  await lab.message(run.workflowId, (one) => text(one).includes('paused by <@U0ALICE>') && waits(one));
  assert.equal(await press('Resume', ''), 'resumed');
  await run.handle.terminate();
});

test('a button aborts an operation, and a later decision is refused in a private reply', async () => {
  const run = await lab.toy({ approval: true });
  await waitForQuestion(run);
  const message = await lab.message(run.workflowId, asksForApproval);
  const abort = buttonOf(message, 'Abort');
  const approve = buttonOf(message, 'Approve');
  await lab.slack.click(abort);
  await untilValue(
    () => lab.slack.views.at(-1)?.private_metadata ?? '',
    (form) => form.includes('"abort"'),
  );
  const form = lab.slack.views.at(-1);
  const answer = await lab.ephemeralReplyTo(() => lab.slack.submit('wrong zone', {}, form));
  assert.match(answer.text, /^aborting/);
  await assert.rejects(run.handle.result());
  const { decisions } = await explain(run);
  assert.deepEqual(
    decisions.map(({ choice, reason, actor }) => [choice, reason, actor]),
    [['abort', 'wrong zone', 'slack:U0ALICE']],
  );
  // Submit the same form again, then answer the question that is now closed.
  assert.equal(await lab.slack.submit('wrong zone', { retry: 1 }, form), 200);
  await lab.slack.click(approve);
  await untilValue(
    () => lab.slack.views.at(-1)?.private_metadata ?? '',
    (one) => one.includes('approve') && one.includes(run.workflowId),
  );
  const late = await lab.ephemeralReplyTo(() => lab.slack.submit('too late'));
  assert.match(late.text, /^:no_entry: Cannot decide "ToyZone-\d+\.[0-9a-f]{8}": it has ended/);
  assert.equal((await explain(run)).decisions.length, 1);
});

test('a second answer to a question is refused with the name of the user who answered first', async () => {
  const run = await lab.toy({ approval: true, look: true }, (cloud) =>
    cloud.fail('toy.look', { type: 'CloudRefused', retryable: false }),
  );
  const message = await lab.message(run.workflowId, asksForApproval);
  await lab.slack.click(buttonOf(message, 'Approve'));
  await untilValue(
    () => lab.slack.views.at(-1)?.private_metadata ?? '',
    (one) => one.includes(run.workflowId),
  );
  await run.handle.executeUpdate('decide', {
    args: [{ actor: 'carol', reason: '', question: 'approve', choice: 'approve' }],
  });
  const late = await lab.ephemeralReplyTo(() => lab.slack.submit('me too'));
  assert.match(late.text, /Cannot decide "approve": carol has already decided "approve"/);
  await run.handle.terminate();
});

test('a user who is not in the policy cannot start, control or view operations', async () => {
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  const forms = lab.slack.views.length;
  for (const user of [STRANGER, STARTER]) {
    const answer = await lab.answerTo(() => lab.slack.click(buttonOf(message, 'Approve'), { user }));
    assert.equal(answer['response_type'], 'ephemeral');
    assert.match(
      String(answer['text']),
      /^:no_entry: You may not control ToyZone from Slack\nexpected: a rule .*U0/,
    );
  }
  assert.equal(lab.slack.views.length, forms);
  const start = await lab.answerTo(() => lab.slack.command('toy make zone66', { user: STRANGER }));
  assert.match(String(start['text']), /You may not start ToyZone from Slack/);
  for (const words of ['list', `explain ${run.workflowId}`]) {
    const reply = await lab.answerTo(() => lab.slack.command(words, { user: STRANGER }));
    // Any group in the policy would let the user read, and one of them has been deleted.
    assert.match(
      String(reply['text']),
      /Cannot check your permission: Slack user group "S0DELETED" cannot be read.*no_such_subteam/s,
    );
  }
  // An authorized user opens the form, and an unauthorized user submits it.
  await lab.slack.click(buttonOf(message, 'Approve'), { user: ALICE });
  await untilValue(
    () => lab.slack.views.length,
    (count) => count > forms,
  );
  const sent = await lab.ephemeralReplyTo(() => lab.slack.submit('let me', { user: STRANGER }));
  assert.match(sent.text, /You may not control/);
  assert.deepEqual((await explain(run)).decisions, []);
  await run.handle.terminate();
});

test('explain and list show the same status as the CLI', async () => {
  const run = await lab.toy({ approval: true, zone: 'zone07.toy' });
  await waitForQuestion(run);
  const answer = await lab.answerTo(() => lab.slack.command(`explain ${run.workflowId}`));
  assert.equal(answer['response_type'], 'ephemeral');
  assert.match(text(answer), /\*ToyZone\* `ToyZone-\d+` in \*zone07\.toy\*: \*blocked\*/);
  const list = await lab.answerTo(() => lab.slack.command('list'));
  assert.match(
    text(list),
    new RegExp(`\\*blocked\\* ToyZone \`${run.workflowId}\` asks: Make the toy zone\\?`),
  );
  const unknown = await lab.answerTo(() => lab.slack.command('explain nothing-like-it'));
  assert.match(String(unknown['text']), /Cannot find operation "nothing-like-it"/);
  const noId = await lab.answerTo(() => lab.slack.command('explain'));
  assert.match(String(noId['text']), /expected: \/zonewright explain &lt;operation&gt;/);
  const bad = await lab.answerTo(() => lab.slack.command('toy break zone01'));
  assert.match(
    String(bad['text']),
    /There is no command "toy break" in Slack\nexpected: "toy make", or "help"/,
  );
  const few = await lab.answerTo(() => lab.slack.command('toy make'));
  assert.match(String(few['text']), /expected: \/zonewright toy make &lt;zone&gt; \[--plan\] \[--reason/);
  await run.handle.terminate();
});

test('a start command shows the plan, and repeated clicks start only one operation', async () => {
  const planned = await lab.answerTo(() => lab.slack.command('toy make zone21 --reason “a new zone”'));
  assert.equal(planned['response_type'], 'ephemeral');
  assert.match(text(planned), /Make zone21\?.*a toy zone/);
  assert.deepEqual(lab.starts, []);
  const start = buttonOf(planned as unknown as PostedMessage, 'Start');
  const trigger = 'trigger-of-one-click';
  const statuses = await Promise.all([
    lab.slack.click(start, { trigger }),
    lab.slack.click(start, { trigger, retry: 1 }),
    lab.slack.click(start),
  ]);
  assert.deepEqual(statuses, [200, 200, 200]);
  const handle = lab.frame.env.client.workflow.getHandle('make-zone21');
  await untilValue(
    () => lab.starts.length,
    (count) => count > 0,
  );
  await untilValue(
    () =>
      handle.describe().then(
        ({ status }) => status.name,
        () => '',
      ),
    (status) => status === 'COMPLETED',
  );
  // Deliver the click again after the operation has finished, to a restarted bot.
  const { runId } = await handle.describe();
  await lab.stopBot();
  await lab.startBot();
  const again = await lab.answerTo(() => lab.slack.click(start, { trigger, retry: 2 }));
  assert.match(String(again['text']), /^Started `make-zone21`/);
  assert.equal((await handle.describe()).runId, runId);
  assert.deepEqual(lab.starts, ['make-zone21']);
  const explanation = await handle.query<Explanation>('explain');
  assert.deepEqual(
    [explanation.actor, explanation.actorName, explanation.reason],
    ['slack:U0ALICE', 'alice', 'a new zone'],
  );
  const message = await lab.message('make-zone21', hasEnded);
  assert.match(text(message), /started by <@U0ALICE>/);
});

test('a plan points out that 1M is a minute', async () => {
  const planned = await lab.answerTo(() => lab.slack.command('toy make zone23 --question-deadline 1M'));
  assert.match(text(planned), /1M.* is read as minutes, not months/);
});

test('a command that is delivered twice is answered once', async () => {
  const { length } = lab.slack.responses;
  const trigger = 'trigger-of-one-command';
  await lab.answerTo(async () => {
    await Promise.all([0, 1, 2].map((retry) => lab.slack.command('list', { trigger, retry })));
    return 200;
  });
  await lab.answerTo(() => lab.slack.command('help'));
  assert.equal(lab.slack.responses.length, length + 2);
});

test('a plan that has changed since it was shown is shown again instead of started', async () => {
  const planned = await lab.answerTo(() => lab.slack.command('toy make zone22'));
  lab.plan = 'a toy zone with one more machine';
  const answer = await lab.answerTo(() =>
    lab.slack.click(buttonOf(planned as unknown as PostedMessage, 'Start')),
  );
  assert.match(text(answer), /The plan has changed.*one more machine/);
  await assert.rejects(lab.frame.env.client.workflow.getHandle('make-zone22').describe());
});

test('a request with a wrong, missing or expired signature gets 401 and has no effect', async () => {
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  const { responses, views } = lab.slack;
  const seen = [responses.length, views.length];
  const good = '0'.repeat(64);
  for (const how of [
    { secret: 'another secret' },
    { signature: null },
    { signature: `v0=${good}` },
    { signature: 'v1=abc' },
    { signature: '' },
    { ageSeconds: 301 },
    { ageSeconds: 86_400 },
  ]) {
    assert.equal(await lab.slack.command('list', how), 401, JSON.stringify(how));
    assert.equal(await lab.slack.click(buttonOf(message, 'Approve'), how), 401, JSON.stringify(how));
  }
  assert.equal(await lab.slack.send('command=%2Fzonewright&text=list', { signature: null }), 401);
  await lab.answerTo(() => lab.slack.command('help', { ageSeconds: 200 }));
  assert.deepEqual([lab.slack.responses.length, lab.slack.views.length], [(seen[0] ?? 0) + 1, seen[1]]);
  assert.equal((await explain(run)).question?.id, 'approve');
  await run.handle.terminate();
});

test('a restarted bot reuses its messages, including those of operations that finished while it was down', async () => {
  const asking = await lab.toy({ approval: true });
  const ending = await lab.toy({ approval: true });
  await lab.message(asking.workflowId, asksForApproval);
  const open = await lab.message(ending.workflowId, asksForApproval);
  await untilValue(
    () => lab.slack.threadOf(open).length,
    (count) => count === 1,
  );
  await lab.stopBot();
  const { length } = lab.slack.board;
  await ending.handle.executeUpdate('decide', {
    args: [{ actor: 'carol', reason: '', question: 'approve', choice: 'approve' }],
  });
  await ending.handle.result();
  await lab.startBot();
  const ended = await lab.message(ending.workflowId, hasEnded);
  assert.equal(ended.ts, open.ts);
  assert.equal(lab.slack.board.length, length);
  assert.equal(lab.slack.threadOf(ended).filter(({ text: line }) => line.startsWith(':question:')).length, 1);
  await asking.handle.terminate();
});

test('a message is not posted twice if the response to the first post is lost', async () => {
  lab.slack.lost.add('chat.postMessage');
  const run = await lab.toy({ approval: true });
  await lab.message(run.workflowId, asksForApproval);
  await untilValue(
    () => lab.slack.lost.size,
    (size) => size === 0,
  );
  await waitForExplanation(run, ({ question }) => question !== undefined);
  const message = await lab.message(run.workflowId, (one) => lab.slack.threadOf(one).length === 1);
  const mine = lab.slack.board.filter(({ metadata }) => metadata?.event_payload['id'] === run.workflowId);
  assert.deepEqual(mine, [message]);
  await run.handle.terminate();
});

test('the bot waits out a rate limit, then sends the latest state', async () => {
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  lab.slack.limits.set('chat.update', 2);
  const began = performance.now();
  await run.handle.executeUpdate('pause', { args: [{ actor: 'carol', reason: 'lunch' }] });
  await lab.message(run.workflowId, (one) => text(one).includes('paused by'));
  assert.ok(performance.now() - began >= 1_900);
  assert.equal(lab.slack.limits.size, 0);
  await run.handle.terminate();
  await lab.message(run.workflowId, hasEnded);
  assert.equal(lab.slack.board.filter(({ ts }) => ts === message.ts).length, 1);
});

test('a scheduled operation is posted only if it needs attention', async () => {
  const quiet = await lab.toy({ actor: 'schedule:nightly' });
  await quiet.handle.result();
  const loud = await lab.toy({ actor: 'schedule:nightly' }, (cloud) =>
    cloud.fail('role.create role', { type: 'CloudRefused', retryable: false }),
  );
  await assert.rejects(loud.handle.result());
  await lab.message(loud.workflowId, hasEnded);
  assert.equal(
    lab.slack.board.filter(({ metadata }) => metadata?.event_payload['id'] === quiet.workflowId).length,
    0,
  );
});

test('ended operations are shown from their memo and record, without a query', async (t) => {
  await lab.stopBot();
  const quiet = await lab.toy({ actor: 'schedule:nightly' });
  const done = await lab.toy();
  const failed = await lab.toy({ actor: 'schedule:nightly' }, (cloud) =>
    cloud.fail('role.create role', { type: 'CloudRefused', retryable: false }),
  );
  await Promise.all([quiet.handle.result(), done.handle.result(), assert.rejects(failed.handle.result())]);
  const ids = [quiet, done, failed].map(({ workflowId }) => workflowId);
  const { client } = lab.frame.env;
  await untilValue(
    () => client.workflow.count(`WorkflowId IN ('${ids.join("', '")}') AND ExecutionStatus != 'Running'`),
    ({ count }) => count === ids.length,
  );
  const { mock } = t.mock.method(client.workflowService, 'queryWorkflow');
  await lab.startBot();
  assert.match(text(await lab.message(done.workflowId, hasEnded)), /\*done\*.*creating VPC/i);
  const thread = lab.slack.threadOf(await lab.message(failed.workflowId, hasEnded));
  assert.match(thread.map((line) => line.text).join('\n'), /:x: failed .*CloudRefused/s);
  const queried = mock.calls.map(({ arguments: [request] }) => request?.execution?.workflowId ?? '');
  assert.deepEqual(
    queried.filter((id) => ids.includes(id)),
    [],
  );
});

test('routine scheduled operations cost no request beyond the list', async (t) => {
  await lab.stopBot();
  const done = await lab.toy({ actor: 'schedule:nightly' });
  const waiting = await lab.toy({ actor: 'schedule:nightly', wait: { giveUpMs: 600_000 } }, (cloud) =>
    cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 1_000 }),
  );
  await Promise.all([done.handle.result(), waitForExplanation(waiting, ({ waits }) => waits.length > 0)]);
  const { mock } = t.mock.method(lab.frame.env.client.workflowService, 'describeWorkflowExecution');
  await lab.startBot();
  const manual = await lab.toy();
  await lab.message(manual.workflowId, hasEnded);
  const described = new Set(mock.calls.map(({ arguments: [request] }) => request?.execution?.workflowId));
  assert.deepEqual(
    [manual, done, waiting].map(({ workflowId }) => described.has(workflowId)),
    [true, false, false],
  );
  await waiting.handle.terminate();
  await lab.message(waiting.workflowId, hasEnded);
});

test('after a restart, a question is posted before the operations that ended meanwhile', async () => {
  await lab.stopBot();
  const ended = await Promise.all([1, 2, 3, 4].map(() => lab.toy({ approval: true })));
  await Promise.all(ended.map((run) => waitForQuestion(run).then(() => run.handle.terminate())));
  const asking = await lab.toy({ approval: true });
  await untilValue(
    () => listOperations(lab.frame.env.client, { limit: 10 }),
    (open) =>
      open.some(({ id, state }) => id === asking.workflowId && state === 'blocked') &&
      !open.some(({ id }) => ended.some((run) => run.workflowId === id)),
  );
  await lab.startBot();
  const question = await lab.message(asking.workflowId, asksForApproval);
  for (const { workflowId } of ended) {
    const message = await lab.message(workflowId, hasEnded);
    assert.ok(lab.slack.board.indexOf(question) < lab.slack.board.indexOf(message));
  }
  await asking.handle.terminate();
});

test('an operation that ends before it reports a status is posted with the cause', async () => {
  const options = { taskQueue: 'without-workers', workflowId: 'backup-zone09', args: [{ zone: 'zone09' }] };
  const handle = await lab.frame.env.client.workflow.start('EtcdBackupRestore', options);
  await handle.terminate('started by mistake');
  assert.match(text(await lab.message(handle.workflowId, hasEnded)), /\*failed\*.*started by mistake/);
});

test('a click outside the channel is answered there, and a late submission in the channel', async (t) => {
  const run = await lab.toy({ approval: true });
  await waitForQuestion(run);
  const sender = { channel: 'D0DIRECT' };
  const explained = await lab.answerTo(() => lab.slack.command(`explain ${run.workflowId}`, sender));
  const button = (label: string) => buttonOf(explained as unknown as PostedMessage, label);
  await lab.openModal(button('Approve'), sender);
  const lateForm = lab.slack.views.at(-1);
  assert.match(await lab.press(button('Abort'), 'wrong zone', sender), /^aborting/);
  assert.match(String(lab.slack.responses.at(-1)?.['text']), /^aborting/);
  await assert.rejects(run.handle.result());
  t.mock.method(console, 'error', () => undefined);
  lab.slack.skippedMs += RESPONSE_URL_LIFETIME_MS + 1;
  const late = await lab.ephemeralReplyTo(() => lab.slack.submit('back from lunch', sender, lateForm));
  assert.match(late.text, /it has ended/);
  assert.match(lab.slack.violations.pop() ?? '', /^expired_url/);
});

test('a slow or rate-limited user group lookup neither delays the modal nor lets a user through', async () => {
  const run = await lab.toy({ approval: true });
  const approve = buttonOf(await lab.message(run.workflowId, asksForApproval), 'Approve');
  await lab.stopBot();
  await lab.startBot();
  const lookup = Promise.withResolvers<void>();
  lab.slack.delays.set('usergroups.users.list', lookup.promise);
  lab.slack.limits.set('usergroups.users.list', 0);
  await lab.openModal(approve, { user: STRANGER });
  const refusal = lab.ephemeralReplyTo(() =>
    lab.slack.submit('let me', { user: STRANGER }).finally(lookup.resolve),
  );
  assert.match((await refusal).text, new RegExp(`user group "${GROUP}" cannot be read|You may not control`));
  assert.deepEqual((await explain(run)).decisions, []);
  assert.equal(await lab.press(approve, 'fine', { user: GROUP_MEMBER }), 'decided: approve');
  await run.handle.result();
});

test('a user is told if the modal cannot be opened', async () => {
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  lab.slack.limits.set('views.open', 30);
  const answer = await lab.answerTo(() => lab.slack.click(buttonOf(message, 'Approve')));
  assert.match(String(answer['text']), /Cannot open the form for your reason; click the button again/);
  await run.handle.terminate();
});

test('in Socket Mode the bot handles commands and buttons, reconnects, and reports its connection on /healthz', async () => {
  const { slack } = lab;
  const health = (status: number) =>
    untilValue(
      async () => (await fetch(`${slack.botUrl}/healthz`)).status,
      (found) => found === status,
    );
  const opened = (): number => slack.calls.filter((method) => method === 'apps.connections.open').length;
  await lab.stopBot();
  await lab.startBot('socket');
  await health(200);
  await untilValue(() => slack.socket.connections === 2);
  assert.equal(await slack.send('command=%2Fzonewright&text=list'), 404);
  const run = await lab.toy({ approval: true });
  const message = await lab.message(run.workflowId, asksForApproval);
  assert.match(text(await lab.answerTo(() => slack.command('list'))), new RegExp(run.workflowId));
  slack.errors.set('apps.connections.open', 'internal_error');
  slack.socket.drop();
  await untilValue(opened, (count) => count > 2);
  await health(503);
  slack.errors.clear();
  await health(200);
  assert.equal(await lab.press(buttonOf(message, 'Approve'), 'over the socket'), 'decided: approve');
  await run.handle.result();
  await lab.stopBot();
  await untilValue(
    () => slack.socket.connections,
    (count) => count === 0,
  );
});

test('no line that the bot logs holds a secret', () => {
  const all = lab.logged.join('\n');
  for (const secret of [lab.slack.token, lab.slack.appToken, lab.slack.signingSecret, '/response/'])
    assert.ok(!all.includes(secret));
});
