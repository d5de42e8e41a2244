import { WorkflowContinuedAsNewError, type WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Explanation } from '../../domain/explain.ts';
import { lockManagerWorkflowId, type LockRequest } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  type LockReleaseRequest,
  type QueuePosition,
} from '../../domain/lock/messages.ts';
import { firstRunIdOf, operationIdOf } from '../../domain/operations/operation-id.ts';
import { LockHarness, QUIET_MS } from './lock-harness.ts';
import { waitForQuestion } from './toy-runtime.ts';
import { untilValue, deadlineMs } from '../waiting.ts';

suite('the zone lock manager', () => {
  let stage: LockHarness;
  before(async () => {
    stage = await LockHarness.open();
  });
  after(() => stage.close());

  const failureOf = async (handle: WorkflowHandle): Promise<string> => {
    const error = await handle.result().catch((reason: unknown) => reason);
    return String((error as Error).cause);
  };

  async function beginBlocked(zone) {
    const blocked = await stage.begin(zone, 'blocked', 'web', 'ToyBlocked');
    await waitForQuestion({ handle: blocked });
    return blocked;
  }

  async function runUrgently(zone, type) {
    const urgent = await stage.begin(zone, 'urgent', undefined, type);
    stage.release(urgent);
    await urgent.result();
  }

  test(
    'aborts an operation that waits for an answer, for urgent work only',
    { timeout: deadlineMs(60) },
    async () => {
      const blocked = await beginBlocked('continue');
      const routine = await stage.begin('continue', 'routine');
      await stage.waitUntilQueued('continue', routine);
      await runUrgently('continue', 'RestoreObjects');
      assert.match(await failureOf(blocked), /Aborted.*continue-urgent: urgent work needs the zone lock/);
      stage.release(routine);
      await routine.result();
    },
  );

  test(
    'does not undo for urgent work what an operation keeps by default',
    { timeout: deadlineMs(60) },
    async () => {
      const blocked = await beginBlocked('keep');
      await runUrgently('keep', 'RestoreObjects');
      assert.equal(await blocked.result(), 'keep');
    },
  );

  test(
    'fences off an operation that cannot make way for a restore',
    { timeout: deadlineMs(60) },
    async () => {
      const stuck = await stage.begin('stuck', 'holder', undefined, 'ToyStuck');
      await stage.waitUntilHolding(stuck);
      await runUrgently('stuck', 'EtcdRestore');
      stage.release(stuck);
      assert.match(await failureOf(stuck), /has lost its lock on zone "stuck"/);
      assert.match((await stage.records()).join(), /stuck-holder/);
    },
  );

  async function beginYielding(zone) {
    const handle = await stage.begin(zone, 'update', undefined, 'ToyYielder');
    await untilValue(
      async () => (await handle.query('explain')).headline === 'waits for its window',
      Boolean,
      120,
      50,
    );
    return handle;
  }

  test(
    'lets a restore run while an operation waits for its window, and then grants a new lease',
    { timeout: deadlineMs(60) },
    async () => {
      const waiting = await beginYielding('window');
      const restore = await stage.begin('window', 'restore', undefined, 'EtcdRestore');
      await stage.waitUntilHolding(restore);
      await waiting.signal('open');
      await stage.waitUntilQueued('window', waiting);
      for (const handle of [restore, waiting]) stage.release(handle);
      assert.deepEqual(await Promise.all([restore.result(), waiting.result()]), [3, 5]);
    },
  );

  test(
    'leaves the lock with its holder if an operation is aborted before its window',
    { timeout: deadlineMs(60) },
    async () => {
      const waiting = await beginYielding('shut');
      const other = await stage.begin('shut', 'other');
      await stage.waitUntilHolding(other);
      await waiting.executeUpdate('abort', { args: [{ actor: 'bob', reason: '' }] });
      assert.match(await failureOf(waiting), /Aborted/);
      stage.release(other);
      assert.equal(await other.result(), 3);
    },
  );

  test('continues as new on its own and keeps its queue', async () => {
    const keeper = await stage.startKeeper('long', 20);
    const first = await stage.begin('long', 'first');
    await stage.waitUntilHolding(first);
    const second = await stage.begin('long', 'second');
    // No further signal is sent until then.
    await assert.rejects(keeper.result(), WorkflowContinuedAsNewError);
    for (const handle of [first, second]) stage.release(handle);
    assert.deepEqual(await Promise.all([first.result(), second.result()]), [1, 3]);
  });

  test('refuses the mutations of an operation that is reset after its end, even if the zone is unlocked', async () => {
    const handle = await stage.begin('reset', 'again');
    stage.release(handle);
    assert.equal(await handle.result(), 1);
    await stage.waitUntilUnlocked('reset');
    await reset(handle);
    assert.match(
      await failureOf(stage.client.workflow.getHandle(handle.workflowId)),
      /"reset-again\.\w+" again: this operation has already ended/,
    );
  });

  test('grants the lock to other operations while a plan awaits approval', async () => {
    const asking = await stage.begin('thought', 'asks', undefined, 'ToyAsker');
    const question = () =>
      asking.query<Explanation>('explain').then((explanation) => explanation.question?.id);
    await untilValue(async () => (await question()) !== undefined, Boolean, 120, 50);
    const other = await stage.begin('thought', 'other');
    stage.release(other);
    assert.equal(await other.result(), 1);
    const decision = { actor: 'bob', reason: '', question: await question(), choice: 'approve' };
    await asking.executeUpdate('decide', { args: [decision] });
    stage.release(asking);
    assert.equal(await asking.result(), 3);
  });

  test('waits for the in-flight requests of a terminated holder before granting the lock again', async () => {
    const lost = await stage.begin('lost', 'first');
    await stage.waitUntilHolding(lost);
    const next = await stage.begin('lost', 'next');
    stage.release(next);
    await lost.terminate('as a person may do it in the UI');
    assert.equal(await next.result(), 3);
    const timers = await timersOf(stage.client.workflow.getHandle(lockManagerWorkflowId('lost')));
    assert.ok(
      timers.some((ms) => ms > QUIET_MS / 2 && ms <= QUIET_MS),
      `timers of ${timers.join(', ')} ms`,
    );
  });

  test('runs operations on different services concurrently, and a zone-wide operation after all of them', async () => {
    const web = await stage.begin('shared', 'web', 'web');
    const api = await stage.begin('shared', 'api', 'api');
    await Promise.all([stage.waitUntilHolding(web), stage.waitUntilHolding(api)]);
    const again = await stage.begin('shared', 'web-again', 'web');
    stage.release(web);
    assert.equal(await web.result(), 1);
    await stage.waitUntilHolding(again);
    const zone = await stage.begin('shared', 'zone');
    await stage.waitUntilQueued('shared', zone);
    const later = await stage.begin('shared', 'later', 'later');
    for (const one of [again, zone, later]) stage.release(one);
    assert.equal(await again.result(), 1);
    stage.release(api);
    // A later request does not overtake the queued zone-wide one.
    assert.deepEqual(await Promise.all([api.result(), zone.result(), later.result()]), [1, 3, 5]);
  });

  test('lets one join at a time pass a zone-wide operation that waits for a roll', async () => {
    const roll = await stage.begin('room', 'roll', 'web');
    await stage.waitUntilHolding(roll);
    const zone = await stage.begin('room', 'zone');
    await stage.waitUntilQueued('room', zone);
    const join = await stage.begin('room', 'join', undefined, 'NodeJoin');
    await stage.waitUntilHolding(join);
    const later = await stage.begin('room', 'later', undefined, 'NodeJoin');
    await stage.waitUntilQueued('room', later);
    for (const one of [later, zone, roll]) stage.release(one);
    assert.equal(await roll.result(), 1);
    stage.release(join);
    assert.deepEqual(await Promise.all([join.result(), zone.result(), later.result()]), [1, 3, 5]);
  });

  test('waits for the in-flight requests of a terminated service operation without affecting other services', async () => {
    const lost = await stage.begin('part', 'web', 'web');
    const other = await stage.begin('part', 'api', 'api');
    await Promise.all([stage.waitUntilHolding(lost), stage.waitUntilHolding(other)]);
    const next = await stage.begin('part', 'next', 'web');
    stage.release(next);
    const since = Date.now();
    await lost.terminate('as a person may do it in the UI');
    assert.equal(await next.result(), 1);
    assert.ok(Date.now() - since >= QUIET_MS, `${Date.now() - since} ms`);
    stage.release(other);
    assert.equal(await other.result(), 1);
  });

  test('refuses a request to share the lease of an operation that is not its parent', async () => {
    const holder = await stage.begin('forged', 'holder');
    const thief = await stage.begin('elsewhere', 'thief');
    await Promise.all([stage.waitUntilHolding(holder), stage.waitUntilHolding(thief)]);
    const firstRunId = firstRunIdOf(await thief.describe());
    const { workflowId } = thief;
    const operation = operationIdOf(workflowId, firstRunId);
    const keeper = stage.client.workflow.getHandle(lockManagerWorkflowId('forged'));
    await keeper.signal(LOCK_MANAGER_MESSAGES.ask, {
      operation,
      workflowId,
      firstRunId,
      type: 'ToyHolder',
      zone: 'forged',
      askedAt: '2026-01-01T00:00:00.000Z',
      wait: true,
      under: holder.workflowId,
    } satisfies LockRequest);
    while ((await keeper.query<QueuePosition, [string]>(LOCK_MANAGER_MESSAGES.standing, operation)).inLine)
      await sleep(50);
    assert.deepEqual(await stage.holders('forged'), [holder.workflowId]);
    // A forged release does not unlock the zone either.
    await keeper.signal(LOCK_MANAGER_MESSAGES.release, {
      operation: operationIdOf(holder.workflowId, firstRunIdOf(await holder.describe())),
      last: true,
    } satisfies LockReleaseRequest);
    for (const one of [holder, thief]) stage.release(one);
    assert.deepEqual(await Promise.all([holder.result(), thief.result()]), [1, 1]);
  });

  /** Resets the workflow to just before its mutation, when it already has its lease. */
  async function reset({ workflowId }: WorkflowHandle): Promise<void> {
    const { events } = await stage.client.workflow.getHandle(workflowId).fetchHistory();
    const scheduled = events?.find(
      ({ activityTaskScheduledEventAttributes: one }) => one?.activityType?.name === 'toy.act',
    )?.activityTaskScheduledEventAttributes;
    await stage.client.workflowService.resetWorkflowExecution({
      namespace: stage.client.options.namespace,
      workflowExecution: { workflowId },
      workflowTaskFinishEventId: scheduled?.workflowTaskCompletedEventId ?? null,
      reason: 'as a person may do it in the UI',
      requestId: randomUUID(),
    });
  }

  async function timersOf(handle: WorkflowHandle): Promise<number[]> {
    const { events } = await handle.fetchHistory();
    return (events ?? []).flatMap(({ timerStartedEventAttributes: timer }) => {
      const { seconds, nanos } = timer?.startToFireTimeout ?? {};
      return timer ? [Number(seconds) * 1_000 + (nanos ?? 0) / 1_000_000] : [];
    });
  }
});
