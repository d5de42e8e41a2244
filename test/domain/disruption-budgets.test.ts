/** The rules of Kubernetes' Eviction API and label selectors. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evictionRefusal, selectorMatches } from '../../domain/zone/kubernetes/disruption-budgets.ts';

const POD = { pod: 'shop/web-0', labels: {}, phase: 'Running', ready: true };
const EXHAUSTED = { budget: 'shop/web', selector: {}, allowed: 0, healthy: 2, desired: 2, counted: true };
const refusal = (pod, ...budgets) =>
  evictionRefusal(
    { ...POD, ...pod },
    budgets.map((one) => ({ ...EXHAUSTED, ...one })),
  );

test('a budget protects only the running pods that it selects in its namespace', () => {
  assert.match(refusal({}, {}), /needs 2 healthy pods/);
  assert.equal(refusal({}, { budget: 'bank/web' }, { selector: undefined }), undefined);
  for (const phase of ['Pending', 'Succeeded', 'Failed']) assert.equal(refusal({ phase }, {}), undefined);
});

test('an unready pod can be evicted while its application is healthy, or under AlwaysAllow', () => {
  const isEvicted = (budget) => refusal({ ready: false }, budget) === undefined;
  assert.ok(isEvicted({}) && isEvicted({ healthy: 1, freesUnready: true }));
  assert.ok(!isEvicted({ healthy: 1 }) && !isEvicted({ healthy: 0, desired: 0 }));
});

test('two budgets, an outdated budget and a failed budget allow no eviction', () => {
  assert.match(refusal({}, { allowed: 1 }, { allowed: 1 }), /more than one/);
  assert.match(refusal({}, { allowed: 1, counted: false }), /still being processed/);
  assert.match(refusal({}, { failure: 'no controller' }), /failed sync: no controller/);
});

test('each operator of a selector matches its labels', () => {
  const all = [undefined, '1', '2', '3'];
  for (const [operator, expected] of Object.entries({
    In: ['2'],
    NotIn: [undefined, '1', '3'],
    Exists: ['1', '2', '3'],
    DoesNotExist: [undefined],
    Gt: ['3'],
    Lt: ['1'],
  })) {
    const matchExpressions = [{ key: 'size', operator, values: ['2'] }];
    assert.deepEqual(
      all.filter((size) => selectorMatches({ matchExpressions }, { size })),
      expected,
      operator,
    );
  }
});
