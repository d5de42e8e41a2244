/** A real Temporal server starts on a copy of its database, which lacks terminations that no worker has seen. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { RestoreDetector } from '../../workers/database-restores.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { deadlineMs, untilValue } from '../waiting.ts';
import { LockHarness, openStore } from './lock-harness.ts';
import { realServer } from './toy-runtime.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-restored-'));
const database = (name) => join(folder, `${name}.db`);
let store;
before(async () => {
  store = await openStore();
});
after(async () => {
  await store.cloud.stop();
  rmSync(folder, { recursive: true });
});

async function withWorkers(name, body) {
  const stage = await LockHarness.open(store, database(name), true);
  try {
    return await body(stage, (id) => stage.client.workflow.getHandle(id));
  } finally {
    await stage.close();
  }
}

const endOf = (handle) =>
  handle.client
    .withDeadline(Date.now() + deadlineMs(60), () => handle.result())
    .then(String, (error) => String(error.cause));
const questionOf = async (handle) => (await handle.query('explain')).question;
const untilAsked = (handle) => untilValue(() => questionOf(handle), Boolean, 60);
const decide = (handle, choice) => handle.signal('decide', { choice, actor: 'alice' });
const markers = () =>
  listObjectVersions(
    store.cloud.clients.s3,
    store.bucket,
    'operations/.temporal/',
    AbortSignal.timeout(60_000),
  );
const untilListed = ({ client }, count) =>
  untilValue(
    () => client.workflow.count("ZonewrightOperation IS NOT NULL AND ExecutionStatus = 'Running'"),
    (found) => found.count === count,
    60,
  );

test('after a restore, operations ask whether they held the lock, waited for it or need none', async () => {
  const terminated = ['held-holder', 'held-queued', 'free-lockless', 'window-waiter'];
  await withWorkers('live', async (stage) => {
    await stage.checkForRestore();
    assert.deepEqual(await markers(), [], 'an idle control plane writes nothing');
    await stage.begin('held', 'holder', undefined, 'ToySteps');
    await untilValue(
      () => stage.holders('held'),
      (all) => all.length > 0,
      60,
    );
    await stage.waitUntilQueued('held', await stage.begin('held', 'queued'));
    await stage.begin('free', 'lockless', 'lockless', 'ToySteps');
    const waiter = await stage.begin('window', 'waiter', undefined, 'ToyYielder');
    await untilValue(
      () => waiter.query('explain'),
      (seen) => JSON.stringify(seen).includes('its window'),
      60,
    );
    await stage.waitUntilHolding(await stage.begin('ended', 'finished'));
    await stage.client.workflow.start('ToySteps', {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: 'scheduled',
      args: [{ actor: 'schedule:toy', environment: 'test', zone: 'scheduled' }],
    });
    await untilListed(stage, 6);
    await stage.checkForRestore();
  });
  copyFileSync(database('live'), database('backup'));
  await withWorkers('live', async (stage, handleOf) => {
    stage.release(handleOf('ended-finished'));
    assert.equal(await endOf(handleOf('ended-finished')), '1');
  });
  const server = await realServer([], undefined, database('live'));
  for (const id of terminated) await server.client.workflow.getHandle(id).terminate();
  await server.teardown();

  await withWorkers('backup', async (stage, handleOf) => {
    for (const zone of ['held', 'window']) assert.equal((await stage.holding(zone)).terminated, undefined);
    const [holder, queued, lockless, waiter] = terminated.map(handleOf);
    for (const one of [holder, lockless, waiter, handleOf('scheduled')]) await one.signal('open');
    for (const one of [queued, waiter, handleOf('ended-finished')]) stage.release(one);

    for (const one of [holder, lockless]) {
      const { id, choices, default: fallback } = await untilAsked(one);
      assert.deepEqual([id, choices, fallback], ['revived-midway', ['continue', 'keep'], 'keep']);
    }
    await decide(lockless, 'continue');
    assert.equal(await endOf(lockless), 'stepped,stepped', 'one answer serves both steps');
    await decide(holder, 'keep');
    assert.match(await endOf(holder), /not continued after the restore.*kept/);

    for (const one of [queued, waiter]) assert.equal((await untilAsked(one)).id, 'revived');
    await decide(queued, 'abort');
    assert.match(await endOf(queued), /not continued after the restore/);
    await decide(waiter, 'continue');
    assert.match(await endOf(waiter), /^\d+$/);

    assert.equal(await endOf(handleOf('scheduled')), 'stepped,stepped');
    assert.match(await endOf(handleOf('ended-finished')), /has already ended/);
    assert.equal((await markers()).length, 1, 'old versions are deleted');
  });
});

test('a restart is no restore, even with several workers', async () => {
  await withWorkers('restarted', async (stage) => {
    await stage.begin('restarted', 'one', undefined, 'ToySteps');
    await untilListed(stage, 1);
    await stage.checkForRestore();
    for (let round = 0; round < 5; round++)
      await Promise.all([stage.checkForRestore(), stage.checkForRestore()]);
  });
  await withWorkers('restarted', async (_stage, handleOf) => {
    await handleOf('restarted-one').signal('open');
    assert.equal(await endOf(handleOf('restarted-one')), 'stepped,stepped');
  });
});

test('a worker that stops leaves a marker for a backup from before the first one, and a new operation is not asked', async () => {
  await withWorkers('short', async (stage) => {
    await stage.begin('short', 'old', undefined, 'ToySteps');
    await untilListed(stage, 1);
  });
  copyFileSync(database('short'), database('unmarked'));
  const server = await realServer([], undefined, database('short'));
  await server.client.workflow.getHandle('short-old').terminate();
  await untilListed(server, 0);
  await new RestoreDetector(store.cloud.clients.s3, server.client, store.bucket).run(AbortSignal.abort());
  await server.teardown();

  const stage = await LockHarness.open(store, database('unmarked'));
  try {
    const old = stage.client.workflow.getHandle('short-old');
    const fresh = await stage.begin('new', 'one', undefined, 'ToySteps');
    await untilListed(stage, 2);
    await stage.checkForRestore();
    for (const one of [old, fresh]) await one.signal('open');
    assert.equal((await untilAsked(old)).id, 'revived-midway');
    assert.equal(await endOf(fresh), 'stepped,stepped');
  } finally {
    await stage.close();
  }
});
