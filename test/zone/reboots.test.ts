/** Reboots all machines during each operation that `mishaps` and `zero-loss` do not cover. */
import type { Client } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { drawPoints, onlyIfSampled, sample } from '../sampling.ts';
import { bootTime, machinesOf, reboot } from '../system/machines.ts';
import { good, root, until } from '../system/cli.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { waitForEvent, signalUnits } from './mishaps.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

suite('a zone survives a reboot of all machines', { timeout: 4_800_000 }, () => {
  const zone = new OwnZone(15);
  let client: Client;
  before(async () => {
    await sharedSandbox();
    await good('image', 'bake', `${root}/examples/images/zone`, '--kubernetes', SANDBOX_KUBERNETES);
    client = await connectTemporal(loadContext('sandbox'));
  });
  after(() => client.connection.close());

  const on = (noun: string, verb: string, ...more: string[]) =>
    good(noun, verb, zone.name, ...more, '--on-failure', 'roll-back');

  /** Labelling would finish within a second, so the zone's Temporal worker is frozen until the reboot. */
  const label = async () => {
    await signalUnits('STOP', await zone.machine('border-0'), 'zonewright-zone-worker');
    await on('node', 'label', 'worker-0', 'example.com/rack=a', '--yes');
  };

  /** `by` is the latest history event at which the reboot starts. `running` is the final number of machines. */
  const OPERATIONS: readonly (readonly [
    type: string,
    start: () => Promise<unknown>,
    by: number,
    running: number,
  ])[] = [
    ['CreateZone', () => zone.create({}), 500, 3],
    ['LabelNode', label, 15, 3],
    ['ProveBackup', () => on('etcd', 'backup').then(() => on('etcd', 'prove')), 15, 3],
    ['UpdateZone', () => zone.update({ 'workers.0.count': 2 }), 130, 4],
    ['NodeReplace', () => on('node', 'replace', 'worker-0', '--yes'), 200, 4],
    // The backup predates all of the zone's current workers.
    ['EtcdRestore', () => on('etcd', 'restore', 'latest', '--yes'), 250, 4],
    [
      'PromoteZone',
      () => on('zone', 'promote', '--yes').then(() => on('zone', 'promote', '--withdraw', '--yes')),
      20,
      4,
    ],
    ['DestroyZone', () => zone.destroy(), 25, 0],
  ];

  async function rebootAt(type: string, event: number): Promise<void> {
    const handle = await waitForEvent(client, type, event);
    const all = await until('machines to run', 300, async () => {
      const machines = [...(await machinesOf(zone.name)).values()];
      return machines.length >= 3 && machines;
    });
    // The operation may terminate some of them in the meantime.
    const readBootTimes = () => Promise.all(all.map((one) => bootTime(one).catch(() => undefined)));
    const bootTimes = await readBootTimes();
    const since = new Date();
    await Promise.allSettled(all.map((one) => reboot([one])));
    await until('all machines to shut down', 300, async () =>
      (await readBootTimes()).every((at, n) => !at || at !== bootTimes[n]),
    );
    await handle.result();
    assert.ok(
      ((await handle.describe()).closeTime ?? since) > since,
      'the operation ended before the reboot',
    );
  }

  // The machine counts above assume that UpdateZone has run, and EtcdRestore needs the backup of ProveBackup.
  const required = ['CreateZone', 'ProveBackup', 'UpdateZone', 'DestroyZone'];
  const others = OPERATIONS.map(([type]) => type).filter((type) => !required.includes(type));
  const chosen = [...required, ...sample('reboots', others, 1)];
  for (const [type, start, by, running] of OPERATIONS)
    test(`during ${type}`, onlyIfSampled(chosen.includes(type)), async (t) => {
      const [event = by] = drawPoints(t.name, 1, 10, by);
      t.diagnostic(`after event ${event}`);
      await Promise.all([rebootAt(type, event), start()]);
      assert.equal((await machinesOf(zone.name)).size, running);
      if (running === 0) return;
      await zone.waitUntilHealthy();
      assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    });
});
