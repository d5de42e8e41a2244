import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, suite, test } from 'node:test';
import { FENCE_CHECK_TTL_MS, createLeaseCheck } from '../../activities/cloud/fences.ts';
import type { Fence, Lease } from '../../domain/lock/fence.ts';
import type { CurrentLease } from '../../domain/lock/leases.ts';

const lease: Fence = { zone: 'zone03', epoch: 1, number: 3, operation: 'roll.1' };
const REQUEST = 'TerminateInstances';
const FIVE_MINUTES = 5 * 60_000;

suite('the leave to change something', () => {
  /** What the store says, how often it was asked, and how long each answer takes. */
  let store: { now: CurrentLease | undefined; looks: number; takesMs: number[] };
  beforeEach(() => {
    store = { now: lease, looks: 0, takesMs: [] };
    mock.timers.enable({ apis: ['Date'] });
  });
  afterEach(() => mock.timers.reset());

  const leaveOf = (carried: Lease) =>
    createLeaseCheck(async () => {
      const { now } = store;
      store.looks += 1;
      mock.timers.tick(store.takesMs.shift() ?? 0);
      return now;
    }, carried);
  const isFenced = {
    name: 'Fenced',
    message: /^Cannot send TerminateInstances: "roll\.1" has lost its lease/,
  };

  test('one look counts for a while, and no longer', async () => {
    const mustHold = leaveOf(lease);
    await mustHold(REQUEST);
    mock.timers.tick(FENCE_CHECK_TTL_MS);
    await mustHold(REQUEST);
    assert.equal(store.looks, 1);
    mock.timers.tick(1);
    await mustHold(REQUEST);
    assert.equal(store.looks, 2);
  });

  test('a process that stood still looks again, and finds that it has lost its lease', async () => {
    const mustHold = leaveOf(lease);
    await mustHold(REQUEST);
    store.now = { ...lease, number: 4, operation: 'join.1' };
    mock.timers.tick(FIVE_MINUTES);
    await assert.rejects(mustHold(REQUEST), isFenced);
    await assert.rejects(mustHold(REQUEST), isFenced);
  });

  test('a look during which it stood still says nothing about now', async () => {
    const mustHold = leaveOf(lease);
    store.takesMs = [FIVE_MINUTES];
    await mustHold(REQUEST);
    assert.equal(store.looks, 2);
  });

  test('epoch, number and operation are those of the lease, or it is lost', async () => {
    await leaveOf(lease)(REQUEST);
    for (const other of [
      { epoch: 2 },
      { number: 2 },
      { number: 4 },
      { operation: 'join.1' },
      { operation: '' },
    ]) {
      store.now = { ...lease, ...other };
      await assert.rejects(leaveOf(lease)(REQUEST), isFenced, JSON.stringify(other));
    }
    store.now = undefined;
    await assert.rejects(leaveOf(lease)(REQUEST), isFenced);
  });

  test('what belongs to a zone is changed under a lease on that very zone, but for its backups', async () => {
    const manifest = 'zones/zone04/manifest.json';
    for (const [carried, key] of [
      [lease, manifest],
      [{ none: 'bake.1' }, manifest],
      [{ none: 'bake.1' }, 'zones/zone03/pki/etcd/key.sealed'],
    ] as const)
      await assert.rejects(leaveOf(carried)('PutObject', key), {
        name: 'Fenced',
        message: /has no lease on/,
      });
    await leaveOf(lease)('PutObject', manifest.replace('04', '03'));
    await leaveOf({ none: 'backup.1' })('PutObject', 'zones/zone03/backups/1/snapshot.db');
  });

  test('under a turn only services are written, and only while it is its holder’s', async () => {
    const turn = { number: 2, operation: 'roll-api.1' };
    const holder = { ...turn, workflowId: 'roll-api', firstRunId: 'run', type: 'RollingServiceUpdate', turn };
    const carried = { ...lease, turn };
    store.now = { ...lease, holders: [holder] };
    await leaveOf(carried)('PutObject', 'zones/zone03/services.json');
    await leaveOf(carried)('PutObject', 'zones/zone03/revisions/api.json');
    await assert.rejects(leaveOf(carried)('PutObject', 'zones/zone03/manifest.json'), {
      message: /"roll-api\.1" has no lease on/,
    });
    for (const other of [
      { ...holder, over: 'now' },
      { ...holder, turn: { ...turn, number: 3 } },
    ]) {
      store.now = { ...lease, holders: [other] };
      await assert.rejects(leaveOf(carried)(REQUEST), {
        message: /"roll-api\.1" has lost its lease on zone "zone03" \(fence 3, turn 2\)/,
      });
    }
  });

  test('who conflicts with nobody looks at no fence', async () => {
    await leaveOf({ none: 'bake.1' })(REQUEST);
    assert.equal(store.looks, 0);
  });
});
