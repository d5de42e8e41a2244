import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { assertQuotaForUpdate } from '../../planning/updates/surge-quotas.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from './zone-fixtures.ts';

function plan(pools, podCidr = '10.64.0.0/16') {
  const kubernetes = { ...zoneSpec().kubernetes, podCidr };
  const workers = pools.map(({ count }, at) => ({
    instanceType: 't3.medium',
    count,
    labels: { pool: `p${at}` },
  }));
  const { manifest } = activeZone({ kubernetes, workers });
  const changed = manifest.spec.workers.map((pool, at) => ({
    ...pool,
    ...pools[at],
    instanceType: 'm6i.large',
  }));
  return planUpdate(
    manifest,
    { spec: { ...manifest.spec, workers: changed }, imageId: manifest.imageId },
    nodeUserData,
  );
}
const sizes = ({ waves }) => waves.map(({ from, to }) => to - from);

test('each pool starts with one node, and has its own surge', () => {
  assert.deepEqual(
    sizes(plan([{ count: 6, maxSurge: 3 }, { count: 3 }, { count: 3, maxSurge: 9 }])),
    [1, 3, 2, 1, 1, 1, 1, 2],
  );
});

test('a wave reuses the addresses that earlier waves have freed, and is refused if they are too few', () => {
  assert.deepEqual(sizes(plan([{ count: 14, maxSurge: 2 }], '10.64.0.0/20')), [1, 2, 2, 2, 2, 2, 2, 1]);
  assert.throws(() => plan([{ count: 14, maxSurge: 3 }], '10.64.0.0/20'), /maxSurge.*at most 2/s);
});

test('the quotas must have room for the largest wave', async () => {
  const check = (room) =>
    assertQuotaForUpdate(plan([{ count: 6, maxSurge: 3 }]), 'zone.yaml', async ({ length }) => {
      if (length > room)
        throw new InvalidInput('zone', [{ path: 'vCPUs', value: length, expected: 'fewer' }]);
      return [];
    });
  await check(3);
  await assert.rejects(check(2), /zone.yaml, whose "workers\[0\].maxSurge" adds 3 machines.*vCPUs/s);
});
