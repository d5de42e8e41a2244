/** When `control-plane down` refuses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertRunsNoOperation, assertServesNoZone } from '../../clients/control-plane/down-refusals.ts';

test('a control plane stays until its zones are destroyed or have moved to another', () => {
  assert.throws(() => assertServesNoZone(['zone01', 'zone02'], ['zone01']), /certificates of zone02/);
  assertServesNoZone(['zone01'], ['zone01']);
  assertServesNoZone([], []);
});

test('a control plane stays while an operation is open', () => {
  assert.throws(() => assertRunsNoOperation([{ id: 'bake-1' }]), /it is running "bake-1"/);
  assertRunsNoOperation([]);
});
