/** Checks which lines the progress display prints when stderr is not a terminal. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PlainScreen } from '../../../clients/terminal/screen.ts';
import type { Explanation, StepView } from '../../../domain/explain.ts';

const START = '2026-11-22T17:30:00.000Z';
const LATER = '2026-11-22T17:31:00.000Z';

type Poll = Partial<Explanation> & { readonly steps?: readonly StepView[] };

/** Shows one status per poll, and returns the printed lines without their timestamps. */
function linesFor(...polls: readonly Poll[]): string[] {
  const lines: string[] = [];
  const screen = new PlainScreen({ write: (text) => lines.push(String(text).slice(9).trim()) > 0 });
  for (const { steps = [], ...status } of polls) {
    screen.show({
      progress: { state: 'running', startedAt: START, steps },
      explanation: {
        operation: 'roll-zone03-web',
        type: 'RollingServiceUpdate',
        actor: 'alice',
        reason: '',
        startedAt: START,
        state: 'waiting',
        headline: 'waiting',
        waits: [],
        youCan: [],
        decisions: [],
        ...status,
      },
      unpolled: [],
    });
  }
  return lines;
}

const retry = (error: string, attempt = 2): Poll => ({
  retries: [{ activity: 'nodes.ready', type: 'NotYet', attempt, error }],
});

test('a wait is printed once, even if it restarts or is missing from one poll', () => {
  const wait = (since: string): Poll => ({ waits: [{ what: 'the routers', since }] });
  const lines = linesFor(wait(START), wait(START), {}, wait(LATER));
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? '', /^waiting for the routers since /);
});

for (const [before, after] of [
  ['waiting for 9 of 10 nodes', 'waiting for 10 of 10 nodes'],
  ['1/3 replicas are ready.', '2/3 replicas are ready.'],
  ['uploaded 9.5 MB, 4%', 'uploaded 120 MB, 55%'],
  ['no response for 58 s', 'no response for 2 min 3 s'],
  ['watching web until 17:30:00', 'watching web until 17:31:10'],
  [`cached until ${START}`, `cached until ${LATER}`],
] as const) {
  test(`"${after}" is not printed after "${before}"`, () => {
    assert.deepEqual(linesFor(retry(before), retry(after, 3)), [`last check: ${before}`]);
    assert.deepEqual(linesFor({ progress: [before] }, { progress: [after] }), [before]);
  });
}

for (const [before, after] of [
  ['pod web: ContainerCreating', 'pod web: ImagePullBackOff'],
  ['waiting for node worker-1', 'waiting for node worker-2'],
  ['web@7 is unhealthy', 'web@8 is unhealthy'],
  ['no response from 10.0.0.1', 'no response from 10.0.0.2'],
  ['health check: HTTP 503', 'health check: HTTP 404'],
] as const) {
  test(`"${after}" is printed after "${before}"`, () => {
    assert.deepEqual(linesFor(retry(before), retry(after, 3)), [
      `last check: ${before}`,
      `last check: ${after}`,
    ]);
  });
}

test('retries that alternate between two reasons print each reason once', () => {
  const polls = ['ErrImagePull', 'ImagePullBackOff', 'ErrImagePull', 'ImagePullBackOff'].map((error) =>
    retry(error),
  );
  assert.deepEqual(linesFor(...polls), ['last check: ErrImagePull', 'last check: ImagePullBackOff']);
});

test('a wait is not repeated when another step ends, but is printed again for a later step', () => {
  const done = (step: string): StepView => ({ step, summary: step, state: 'done' });
  const lines = linesFor(
    retry('routers are behind'),
    { ...retry('routers are behind'), steps: [done('first')] },
    { steps: [done('first'), done('second')] },
    { ...retry('routers are behind'), steps: [done('first'), done('second')] },
  );
  assert.deepEqual(lines, [
    'last check: routers are behind',
    '✓ first',
    '✓ second',
    'last check: routers are behind',
  ]);
});

test('a new question is printed even if its text is the same as the previous one', () => {
  const ask = (id: string): Poll => ({
    question: {
      id,
      text: 'Retry?',
      choices: ['retry', 'keep'],
      default: 'keep',
      askedAt: START,
      deadline: LATER,
    },
  });
  const lines = linesFor(ask('failure-1'), ask('failure-1'), ask('failure-2'));
  assert.equal(lines.filter((line) => line === 'asks: Retry?').length, 2);
});
