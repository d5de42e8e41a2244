import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, suite, test } from 'node:test';
import { FENCE_CHECK_TTL_MS, createZoneLockCheck } from '../../activities/cloud/fences.ts';
import type { Fence, Lease } from '../../domain/lock/fence.ts';
import type { CurrentLease } from '../../domain/lock/leases.ts';

const lease: Fence = { zone: 'zone03', epoch: 1, number: 3, operation: 'roll.1' };
const REQUEST = 'TerminateInstances';
const FIVE_MINUTES = 5 * 60_000;

suite('the lease check before a mutation', () => {
  /** The current lease in the store, the number of reads, and how long each read takes. */
  let store: { now: CurrentLease | undefined; reads: number; takesMs: number[] };
  beforeEach(() => {
    store = { now: lease, reads: 0, takesMs: [] };
    mock.timers.enable({ apis: ['Date'] });
  });
  afterEach(() => mock.timers.reset());

  const leaseCheckFor = (carried: Lease) =>
    createZoneLockCheck(async () => {
      const { now } = store;
      store.reads += 1;
      mock.timers.tick(store.takesMs.shift() ?? 0);
      return now;
    }, carried);
  const isFenced = {
    name: 'Fenced',
    message: /^Cannot send TerminateInstances: operation "roll\.1" has lost its lock/,
  };

  test('caches a fence read until its TTL expires', async () => {
    const mustHold = leaseCheckFor(lease);
    await mustHold(REQUEST);
    mock.timers.tick(FENCE_CHECK_TTL_MS);
    await mustHold(REQUEST);
    assert.equal(store.reads, 1);
    mock.timers.tick(1);
    await mustHold(REQUEST);
    assert.equal(store.reads, 2);
  });

  test('reads the fence again after the process was paused, and detects the lost lease', async () => {
    const mustHold = leaseCheckFor(lease);
    await mustHold(REQUEST);
    store.now = { ...lease, number: 4, operation: 'join.1' };
    mock.timers.tick(FIVE_MINUTES);
    await assert.rejects(mustHold(REQUEST), isFenced);
    await assert.rejects(mustHold(REQUEST), isFenced);
  });

  test('repeats a read during which the process was paused', async () => {
    const mustHold = leaseCheckFor(lease);
    store.takesMs = [FIVE_MINUTES];
    await mustHold(REQUEST);
    assert.equal(store.reads, 2);
  });

  test('requires the epoch, number and operation to match the lease', async () => {
    await leaseCheckFor(lease)(REQUEST);
    for (const other of [
      { epoch: 2 },
      { number: 2 },
      { number: 4 },
      { operation: 'join.1' },
      { operation: '' },
    ]) {
      store.now = { ...lease, ...other };
      await assert.rejects(leaseCheckFor(lease)(REQUEST), isFenced, JSON.stringify(other));
    }
    store.now = undefined;
    await assert.rejects(leaseCheckFor(lease)(REQUEST), isFenced);
  });

  test("requires a lease on the same zone to write a zone's objects, except backups", async () => {
    const manifest = 'zones/zone04/manifest.json';
    for (const [carried, key] of [
      [lease, manifest],
      [{ none: 'bake.1' }, manifest],
      [{ none: 'bake.1' }, 'zones/zone03/pki/etcd/key.sealed'],
    ] as const)
      await assert.rejects(leaseCheckFor(carried)('PutObject', key), {
        name: 'Fenced',
        message: /has no lock on/,
      });
    await leaseCheckFor(lease)('PutObject', manifest.replace('04', '03'));
    await leaseCheckFor({ none: 'backup.1' })('PutObject', 'zones/zone03/backups/1/snapshot.db');
  });

  test('allows a shared lock to write only service records, and only while it is held', async () => {
    const turn = { number: 2, operation: 'roll-api.1' };
    const holder = { ...turn, workflowId: 'roll-api', firstRunId: 'run', type: 'RollingServiceUpdate', turn };
    const carried = { ...lease, turn };
    store.now = { ...lease, holders: [holder] };
    await leaseCheckFor(carried)('PutObject', 'zones/zone03/services.json');
    await leaseCheckFor(carried)('PutObject', 'zones/zone03/revisions/api.json');
    await assert.rejects(leaseCheckFor(carried)('PutObject', 'zones/zone03/manifest.json'), {
      message: /"roll-api\.1" has no lock on/,
    });
    for (const other of [
      { ...holder, over: 'now' },
      { ...holder, turn: { ...turn, number: 3 } },
    ]) {
      store.now = { ...lease, holders: [other] };
      await assert.rejects(leaseCheckFor(carried)(REQUEST), {
        message: /"roll-api\.1" has lost its lock on zone "zone03" \(fencing token 3, shared lock 2\)/,
      });
    }
  });

  test('reads no fence for an operation that needs no lock', async () => {
    await leaseCheckFor({ none: 'bake.1' })(REQUEST);
    assert.equal(store.reads, 0);
  });
});
