import assert from 'node:assert/strict';
import { readFileSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Explanation } from '../../domain/explain.ts';
import { ANSWER_MESSAGES } from '../../domain/operations/control-messages.ts';
import { currentDetailsMarkdown, type SignalStatus } from '../../domain/operations/current-details.ts';
import { causeOf, linesOf, noticesOf, PLAIN_STYLE } from '../../domain/operations/notices.ts';

const AT = '2026-11-22T17:30:00.000Z';

function details(
  choices: string[],
  signals: Partial<SignalStatus> = {},
  more: Partial<Explanation> = {},
): string {
  const explanation: Explanation = {
    operation: 'roll-zone03-web',
    type: 'RollingServiceUpdate',
    actor: 'alice',
    reason: '',
    startedAt: AT,
    state: 'blocked',
    headline: 'asks: no room',
    waits: [],
    question: { id: 'failure-1', text: 'no room', choices, default: 'roll-back', askedAt: AT, deadline: AT },
    youCan: [...choices.map((choice) => `decide ${choice}`), 'abort'],
    decisions: [],
    ...more,
  };
  return currentDetailsMarkdown(explanation, { namespace: 'prod', refused: [], ...signals });
}

test('under an approval policy, only unsigned actions are offered as signals', () => {
  assert.equal(
    details(['retry', 'roll-back'], { unsigned: ['pause', 'abort', 'roll-back'] }),
    [
      '**blocked** — asks: no room',
      'Send a signal (_More Actions_ → _Send a Signal_), with no data unless it is shown:',
      '- `roll-back`: undo the changes\n- `abort`: stop, and undo the changes',
      'The approval policy needs your identity for these, so use Slack or run:',
      '- `zonewright op decide roll-zone03-web retry`',
      'If question `failure-1` has no answer by 2026-11-22 17:30:00 UTC: `roll-back`.',
    ].join('\n\n'),
  );
});

test('the choice abort is sent with decide, which also works past a commit point', () => {
  assert.match(details(['wait', 'abort']), /- `wait`\n- `decide` with data `"abort"`\n\n/);
  assert.match(
    details(['abort'], { idRequiredUntil: AT }),
    /- `decide` with data `\{"question":"failure-1","choice":"abort"\}`/,
  );
});

test('a plan comes after the instructions, as a code block', () => {
  assert.match(details(['approve'], {}, { plan: 'a\n```' }), /`approve`[^]*\*\*Plan\*\*\n\n {4}a\n {4}```$/);
});

test('every choice that a workflow offers has a signal of its own', () => {
  const folder = join(import.meta.dirname, '../../workflows');
  const source = globSync('**/*.ts', { cwd: folder }).map((file) => readFileSync(join(folder, file), 'utf8'));
  const lines = source.join('\n').match(/\bchoices(?::| =) .*/g) ?? [];
  const offered = new Set(lines.flatMap((line) => line.match(/(?<=')[a-z-]+(?=')/g) ?? []));
  assert.deepEqual([...offered].toSorted(), [...ANSWER_MESSAGES, 'abort'].toSorted());
});

test("the check behind a wait comes before a guard's, in whatever order Temporal lists them", () => {
  const check = (error: string, until: string) => ({
    activity: 'a',
    attempt: 2,
    type: 'NotYet',
    error,
    since: AT,
    until,
  });
  const retries = [
    check('guarding', '2026-11-23T17:30:00.000Z'),
    check('no room', '2026-11-22T17:45:00.031Z'),
  ];
  const waits = [{ what: 'pods', since: AT, until: '2026-11-22T17:45:00.000Z' }];
  for (const listed of [retries, retries.toReversed()]) {
    const status = { waits, retries: listed, youCan: [] } as unknown as Explanation;
    assert.deepEqual(linesOf(causeOf(noticesOf(status, PLAIN_STYLE))), [
      'last check: no room',
      'last check: guarding',
    ]);
  }
});
