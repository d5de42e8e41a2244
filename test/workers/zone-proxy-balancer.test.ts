import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startBalancedZoneProxy, ZONES } from './balanced-zone-proxy.ts';

test('32 borders get tasks and report results through a balancer that allows 128 streams a connection', async () => {
  await using proxy = await startBalancedZoneProxy();
  assert.equal(await proxy.waitForPolls(), 320);
  for (const zone of ZONES) await proxy.runActivity(zone);
  assert.deepEqual(proxy.errors, []);
});
