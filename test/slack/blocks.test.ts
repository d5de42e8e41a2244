import assert from 'node:assert/strict';
import { test } from 'node:test';
import { renderOperationMessage } from '../../clients/slack/blocks.ts';
import type { OperationView } from '../../clients/slack/blocks.ts';
import { threadReplies } from '../../clients/slack/thread.ts';
import type { Explanation, StepView } from '../../domain/explain.ts';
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
