import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLiveKubernetesLeaseHolder } from '../../activities/node/control-plane-queries.ts';

const lease = (holderIdentity: string, offMs: number) => ({
  spec: { holderIdentity, renewTime: new Date(Date.now() + offMs) },
});
const leaderAfter = (...reads: ReturnType<typeof lease>[]) =>
  findLiveKubernetesLeaseHolder(async () => reads.shift());

test('a leader is alive only while it renews its lease, regardless of clock skew', async () => {
  const cases = [-240_000, 240_000].flatMap((offMs) => {
    const first = lease('a', offMs);
    return [leaderAfter(first, lease('a', offMs + 2_000)), leaderAfter(first, first)];
  });
  assert.deepEqual(await Promise.all(cases), ['a', undefined, 'a', undefined]);
});

test('a leader that was replaced or has stepped down is not reported', async () => {
  assert.equal(await leaderAfter(lease('dead', -60_000), lease('successor', 0)), 'successor');
  assert.equal(await leaderAfter(lease('', 0)), undefined);
});
