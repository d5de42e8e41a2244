import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isHeld } from '../../activities/looks/leader-lease.ts';

test('a leader whose clock is behind ours or ahead of it is alive while it renews its lease, and no longer', async () => {
  const cases = [-240_000, 240_000].flatMap((offMs) => {
    const renewed = () => ({ spec: { renewTime: new Date(Date.now() + offMs) } });
    const first = renewed();
    return [isHeld(first, async () => renewed()), isHeld(first, async () => first)];
  });
  assert.deepEqual(await Promise.all(cases), [true, false, true, false]);
});
