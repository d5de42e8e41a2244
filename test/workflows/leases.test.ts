import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduleAct, scheduleLook } from '../../workflows/runtime/activities.ts';

test('an act without a lease, and an act that is scheduled as a look, do not compile', () => {
  const pod = { name: 'health' };
  const outsideOfAWorkflow = /Workflow|context/;
  // @ts-expect-error: no lease
  assert.throws(() => scheduleAct('pod.remove', pod, {}, {}), outsideOfAWorkflow);
  // @ts-expect-error: no look
  assert.throws(() => scheduleLook('pod.remove', pod, {}), outsideOfAWorkflow);
  assert.throws(() => scheduleAct('pod.remove', pod, { lease: { none: 'bake' } }, {}), outsideOfAWorkflow);
});
