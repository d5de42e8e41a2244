import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  renderExplanation,
  renderOperationList,
  renderOperationMessage,
} from '../../../clients/slack/blocks.ts';
import type { OperationView } from '../../../clients/slack/blocks.ts';
import { reasonModal } from '../../../clients/slack/modal.ts';
import { threadReplies } from '../../../clients/slack/thread.ts';
import type { Explanation, OperationQuestion, StepView } from '../../../domain/explain.ts';
import { messageRefusal, modalRefusal, responseRefusal } from './limits.ts';
import { labelsOf } from './stand-in.ts';
import type { PostedMessage } from './stand-in.ts';

const at = '2030-01-01T00:00:00.000Z';
const blocked: Explanation = {
  operation: 'remove-zone03-worker-1',
  type: 'NodeRemove',
  actor: 'alice@example.com',
  startedAt: '2026-01-01T00:00:00.000Z',
  reason: '',
  state: 'blocked',
  headline: 'asks: what now?',
  waits: [],
  question: {
    id: 'drain-1',
    text: 'what now?',
    choices: ['wait', 'skip-budgets', 'abort'],
    default: 'abort',
    askedAt: at,
    deadline: at,
  },
  youCan: ['decide wait', 'decide skip-budgets', 'decide abort', 'abort'],
  decisions: [],
};
const view = (change: Partial<Explanation>, progress?: OperationView['progress']): OperationView => ({
  operation: `${blocked.operation}.c2ca84dc`,
  explanation: { ...blocked, ...change },
  progress,
  startedAt: at,
});
const render = (one: OperationView) =>
  renderOperationMessage(one) as unknown as Pick<PostedMessage, 'blocks' | 'text'>;

test('a message has one button per available action, without duplicate labels', () => {
  assert.deepEqual(labelsOf(render(view({}))), ['Wait', 'Skip budgets', 'Abort']);
  assert.deepEqual(labelsOf(render(view({ question: undefined as never, youCan: ['pause', 'abort'] }))), [
    'Pause',
    'Abort',
  ]);
  assert.deepEqual(labelsOf(render({ ...view({}), endedAt: at })), []);
});

test('a button targets the run that was shown, never a later run', () => {
  const { blocks } = render(view({}));
  const buttons = blocks.find(({ type }) => type === 'actions') as unknown as {
    readonly elements: readonly { readonly value: string }[];
  };
  for (const { value } of buttons.elements)
    assert.equal(JSON.parse(value).operation, `${blocked.operation}.c2ca84dc`);
});

test("user text cannot mention anyone, and is truncated to Slack's limits", () => {
  const text = `<!channel> & \`\`\` ${'x'.repeat(9_000)}`;
  const steps: StepView[] = Array.from({ length: 300 }, (_, n) => ({
    step: `group${n}/step`,
    summary: text,
    state: 'failed',
    startedAt: at,
    endedAt: at,
    error: text,
  }));
  const question = { ...blocked.question, text } as NonNullable<Explanation['question']>;
  const progress = { state: 'blocked' as const, startedAt: at, steps };
  const { blocks, text: short } = render(view({ reason: text, headline: text, question }, progress));
  const whole = JSON.stringify(blocks);
  assert.ok(!whole.includes('<!channel>'));
  assert.ok(blocks.length <= 50 && short.length <= 4_000);
  for (const { text: inner } of blocks as unknown as { text?: { text: string } }[]) {
    assert.ok((inner?.text.length ?? 0) <= 3_000);
    // Code fences are balanced, so user text cannot close a code block.
    assert.equal((inner?.text.split('```').length ?? 1) % 2, 1);
  }
  for (const line of threadReplies(blocked, progress, at))
    assert.ok(line.text.length <= 4_000, String(line.text.length));
});

test('a message does not depend on the current time', async () => {
  const steps: StepView[] = [{ step: 'drain', summary: 'draining', state: 'running', startedAt: at }];
  const one = view({}, { state: 'running', startedAt: at, steps });
  const before = JSON.stringify(renderOperationMessage(one));
  await new Promise((resolve) => setTimeout(resolve, 1_100));
  assert.equal(JSON.stringify(renderOperationMessage(one)), before);
});

/** Long runs of characters that grow when they are escaped for Slack or for JSON, or that must not be split. */
const longText = (maxLength: number) =>
  fc
    .tuple(
      fc.constantFrom('x', '&', '<!here>', '"', '\\', '\n', '\u001b', '`', '😀', 'é '),
      fc.oneof(fc.nat(maxLength), fc.constant(maxLength)),
    )
    .map(([piece, length]) => piece.repeat(Math.floor(length / piece.length)));

test("an operation with extreme texts and counts stays within Slack's limits, and keeps its question and buttons", async () => {
  const extremes = fc.record({
    name: longText(1_000),
    reason: longText(10_000),
    error: longText(20_000),
    asked: longText(5_000),
    count: fc.constantFrom(0, 1, 60),
  });
  const check = fc.property(extremes, ({ name, reason, error, asked, count }) => {
    const many = <T>(one: T): T[] => Array.from({ length: count }, () => one);
    const steps = many(0).map((_, n): StepView => ({
      step: `step-${n}`,
      summary: error,
      state: 'failed',
      startedAt: at,
      endedAt: at,
      error,
    }));
    const one = view(
      {
        zone: name,
        actor: name,
        actorName: name,
        reason,
        headline: error,
        question: { ...(blocked.question as OperationQuestion), text: asked },
        paused: { by: name, byName: name, since: at, reason },
        waits: many({ what: name, since: at, until: at, then: name }),
        retries: many({ activity: 'vpc.create', attempt: 9, type: 'CloudRefused', error }),
        decisions: many({ question: 'drain-1', choice: 'wait', actor: name, reason, at }),
      },
      { state: 'blocked', startedAt: at, steps },
    );
    const message = render(one);
    assert.equal(messageRefusal(message), undefined);
    assert.deepEqual(labelsOf(message), ['Wait', 'Skip budgets', 'Abort']);
    assert.match(JSON.stringify(message.blocks), /default if not answered by <!date[^>]+>: `abort`/);
    assert.equal(responseRefusal(renderExplanation(one, many(name))), undefined);
    const replies = threadReplies(one.explanation, one.progress, at);
    for (const reply of replies) assert.equal(messageRefusal(reply), undefined);
    // No user text becomes a mention, and no date or link is cut in half.
    assert.doesNotMatch(JSON.stringify([message, replies.map(({ text }) => text)]), /<!here|<[^>]*…/);
  });
  await fc.assert(check, { numRuns: 15 });
});

test('a long list shows blocked operations first, and says how many it leaves out', () => {
  const open = Array.from({ length: 200 }, (_, n) => ({
    id: `roll-${n}`,
    runId: '1',
    operation: `roll-${n}.1`,
    type: 'RollingServiceUpdate',
    state: n === 199 ? 'blocked' : 'running',
    startedAt: at,
    headline: '&'.repeat(5_000),
  }));
  const list = renderOperationList(open);
  assert.equal(responseRefusal(list), undefined);
  assert.match(JSON.stringify(list.blocks[1]), /\*blocked\* RollingServiceUpdate `roll-199`/);
  assert.match(JSON.stringify(list.blocks.at(-1)), /and 160 more/);
  assert.equal(responseRefusal(renderOperationList([])), undefined);
});

test("the modal stays within Slack's limits for the longest workflow id", () => {
  const modal = reasonModal({
    control: 'decide',
    operation: `${'x'.repeat(1_000)}.c2ca84dc`,
    type: 'RollingServiceUpdate',
    question: 'q'.repeat(200),
    choice: 'a-choice-that-is-longer-than-a-title',
    channel: 'C012AB3CD',
    responseUrl: `https://hooks.slack.com/actions/${'x'.repeat(200)}`,
    request: `slack-${'0'.repeat(32)}`,
  });
  assert.equal(modalRefusal(modal), undefined);
});

test('a plan under an approval question is shown whole, or else has no Approve button', () => {
  const question = { ...(blocked.question as OperationQuestion), choices: ['approve', 'reject'] };
  const youCan = ['decide approve', 'decide reject', 'abort'];
  for (const [lines, fitsChannel, fitsReply] of [
    [150, true, true],
    [600, false, true],
    [4_000, false, false],
  ] as const) {
    const plan = Array.from({ length: lines }, (_, n) => `+ create the resource with the number ${n}.`);
    const one = view({ question, youCan, plan: plan.join('\n') });
    const message = renderOperationMessage(one);
    const reply = renderExplanation(one, []);
    assert.deepEqual([messageRefusal(message), responseRefusal(reply)], [undefined, undefined]);
    for (const [shown, fits] of [
      [message, fitsChannel],
      [reply, fitsReply],
    ] as const) {
      const json = JSON.stringify(shown.blocks);
      assert.equal(plan.filter((line) => json.includes(line)).length, fits ? lines : 0);
      assert.equal(json.includes('The plan is too long'), !fits);
      assert.deepEqual(labelsOf(shown as unknown as PostedMessage), [
        ...(fits ? ['Approve'] : []),
        'Reject',
        'Abort',
      ]);
    }
  }
});

test('a wait without progress is urgent, and an ordinary wait or an abort is not', () => {
  const { question: _, ...late } = { ...blocked, waits: [{ what: 'the node', since: at }] };
  const urgent = (explanation: Explanation, endedAt?: string) =>
    threadReplies(explanation, undefined, endedAt).flatMap(({ isUrgent, text }) => (isUrgent ? [text] : []));
  assert.match(urgent(late).join(), /^:warning: no progress: waiting for the node/);
  assert.deepEqual(urgent({ ...late, state: 'waiting' }), []);
  assert.deepEqual(urgent({ ...late, state: 'aborted' }, at), []);
});

const checkOf = (error: string) => ({ activity: 'service.grow', attempt: 24, type: 'NotYet', error });
function slackTexts(change: Partial<Explanation>) {
  const { question: _, ...explanation } = { ...blocked, youCan: ['pause', 'abort'], ...change };
  const one = { ...view({}), explanation };
  const paged = threadReplies(explanation, undefined, undefined).findLast(({ isUrgent }) => isUrgent);
  return {
    message: renderOperationMessage(one),
    reply: renderExplanation(one, []),
    paged: paged?.text ?? '',
  };
}

test('the last check survives hundreds of long waits, and cannot mention the channel', () => {
  const many = Array.from({ length: 300 }, (_, index) => `web-${index}`);
  const { message, reply, paged } = slackTexts({
    waits: many.map((pod) => ({ what: `${pod} ${'&'.repeat(900)}`, since: at })),
    retries: many.map((pod) => checkOf(`<!channel> ${pod} ${'x'.repeat(1_400)}: Insufficient cpu`)),
  });
  assert.deepEqual([messageRefusal(message), responseRefusal(reply)], [undefined, undefined]);
  for (const text of [JSON.stringify(message.blocks), JSON.stringify(reply.blocks), paged]) {
    assert.match(text, /last check: &lt;!channel&gt; web-0 .*Insufficient cpu/);
    assert.doesNotMatch(text, /<!channel>/);
  }
  assert.ok(paged.length < 4_000);
});

test('the message of a wait that is on time does not change with its checks, but "explain" has them', () => {
  const [first, second] = ['1 of 3 pods', '2 of 3 pods'].map((error) =>
    slackTexts({ state: 'waiting', waits: [{ what: 'pods', since: at }], retries: [checkOf(error)] }),
  );
  assert.deepEqual(first?.message, second?.message);
  assert.match(JSON.stringify(second?.reply), /last check: 2 of 3 pods/);
});

test('a slow rollback is urgent, and names the undo that fails', () => {
  const retries = [
    { ...checkOf('the subnet has dependencies'), activity: 'subnet.delete', type: 'CloudUnavailable' },
  ];
  assert.match(
    slackTexts({ headline: 'undoing', retries, youCan: [] }).paged,
    /no progress: undoing\nsubnet\.delete failing: the subnet has dependencies$/,
  );
});
