/** The quota, defragmentation and alarms of the shared zone's two etcd clusters. */
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import { GIBIBYTE, type EtcdUsage } from '../../domain/etcd/upkeep.ts';
import type { MaintainEtcdResult } from '../../domain/operations/etcd.ts';
import { good, json, until } from '../system/cli.ts';
import { inside, type Machine } from '../system/machines.ts';
import { healthProblems } from './own-zone.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

suite('etcd upkeep in a zone', () => {
  let directors: Machine[];
  const waitUntilHealthy = () =>
    until('the zone to be healthy', 300, async () => (await healthProblems(ZONE)).length === 0, 2_000);
  before(async () => {
    directors = [...(await sharedZone())].flatMap(([name, machine]) =>
      name.startsWith('director-') ? [machine] : [],
    );
    await waitUntilHealthy();
  });

  test('both clusters run with an explicit quota, which zone health reports', async () => {
    const director = directors[0] ?? assert.fail('no director');
    for (const unit of ['etcd', 'etcd-discovery']) {
      const pid = (await inside(director, 'systemctl', 'show', '--value', '-p', 'MainPID', unit)).trim();
      assert.match(
        await inside(director, 'cat', `/proc/${pid}/environ`),
        /ETCD_QUOTA_BACKEND_BYTES=2147483648/,
      );
    }
    const { etcd } = await json<{ etcd: EtcdUsage[] }>('zone', 'health', ZONE);
    assert.deepEqual(
      etcd.map(({ cluster, alarms, members }) => [cluster, alarms, members[0]?.database?.quotaBytes]),
      ['kubernetes', 'discovery'].map((cluster) => [cluster, [], 2 * GIBIBYTE]),
    );
  });

  test('a small etcd is defragmented only with --force, and the zone stays healthy', async () => {
    assert.match((await good('etcd', 'defrag', ZONE, '--plan')).stdout, /--force defragments them anyway/);
    const { result } = await json<{ result: MaintainEtcdResult }>('etcd', 'defrag', ZONE, '--force', '--yes');
    assert.equal(result.defragmented.length, 2 * directors.length);
    assert.match((await good('etcd', 'disarm', ZONE, '--yes')).stdout, /has no alarms/);
    await waitUntilHealthy();
  });
});
