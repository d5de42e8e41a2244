/** All machines boot again in the middle of each operation of a zone's life that `mishaps` and `zero-loss` leave out. */
import type { Client } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { drawPoints, onlyIfSampled, sample } from '../sampling.ts';
import { bornAt, machinesOf, reboot } from '../system/machines.ts';
import { good, root, until } from '../system/person.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { reached, send } from './mishaps.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

suite('all machines boot again', { timeout: 4_800_000 }, () => {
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

  /** It would be over in a second: the zone's worker stands still until it boots again. */
  const label = async () => {
    await send('STOP', await zone.machine('border-0'), 'zonewright-zone-worker');
    await on('node', 'label', 'worker-0', 'example.com/rack=a', '--yes');
  };

  /** Each with the latest event after which it happens, and how many machines run in the end. */
  const LIFE: readonly (readonly [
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
    // From a backup that knows none of its workers.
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
    const handle = await reached(client, type, event);
    const all = await until('machines to run', 300, async () => {
      const machines = [...(await machinesOf(zone.name)).values()];
      return machines.length >= 3 && machines;
    });
    // The operation may end some of them meanwhile.
    const births = () => Promise.all(all.map((one) => bornAt(one).catch(() => undefined)));
    const [born, since] = [await births(), new Date()];
    await Promise.allSettled(all.map((one) => reboot([one])));
    await until('all to have ended', 300, async () =>
      (await births()).every((at, n) => !at || at !== born[n]),
    );
    await handle.result();
    assert.ok(((await handle.describe()).closeTime ?? since) > since, 'it had ended before');
  }

  // The machine counts above assume that UpdateZone has run, and EtcdRestore needs the backup of ProveBackup.
  const required = ['CreateZone', 'ProveBackup', 'UpdateZone', 'DestroyZone'];
  const others = LIFE.map(([type]) => type).filter((type) => !required.includes(type));
  const chosen = [...required, ...sample('reboots', others, 1)];
  for (const [type, start, by, running] of LIFE)
    test(`in the middle of ${type}`, onlyIfSampled(chosen.includes(type)), async (t) => {
      const [event = by] = drawPoints(t.name, 1, 10, by);
      t.diagnostic(`after event ${event}`);
      await Promise.all([rebootAt(type, event), start()]);
      assert.equal((await machinesOf(zone.name)).size, running);
      if (running === 0) return;
      await zone.heals();
      assert.match((await good('zone', 'drift', zone.name)).stdout, /is as its manifest says/);
    });
});
