import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { createFencingTokenReader, createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { readLockRecord, writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { readObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { storeDocumentHandler } from '../../activities/store/document-handler.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, SETTINGS, uniqueOwner } from './run-handler.ts';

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

  /** Grants a lease, as the zone's lock manager does. */
  const grantLease = async (zone: string, number: number) => {
    const current = await readLockRecord(cloud.clients.s3, bucket, zone, signal);
    const holding = { ...current.holding, ...fenceOf(zone, number) };
    return writeLockRecord(cloud.clients.s3, bucket, holding, current, signal);
  };
  const documents = () => {
    const handler = storeDocumentHandler(cloud.clients, { bucket });
    const readFence = createFencingTokenReader(cloud.clients.s3, bucket);
    return handlerRunner('store-document', handler, {
      ...SETTINGS,
      permits: createZoneLockCheckCache(readFence),
    });
  };
  const inputOf = (zone: string, number: number) => ({
    owner: uniqueOwner('document'),
    plan: { bucket, key: `zones/${zone}/document.json`, content: { zone } },
    lease: fenceOf(zone, number),
  });
  const isFenced = (error: Error & { type?: string; nonRetryable?: boolean }) => {
    assert.deepEqual([error.type, error.nonRetryable], ['Fenced', true], error.message);
    return true;
  };

  test('allows a mutation with the current fence and refuses a stale one', async () => {
    await grantLease('zone1', 3);
    const input = inputOf('zone1', 3);
    const ref = await documents().create(input);
    await grantLease('zone1', 4);
    await assert.rejects(documents().delete(input), (error: Error) => {
      assert.match(
        error.message,
        /^Cannot send DeleteObject: operation "operation-3" has lost its lock on zone "zone1" \(fencing token 3\); "operation-4" now holds the lock/,
      );
      return isFenced(error);
    });
    assert.equal((await documents().describe(input)).length, 1, 'the document still exists');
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

  test('leaves no old versions of the lock record in a versioned bucket', async () => {
    for (const number of [1, 2, 3]) await grantLease('zone6', number);
    const { holding } = await readLockRecord(cloud.clients.s3, bucket, 'zone6', signal);
    assert.equal(holding.number, 3);
    assert.equal((await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone6/', signal)).length, 1);
  });

  test('needs no valid lease to undo a resource that does not exist', async () => {
    await grantLease('zone2', 9);
    await documents().delete(inputOf('zone2', 3));
  });

  test('refuses mutations if the fence is missing or the worker cannot read fences', async () => {
    await assert.rejects(documents().create(inputOf('zone3', 1)), (error: Error) => {
      assert.match(error.message, /the zone's lock no longer exists in the zone store/);
      return isFenced(error);
    });
    const handler = storeDocumentHandler(cloud.clients, { bucket });
    const blind = handlerRunner('store-document', handler, {
      ...SETTINGS,
      permits: createZoneLockCheckCache(undefined),
    });
    await assert.rejects(blind.create(inputOf('zone3', 1)), /this Temporal worker cannot read fences/);
  });

  test('needs no lease for a resource outside any zone', async () => {
    const { lease: _none, owner, plan } = inputOf('zone4', 1);
    await documents().create({ owner, plan: { ...plan, key: 'shared/document.json' } });
  });

  test('lets one of several concurrent lock writers win, and makes the others retry', async () => {
    // Rewriting identical content keeps the ETag, so each round writes new numbers.
    for (const [round, numbers] of Object.entries({
      'the first lease': [1, 2, 3, 4],
      'a later one': [5, 6, 7, 8],
    })) {
      const current = await readLockRecord(cloud.clients.s3, bucket, 'zone5', signal);
      const write = (number: number) =>
        writeLockRecord(
          cloud.clients.s3,
          bucket,
          { ...current.holding, ...fenceOf('zone5', number) },
          current,
          signal,
        );
      const ended = await Promise.allSettled(numbers.map(write));
      const refused = ended.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []));
      assert.equal(refused.length, 3, round);
      for (const reason of refused) assert.match(reason, /^NotYet: .* was modified concurrently/);
      const winner = numbers[ended.findIndex(({ status }) => status === 'fulfilled')];
      assert.equal(
        (await createFencingTokenReader(cloud.clients.s3, bucket)('zone5', signal))?.number,
        winner,
      );
    }
  });
});
