/** With `selfReplace.restore`, the zone watch restores a zone whose only director and its disk are lost. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { good, operations } from '../system/cli.ts';
import { OwnZone } from './own-zone.ts';
import {
  assertCanaries,
  assertServiceAnswers,
  createCanaries,
  terminate,
  waitForOperationStep,
} from './recovery-checks.ts';

suite('a zone that restores itself', { timeout: 1_200_000 }, () => {
  const zone = new OwnZone(15);
  before(() => zone.create({ selfReplace: { afterSeconds: 5, restore: true } }));
  after(() => zone.destroy());

  test('comes back from the newest proven backup after its only director is terminated', async (t) => {
    await zone.serve(2);
    const canaries = await createCanaries(zone);
    await good('etcd', 'backup', zone.name);
    const lostAt = Date.now();
    await terminate([await zone.machine('director-0')]);
    const id = `restore-${zone.name}`;
    await waitForOperationStep({ id, step: /director-1/ });
    await good('op', 'show', id, '--follow', '--wait', '5m');
    t.diagnostic(`restored ${Math.round((Date.now() - lostAt) / 1_000)} s after the loss`);
    await zone.waitUntilHealthy();
    await assertCanaries(zone, canaries);
    await assertServiceAnswers(zone);
    await zone.waitForWatch('one repair', ({ done, off }) => done.length === 1 && off.length === 0);
    const started = await operations(
      '--actor',
      `watch:${zone.name}`,
      '--since',
      new Date(lostAt).toISOString(),
    );
    assert.deepEqual(
      started.map(({ type, state }) => [type, state]),
      [['EtcdRestore', 'done']],
    );
  });
});
