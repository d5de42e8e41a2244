/** Interrupts the nodes of a spot pool, in a zone without `selfReplace`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertRequests } from '../../request-loss.ts';
import { awsProxy, json, operations, until } from '../../system/cli.ts';
import { kubectl, machinesOf } from '../../system/machines.ts';
import type { OwnZone } from '../own-zone.ts';

const spotIds = async (zone) =>
  [...(await machinesOf(zone.name)).values()].filter(({ isSpot }) => isSpot).map(({ id }) => id);

async function webPods(zone) {
  const border = await zone.machine('border-0');
  return JSON.parse(await kubectl(border, 'get', 'pods', '-l', 'zonewright.dev/service=web', '-o', 'json'))
    .items;
}

async function interruptAndWait(zone, ids, seconds) {
  await awsProxy().interrupt(ids, seconds);
  const isReplaced = async () => {
    assert.deepEqual(
      (await spotIds(zone)).map((id) => ids.includes(id)),
      [false, false],
    );
    assert.deepEqual(
      (await operations()).filter(({ id }) => id.startsWith('spot-')),
      [],
    );
    const { machines } = await json('node', 'list', zone.name);
    return machines.every(({ instanceId }) => !ids.includes(instanceId));
  };
  await until('the interrupted nodes to be replaced', 120, isReplaced, 2_000);
}

export function testSpotInterruptions(zone: OwnZone): void {
  test('spot nodes are replaced within two minutes', async (t) => {
    const { length: instances } = await webPods(zone);
    t.after(async () => {
      await zone.serve(instances);
      await zone.update({ 'workers.1': undefined });
    });
    await zone.update({ 'workers.1': { instanceType: 't3.large', count: 2, spot: true } });
    await zone.serve(instances + 2);

    await t.test('after two notices at once, with no failed request', async (inner) => {
      const ids = await spotIds(zone);
      assert.equal(ids.length, 2);
      assert.ok(
        (await webPods(zone)).some(({ spec }) => ids.some((id) => spec.nodeName.startsWith(id))),
        'a spot node serves',
      );
      const load = zone.load();
      inner.after(() => load.stop());
      await interruptAndWait(zone, ids, 120);
      assertRequests(await load.stop(), { minSent: 100 });
    });

    await t.test('after one is reclaimed without notice', async () => {
      await interruptAndWait(zone, (await spotIds(zone)).slice(1), 0);
    });
  });
}
