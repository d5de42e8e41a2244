/** A join, a backup and a removal each finish without a question despite an outage. For rolls, see `zero-loss`. */
import type { Client } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { drawPoints, onlyIfSampled, sample } from '../sampling.ts';
import { inside, machinesOf } from '../system/machines.ts';
import { good, until } from '../system/cli.ts';
import { bootWithoutMetadata, OUTAGES, waitForEvent, type Machines } from './mishaps.ts';
import { StoryZone } from './stories.ts';

suite('an operation survives an outage', { timeout: 4_800_000 }, () => {
  const zone = new StoryZone('outages');
  let client: Client;
  let machines: Machines;
  before(async () => {
    await zone.open();
    const first = (role: string) => zone.machine(`${role}-0`);
    machines = {
      border: await first('border'),
      director: await first('director'),
      worker: await first('worker'),
    };
    client = await connectTemporal(loadContext('sandbox'));
  });
  after(() => client.connection.close());

  /** `by` is the latest history event at which the outage starts. `running` is the final number of machines. */
  const OPERATIONS = [
    { type: 'NodeJoin', command: ['node', 'join', zone.name, '--yes'], by: 130, running: 4 },
    { type: 'EtcdBackupRestore', command: ['etcd', 'backup', zone.name], by: 30, running: 4 },
    { type: 'NodeRemove', command: ['node', 'remove', zone.name, 'worker-1', '--yes'], by: 80, running: 3 },
  ];

  // The three operations of an outage depend on each other: the last removes the worker that the first joined.
  const chosen = sample('mishaps', Object.keys(OUTAGES), 1);
  for (const [outage, inject] of Object.entries(OUTAGES))
    for (const { type, command, by, running } of OPERATIONS)
      test(`${type}: ${outage}`, onlyIfSampled(chosen.includes(outage)), async (t) => {
        const [event = by] = drawPoints(t.name, 1, 15, by);
        const disturb = async () => {
          const handle = await waitForEvent(client, type, event);
          const since = new Date();
          await inject(machines);
          await until('Temporal to answer', 120, () => handle.describe());
          await handle.result();
          const { closeTime = since } = await handle.describe();
          assert.ok(closeTime > since, 'the operation ended before the outage');
          t.diagnostic(`after event ${event}; done ${Math.round((+closeTime - +since) / 1_000)} s later`);
        };
        await Promise.all([disturb(), good(...command, '--on-failure', 'roll-back', '--detach')]);
        assert.equal((await machinesOf(zone.name)).size, running);
        await zone.waitUntilHealthy();
      });

  test('a machine joins even if cloud-init has given up on the metadata service', async () => {
    await bootWithoutMetadata(machines.worker);
    const isActive = () => inside(machines.worker, 'systemctl', 'is-active', 'zonewright-presence');
    assert.equal(await until('its agents to run', 300, isActive, 1_000), 'active\n');
    await zone.waitUntilHealthy();
  });

  test('the zone has no duplicate or missing resources afterwards', async () => {
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  });
});
