import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduleMutation, scheduleReadOnlyActivity } from '../../workflows/runtime/activities.ts';

test('a mutation without a lease, and a mutation scheduled as a read, do not compile', () => {
  const pod = { name: 'health' };
  const outsideOfAWorkflow = /Workflow|context/;
  // @ts-expect-error: no lease
  assert.throws(() => scheduleMutation['pod.remove'](pod, {}, {}), outsideOfAWorkflow);
  // @ts-expect-error: not a read-only activity
  assert.throws(() => scheduleReadOnlyActivity['pod.remove'](pod, {}), outsideOfAWorkflow);
  assert.throws(
    () => scheduleMutation['pod.remove'](pod, { lease: { none: 'bake' } }, {}),
    outsideOfAWorkflow,
  );
});
