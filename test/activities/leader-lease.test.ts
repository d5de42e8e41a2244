import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLiveLeader } from '../../activities/node/control-plane-queries.ts';

const lease = (holderIdentity: string, offMs: number) => ({
  spec: { holderIdentity, renewTime: new Date(Date.now() + offMs) },
});
const leaderAfter = (...reads: ReturnType<typeof lease>[]) => findLiveLeader(async () => reads.shift());

test('a leader whose clock is behind ours or ahead of it is alive while it renews its lease, and no longer', async () => {
  const cases = [-240_000, 240_000].flatMap((offMs) => {
    const first = lease('a', offMs);
    return [leaderAfter(first, lease('a', offMs + 2_000)), leaderAfter(first, first)];
  });
  assert.deepEqual(await Promise.all(cases), ['a', undefined, 'a', undefined]);
});

test('a dead leader whose lease another takes meanwhile does not lead, nor does one that stepped down', async () => {
  assert.equal(await leaderAfter(lease('dead', -60_000), lease('successor', 0)), 'successor');
  assert.equal(await leaderAfter(lease('', 0)), undefined);
});
