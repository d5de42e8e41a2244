import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { fenceReader, cachedLeaseChecks } from '../../activities/cloud/fences.ts';
import { readLockRecord, writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { readObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { storeDocumentHandler } from '../../activities/store/document-handler.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { effectRunner, SETTINGS, someOwner } from './run-effect.ts';

const signal = new AbortController().signal;
const fenceOf = (zone: string, number: number): Fence => ({
  zone,
  epoch: 1,
  number,
  operation: `operation-${number}`,
});

suite('fences', () => {
  let cloud: Cloud;
  let bucket: string;
  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('fences');
  });
  after(() => cloud.stop());

  /** As the keeper of the zone gives a lease. */
  const give = async (zone: string, number: number) => {
    const seen = await readLockRecord(cloud.clients.s3, bucket, zone, signal);
    const holding = { ...seen.holding, ...fenceOf(zone, number) };
    return writeLockRecord(cloud.clients.s3, bucket, holding, seen, signal);
  };
  const documents = () => {
    const effect = storeDocumentHandler(cloud.clients, { bucket });
    const readFence = fenceReader(cloud.clients.s3, bucket);
    return effectRunner('store-document', effect, { ...SETTINGS, permits: cachedLeaseChecks(readFence) });
  };
  const inputOf = (zone: string, number: number) => ({
    owner: someOwner('document'),
    plan: { bucket, key: `zones/${zone}/document.json`, content: { zone } },
    lease: fenceOf(zone, number),
  });
  const isFenced = (error: Error & { type?: string; nonRetryable?: boolean }) => {
    assert.deepEqual([error.type, error.nonRetryable], ['Fenced', true], error.message);
    return true;
  };

  test('an effect goes on under its own fence, and is refused under any other', async () => {
    await give('zone1', 3);
    const input = inputOf('zone1', 3);
    const ref = await documents().create(input);
    await give('zone1', 4);
    await assert.rejects(documents().delete(input), (error: Error) => {
      assert.match(
        error.message,
        /^Cannot send DeleteObject: "operation-3" has lost its lease on zone "zone1" \(fence 3\); "operation-4" holds it/,
      );
      return isFenced(error);
    });
    assert.equal((await documents().describe(input)).length, 1, 'it is still there');
    await assert.rejects(
      documents().create({ ...inputOf('zone1', 3), plan: { ...input.plan, key: 'zones/zone1/b.json' } }),
      isFenced,
    );
    assert.equal(
      await readObject(cloud.clients.s3, { bucket, key: 'zones/zone1/b.json' }, signal),
      undefined,
    );
    await documents().delete({ ...input, lease: fenceOf('zone1', 4) });
    assert.deepEqual(await documents().describe({ ...input, known: ref }), []);
  });

  test('a lease that has ended leaves no version behind, in a bucket that keeps them', async () => {
    for (const number of [1, 2, 3]) await give('zone6', number);
    const { holding } = await readLockRecord(cloud.clients.s3, bucket, 'zone6', signal);
    assert.equal(holding.number, 3);
    assert.equal((await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone6/', signal)).length, 1);
  });

  test('an undo of what is not there needs no leave', async () => {
    await give('zone2', 9);
    await documents().delete(inputOf('zone2', 3));
  });

  test('without its fence a zone is closed, and so is a worker that cannot read it', async () => {
    await assert.rejects(documents().create(inputOf('zone3', 1)), (error: Error) => {
      assert.match(error.message, /its fence is gone/);
      return isFenced(error);
    });
    const effect = storeDocumentHandler(cloud.clients, { bucket });
    const blind = effectRunner('store-document', effect, {
      ...SETTINGS,
      permits: cachedLeaseChecks(undefined),
    });
    await assert.rejects(blind.create(inputOf('zone3', 1)), /this worker cannot read fences/);
  });

  test('an effect that works on no zone carries none', async () => {
    const { lease: _none, owner, plan } = inputOf('zone4', 1);
    await documents().create({ owner, plan: { ...plan, key: 'shared/document.json' } });
  });

  test('of those who write who holds a zone one is heard, the others are told to look again', async () => {
    // What is written a second time as it is has the tag that it had, so each round writes something new.
    for (const [round, numbers] of Object.entries({
      'the first lease': [1, 2, 3, 4],
      'a later one': [5, 6, 7, 8],
    })) {
      const seen = await readLockRecord(cloud.clients.s3, bucket, 'zone5', signal);
      const write = (number: number) =>
        writeLockRecord(
          cloud.clients.s3,
          bucket,
          { ...seen.holding, ...fenceOf('zone5', number) },
          seen,
          signal,
        );
      const ended = await Promise.allSettled(numbers.map(write));
      const refused = ended.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []));
      assert.equal(refused.length, 3, round);
      for (const reason of refused)
        assert.match(reason, /^NotYet: .* was written by somebody else in between/);
      const winner = numbers[ended.findIndex(({ status }) => status === 'fulfilled')];
      assert.equal((await fenceReader(cloud.clients.s3, bucket)('zone5', signal))?.number, winner);
    }
  });
});
