import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawStepTree, NO_COLORS } from '../../../clients/terminal/progress-tree.ts';
import type { StepView } from '../../../domain/explain.ts';

function headingOf(...states: StepView['state'][]) {
  const steps = states.map((state, at) => ({ step: `machines/${at}`, summary: '', state }));
  return drawStepTree(steps, { colors: NO_COLORS, maxLines: 10 })[0];
}

test('a group that created some resources and removed others is finished', () => {
  assert.equal(headingOf('done', 'undone'), '✓ machines (2)');
});

test('a group is not finished while a step waits, or after one has failed', () => {
  assert.equal(headingOf('done', 'undone', 'waiting'), '▸ machines (1 of 3)');
  assert.equal(headingOf('done', 'undone', 'failed'), '✗ machines (1 of 3)');
});
