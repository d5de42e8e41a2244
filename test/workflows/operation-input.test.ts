import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { control, explain, failureOf, ToyRuntime } from './toy-runtime.ts';

let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.open();
});
after(() => frame.close());

const AT = '2026-01-01T00:00:00.000Z';
const good = { actor: 'alice', environment: 'test' };
const BAD: ReadonlyArray<readonly [what: string, input: unknown, path: string]> = [
  ['a missing input', undefined, '(whole)'],
  ['an input that is not an object', 'zone.yaml', '(whole)'],
  ['an input without an actor', { environment: 'test' }, 'actor'],
  ['an empty environment', { ...good, environment: '' }, 'environment'],
  ['a deadline in the past', { ...good, questionDeadlineMs: -1 }, 'questionDeadlineMs'],
  ['an unknown decision', { ...good, onFailure: 'ignore' }, 'onFailure'],
  ['a wait without its deadline', { ...good, wait: {} }, 'wait.giveUpMs'],
  [
    'saved state that no earlier run has written',
    { ...good, earlier: { runs: 1, pages: 1, sha256: '', startedAt: AT } },
    'earlier',
  ],
  ['a reason past the limit', { ...good, reason: 'x'.repeat(10_001) }, 'reason'],
  ['an unknown key', { ...good, whenHold: 'refuse' }, 'whenHold'],
  ['an unknown nested key', { ...good, wait: { giveUpMs: 1, giveUp: 1 } }, 'wait.giveUp'],
];

for (const [what, input, path] of BAD) {
  test(`refuses ${what} before anything starts, even without client-side validation`, async () => {
    const run = await frame.startRaw('ToyZone', input);
    const failure = await failureOf(run);
    assert.equal(failure.type, 'InvalidInput');
    assert.equal(failure.nonRetryable, true);
    assert.match(failure.message, /^Cannot use the input of ToyZone/);
    const [{ issues }] = failure.details as [{ issues: Array<{ path: string; expected: string }> }];
    assert.deepEqual(
      issues.filter((issue) => issue.path === path).map(({ expected }) => expected.length > 0),
      [true],
    );
    assert.deepEqual(run.cloud.calls, []);
  });
}

test('an operation fails and rolls back if its plan refers to an output that does not exist', async () => {
  const run = await frame.start('ToyAstray');
  const failure = await failureOf(run);
  assert.equal(failure.type, 'GateFailed');
  assert.match(failure.message, /Cannot use "arn" of step "vpc": the step has no such output/);
  assert.deepEqual([...run.cloud.things], []);
  assert.deepEqual(run.cloud.steps('delete'), ['vpc']);
});

test('a schedule cannot start an operation that is for users only', async () => {
  const run = await frame.start('ToyHasty', { actor: 'schedule:nightly' });
  const failure = await failureOf(run);
  assert.equal(failure.type, 'InvalidInput');
  assert.match(failure.message, /actor: "schedule:nightly" — expected a user/);
  assert.deepEqual(run.cloud.calls, []);
});

test('an operation that needs approval cannot mutate anything before it, even if it forgets to ask', async () => {
  for (const hasty of [undefined, 'mutate', 'mutateNonCancellable', 'waitFor'] as const) {
    const run = await frame.start('ToyHasty', hasty && { hasty });
    const failure = await failureOf(run);
    assert.equal(failure.type, 'Declined');
    assert.match(failure.message, /^Cannot change anything: no plan has been approved yet/);
    assert.deepEqual(run.cloud.calls, ['record.write']);
  }
});

test('a control whose reason is past the limit is refused, and changes nothing', async () => {
  const run = await frame.start('ToyZone', { approval: true });
  await explain(run);
  for (const [name, args] of [
    ['pause', {}],
    ['decide', { question: 'plan', choice: 'approve' }],
  ] as const)
    await assert.rejects(control(run, name, { ...args, reason: 'x'.repeat(10_001) }), (error: Error) =>
      /limit of 10,000 characters/.test(String(error.cause)),
    );
  assert.equal((await explain(run)).paused, undefined);
  await run.handle.terminate();
});
