/** Temporal is lost or restored from a backup. Real servers run one after the other on the same zone store. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { Client, type WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { staleOperationDetector } from '../../activities/lock/temporal-namespace.ts';
import type { Explanation } from '../../domain/explain.ts';
import { operationFolder } from '../../domain/store/operation-text.ts';
import { LockHarness, openStore, type Store } from './lock-harness.ts';
import { deadlineMs, untilValue } from '../waiting.ts';

suite('a zone whose Temporal server is lost or restored', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-former-times-'));
  const database = (name: string) => join(folder, `${name}.db`);
  let store: Store;
  before(async () => {
    store = await openStore();
  });
  after(async () => {
    await store.cloud.stop();
    rmSync(folder, { recursive: true });
  });

  /** The result of an operation, or the cause of its failure, as text. */
  const endOf = async (handle: WorkflowHandle): Promise<string> => {
    const error = await handle.result().then(
      (result) => `done: ${String(result)}`,
      (reason: unknown) => reason,
    );
    return error instanceof Error ? String(error.cause) : String(error);
  };
  /** Runs `body` against a Temporal server on the named database, which is kept afterwards. */
  const withServer = async <T>(name: string, body: (stage: LockHarness) => Promise<T>): Promise<T> => {
    const stage = await LockHarness.open(store, database(name));
    try {
      return await body(stage);
    } finally {
      await stage.close();
    }
  };

  test('can be changed again after adoption, but not by operations of the old server', async () => {
    await withServer('former', async (stage) => stage.waitUntilHolding(await stage.begin('lost', 'former')));
    await withServer('new', async (stage) => {
      const refused = await stage.begin('lost', 'too-early');
      assert.match(
        await endOf(refused),
        /another Temporal namespace manages it; .*"zonewright zone adopt lost"/,
      );
      assert.deepEqual(await stage.holders('lost'), ['lost-former'], 'nothing has changed');
      const adoption = await stage.begin('lost', 'adoption', undefined, 'AdoptZone');
      stage.release(adoption);
      assert.equal(await adoption.result(), 3);
      assert.equal((await stage.holding('lost')).epoch, 2);
      const next = await stage.begin('lost', 'next');
      stage.release(next);
      assert.equal(await next.result(), 5);
      await stage.waitUntilUnlocked('lost');
    });
    // The old server comes back.
    await withServer('former', async (stage) => {
      const before_ = await stage.holding('lost');
      const former = stage.client.workflow.getHandle('lost-former');
      stage.release(former);
      assert.match(await endOf(former), /"lost-former\.\w+" has lost its lock on zone "lost"/);
      assert.match(await endOf(await stage.begin('lost', 'more')), /another Temporal namespace manages it/);
      assert.deepEqual(await stage.holding('lost'), before_);
    });
  });

  test('refuses operations that ended after the backup, whether they held the lock or were queued', async () => {
    await withServer('whole', async (stage) => {
      const first = await stage.begin('older', 'first');
      await stage.waitUntilHolding(first);
      await stage.waitUntilQueued('older', await stage.begin('older', 'second'));
    });
    copyFileSync(database('whole'), database('older'));
    await withServer('whole', async (stage) => {
      const both = ['older-first', 'older-second'].map((id) => stage.client.workflow.getHandle(id));
      for (const one of both) stage.release(one);
      assert.deepEqual(await Promise.all(both.map((one) => one.result())), [1, 3]);
      await stage.waitUntilUnlocked('older');
    });
    await withServer('older', async (stage) => {
      const both = ['older-first', 'older-second'].map((id) => stage.client.workflow.getHandle(id));
      for (const one of both) stage.release(one);
      const [first = '', second = ''] = await Promise.all(both.map(endOf));
      assert.match(first, /"older-first\.\w+" has lost its lock on zone "older"/);
      assert.match(second, /this operation has already ended/);
      const next = await stage.begin('older', 'next');
      stage.release(next);
      assert.equal(await next.result(), 5, 'the zone is free');
    });
  });

  const isAsked = async (handle: WorkflowHandle): Promise<boolean> =>
    (await handle.query<Explanation>('explain')).question?.id === 'revived';

  test('asks before an operation continues that was terminated in the queue after the backup', async () => {
    const handles = ({ client }: LockHarness) =>
      ['first', 'second', 'third'].map((name) => client.workflow.getHandle(`revived-${name}`)) as [
        WorkflowHandle,
        WorkflowHandle,
        WorkflowHandle,
      ];
    await withServer('terminating', async (stage) => {
      await stage.waitUntilHolding(await stage.begin('revived', 'first'));
      for (const name of ['second', 'third'])
        await stage.waitUntilQueued('revived', await stage.begin('revived', name));
    });
    copyFileSync(database('terminating'), database('reviving'));
    await withServer('terminating', async (stage) => {
      // The lock does not change hands, and the lock manager looks only at the front of its queue.
      await handles(stage)[2].terminate();
      await untilValue(
        () => stage.holding('revived'),
        ({ terminated }) => terminated !== undefined,
        60,
      );
    });
    await withServer('reviving', async (stage) => {
      const [first, second, third] = handles(stage);
      // A later termination must not erase the evidence of the restore.
      const other = await stage.begin('revived', 'other');
      await stage.waitUntilQueued('revived', other);
      await other.terminate();
      await untilValue(
        () => stage.holding('revived'),
        ({ terminated }) => terminated?.workflowId === other.workflowId,
        60,
      );
      for (const one of [first, second, third]) stage.release(one);
      assert.equal(await first.result(), 1);
      for (const one of [second, third]) await untilValue(() => isAsked(one), Boolean, 60);
      const next = await stage.begin('revived', 'next');
      stage.release(next);
      assert.match(
        await endOf(next),
        /^done/,
        'the questions hold no lock, and a new operation is not asked',
      );
      await second.signal('decide', { choice: 'continue', actor: 'alice' });
      await third.signal('decide', { choice: 'abort', actor: 'alice' });
      assert.match(await endOf(second), /^done/);
      assert.match(await endOf(third), /not continued after the restore/);
    });
  });

  test('asks no operation about a termination that Temporal still knows', async () => {
    await withServer('known', async (stage) => {
      const first = await stage.begin('known', 'first');
      await stage.waitUntilHolding(first);
      const second = await stage.begin('known', 'second');
      await stage.waitUntilQueued('known', second);
      await first.terminate();
      stage.release(first);
      stage.release(second);
      assert.equal(await second.result(), 3);
      assert.equal((await stage.holding('known')).terminated?.workflowId, 'known-first');
    });
  });

  test('gives only the lock holder time to close when an operation with a record still appears to be running', async () => {
    const { bucket, cloud } = store;
    for (const operation of ['holds.1', 'asks.1']) {
      const record = { Bucket: bucket, Key: `${operationFolder(operation)}1.json`, Body: '{}' };
      await cloud.clients.s3.send(new PutObjectCommand(record));
    }
    const lives = new Map(['holds.1', 'asks.1', 'works.1'].map((one) => [one, 'at work'] as const));
    const holders = [{ operation: 'holds.1', workflowId: 'holds', firstRunId: '1', type: 'ToyHolder' }];
    const former = staleOperationDetector(cloud.clients, new Client(), bucket);
    const found = await former.withEnded(
      lives,
      { holders, closingMs: 3_600_000 },
      AbortSignal.timeout(deadlineMs(60)),
    );
    assert.deepEqual([...found.values()], ['at work', 'lost', 'at work']);
  });

  test('lets an operation that was still running at the restore continue under its lease', async () => {
    await withServer('middle', async (stage) => stage.waitUntilHolding(await stage.begin('middle', 'one')));
    copyFileSync(database('middle'), database('copy'));
    await withServer('middle', async (stage) =>
      stage.waitUntilHolding(stage.client.workflow.getHandle('middle-one')),
    );
    await withServer('copy', async (stage) => {
      const one = stage.client.workflow.getHandle('middle-one');
      stage.release(one);
      assert.equal(await one.result(), 1);
    });
  });

  test('is no longer bound to a namespace once it is destroyed', async () => {
    await withServer('last', async (stage) => {
      const last = await stage.begin('gone', 'last', undefined, 'ToyLast');
      await stage.waitUntilHolding(last);
      assert.notEqual((await stage.holding('gone')).namespace, undefined);
      stage.release(last);
      await last.result();
      await stage.waitUntilUnlocked('gone');
      assert.equal((await stage.holding('gone')).namespace, undefined);
    });
  });

  test('refuses operations that were queued before its adoption', async () => {
    await withServer('line', async (stage) => {
      const first = await stage.begin('line', 'first');
      await stage.waitUntilHolding(first);
      const second = await stage.begin('line', 'second');
      await stage.waitUntilQueued('line', second);
      const adoption = await stage.begin('line', 'adoption', undefined, 'AdoptZone');
      await stage.waitUntilQueued('line', adoption);
      for (const one of [first, second, adoption]) stage.release(one);
      assert.deepEqual(await Promise.all([first.result(), adoption.result()]), [1, 3]);
      assert.match(await endOf(second), /it was adopted at .*, after this operation had been started/);
    });
  });
});
