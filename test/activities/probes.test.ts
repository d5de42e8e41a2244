import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { findFailingMachines } from '../../activities/zone/health-queries.ts';

test('probes hundreds of machines with limited concurrency, and an unresponsive one blocks no others', async (t) => {
  const alive = setInterval(() => undefined, 1_000);
  t.after(() => clearInterval(alive));
  const machines = Array.from({ length: 500 }, (_, slot) => ({ slot }));
  let open = 0;
  let most = 0;
  const failed = await findFailingMachines(machines, async ({ slot }) => {
    most = Math.max(most, ++open);
    await (slot === 3 ? new Promise(() => undefined) : turn());
    open -= 1;
    if (slot === 499) throw new Error('refused');
  });
  assert.deepEqual(
    failed.map(({ slot, why }) => `${slot}: ${why}`),
    ['3: no response within 4 s', '499: refused'],
  );
  assert.ok(most <= 41, String(most));
});
