/** Only one operation holds a zone's lock at a time, even with thirty requests while workers and the lock manager die. */
import type { ApplicationFailure, WorkflowFailedError, WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { readLockRecord, writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { withAws } from '../../connections/aws.ts';
import type { Explanation } from '../../domain/explain.ts';
import { lockManagerWorkflowId } from '../../domain/lock/leases.ts';
import { LOCK_MANAGER_WORKFLOW_TYPE } from '../../domain/lock/messages.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { startToyOperation, ToyWorkers, type LoggedMutation } from './admission/toy-workers.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './harness/laboratory.ts';
import { untilValue } from '../waiting.ts';
import { isLockRefusal } from '../../workflows/runtime/failure-types.ts';

const TIMEOUT_MS = 120_000;

suite('admission to a zone', () => {
  let lab: Laboratory;
  let fixture: ToyWorkers;
  before(async () => {
    lab = await openLaboratory();
    fixture = await ToyWorkers.open(2);
  });
  after(async () => {
    await fixture.close();
    await closeLaboratory(lab);
  });

  const newZone = () => `toy${randomUUID().slice(0, 6)}`;
  const lockManager = (zone: string) => lab.temporal.workflow.getHandle(lockManagerWorkflowId(zone));
  /** Starts a lock manager that continues as new after `maxEvents` history events. */
  const startLockManager = (zone: string, maxEvents: number) =>
    lab.temporal.workflow.start(LOCK_MANAGER_WORKFLOW_TYPE, {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: lockManagerWorkflowId(zone),
      workflowTaskTimeout: '3 seconds',
      args: [{ zone, maxEvents }],
    });
  const explain = (handle: WorkflowHandle) => handle.query<Explanation>('explain');
  const waiting = (handle: WorkflowHandle) =>
    untilValue(
      () => explain(handle),
      ({ waits }) => waits.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
  const mutationsOf = (zone: string): LoggedMutation[] =>
    fixture.mutations().filter(({ operation }) => operation.startsWith(`${zone}-`));

  /** Checks that the fence numbers of the logged mutations never decrease, and that each belongs to one lease. */
  function assertOneAtATime(zone: string): void {
    const numbers = mutationsOf(zone).map(({ number }) => number);
    assert.deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
      'two operations mutated at the same time',
    );
    const leases = new Set(mutationsOf(zone).map(({ number, operation }) => `${number} ${operation}`));
    assert.equal(leases.size, new Set(numbers).size, 'each fence number belongs to one lease');
  }

  test('a second operation waits, names the holder, and gets the lock when the first ends', async () => {
    const zone = newZone();
    const first = await startToyOperation(lab, zone, 'first', { acts: 30, everyMs: 100 });
    await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    const second = await startToyOperation(lab, zone, 'second');
    const { headline, state, waits } = await waiting(second);
    assert.match(headline, new RegExp(`^waits for ${zone}: held by ${zone}-first$`));
    assert.equal(state, 'waiting');
    assert.ok(waits[0]?.since);
    assert.deepEqual(await Promise.all([first.result(), second.result()]), [1, 3]);
    assertOneAtATime(zone);
    const { events } = await first.fetchHistory();
    console.log(`an operation with one activity and one resource: ${events?.length ?? 0} events`);
  });

  test("an operation that must not wait is refused with the holder's name", async () => {
    const zone = newZone();
    const first = await startToyOperation(lab, zone, 'first', { acts: 20, everyMs: 100 });
    await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    const second = await startToyOperation(lab, zone, 'second', { whenHeld: 'refuse' });
    await assert.rejects(second.result(), isLockRefusal);
    const { type, message } = await failureOf(second);
    assert.equal(type, 'Conflict');
    assert.match(
      message,
      new RegExp(
        `^Cannot lock zone "${zone}": "${zone}-first" \\(NodeJoin\\) has held it since .*nothing was created`,
      ),
    );
    assert.equal(await first.result(), 1);
  });

  test('aborting a waiting operation removes it from the queue', async () => {
    const zone = newZone();
    const first = await startToyOperation(lab, zone, 'first', { acts: 30, everyMs: 100 });
    await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    const second = await startToyOperation(lab, zone, 'second');
    await waiting(second);
    const third = await startToyOperation(lab, zone, 'third');
    await waiting(third);
    await second.executeUpdate('abort', { args: [{ actor: 'bob', reason: 'changed my mind' }] });
    assert.equal((await failureOf(second)).type, 'Aborted');
    assert.deepEqual(await Promise.all([first.result(), third.result()]), [1, 3]);
    assert.deepEqual([...new Set(mutationsOf(zone).map(({ number }) => number))], [1, 3]);
  });

  test("child operations run under their parent's lease, and others wait for all of them", async () => {
    const zone = newZone();
    const parent = await startToyOperation(lab, zone, 'parent', {
      type: 'ApplyServices',
      acts: 5,
      everyMs: 50,
    });
    await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    const other = await startToyOperation(lab, zone, 'other');
    assert.deepEqual(await parent.result(), [1, 1, 1]);
    assert.equal(await other.result(), 3);
    assertOneAtATime(zone);
  });

  test('a holder that is terminated while its worker is frozen loses the lock and mutates no more', async () => {
    const zone = newZone();
    const lost = await startToyOperation(lab, zone, 'lost', { acts: 400, everyMs: 100 });
    const [mutation] = await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    const worker = fixture.workers.find(({ pid }) => pid === mutation?.pid);
    assert.ok(worker);
    worker.freeze();
    try {
      await lost.terminate('as a user would in the Temporal UI');
      const next = await startToyOperation(lab, zone, 'next', { acts: 30, everyMs: 100 });
      await untilValue(
        () => mutationsOf(zone),
        (acts) => acts.some(({ number }) => number === 3),
        TIMEOUT_MS / 1_000,
        50,
      );
      worker.thaw();
      assert.equal(await next.result(), 3);
    } finally {
      worker.thaw();
    }
    assertOneAtATime(zone);
  });

  test('an operation that lost its lease fails as Fenced', async () => {
    const zone = newZone();
    const first = await startToyOperation(lab, zone, 'first', { acts: 20, everyMs: 100 });
    await untilValue(
      () => mutationsOf(zone),
      (acts) => acts.length > 0,
      TIMEOUT_MS / 1_000,
      50,
    );
    await adopt(zone, 7);
    const { type, message } = await failureOf(first);
    assert.equal(type, 'Fenced');
    assert.match(message, new RegExp(`"${zone}-first\\.\\w+" has lost its lock on zone "${zone}"`));
    const next = await startToyOperation(lab, zone, 'next');
    assert.equal(await next.result(), 8);
  });

  test('thirty concurrent operations never overlap while the lock manager and workers are killed', async () => {
    const zone = newZone();
    const { temporal } = lab;
    await startLockManager(zone, 60);
    const names = Array.from({ length: 30 }, (_, n) => `op${n}`);
    const handles = await Promise.all(
      names.map((name) => startToyOperation(lab, zone, name, { acts: 5, everyMs: 40 })),
    );
    const over = new AbortController();
    const storm = disturb(zone, over.signal);
    const results = await Promise.allSettled(handles.map((handle) => handle.result() as Promise<number>));
    over.abort();
    const { kills, terminations } = await storm;
    const numbers = results.map((one) =>
      one.status === 'fulfilled' ? one.value : String(one.reason.cause ?? one.reason),
    );
    assert.deepEqual(new Set(numbers).size, 30, `each has its own fence number: ${numbers.join(', ')}`);
    assertOneAtATime(zone);
    const runs: string[] = [];
    for await (const { status } of temporal.workflow.list({
      query: `WorkflowId = '${lockManagerWorkflowId(zone)}'`,
    }))
      runs.push(status.name);
    console.log(`${kills} kills, ${terminations} terminations; lock manager runs: ${runs.join(', ')}`);
    assert.ok(kills >= 2 && terminations >= 2);
    assert.ok(runs.includes('CONTINUED_AS_NEW') && runs.includes('TERMINATED'));
  });

  /**
   * Four times: kills one worker, terminates the lock manager, and freezes the other worker until its activities time out,
   * so that their mutations arrive late. The lock manager is restarted by the next request, or directly.
   */
  async function disturb(zone: string, over: AbortSignal) {
    let kills = 0;
    let terminations = 0;
    for (let round = 0; round < 4 && !over.aborted; round++) {
      const [first, second] = round % 2 === 0 ? fixture.workers : fixture.workers.toReversed();
      await first?.kill();
      await first?.start();
      kills += 1;
      if (over.aborted) break;
      await untilValue(
        () => lockManager(zone).describe(),
        ({ status }) => status.name === 'RUNNING',
        TIMEOUT_MS / 1_000,
        50,
      );
      await lockManager(zone).terminate('disturbed');
      terminations += 1;
      if (round > 0) await startLockManager(zone, 60).catch(() => undefined);
      await sleep(1_000);
      second?.freeze();
      await sleep(6_000);
      second?.thaw();
    }
    return { kills, terminations };
  }

  /** Revokes the current lease, as adopting a zone does. */
  const adopt = (zone: string, number: number): Promise<unknown> =>
    withAws(lab.context, async ({ s3 }) => {
      const { bucket } = lab.context.store;
      const { signal } = new AbortController();
      const current = await readLockRecord(s3, bucket, zone, signal);
      const adopted = { ...current.holding, epoch: 2, number, operation: '', holders: [] };
      return writeLockRecord(s3, bucket, adopted, current, signal);
    });
});

async function failureOf(handle: WorkflowHandle): Promise<{ type: string; message: string }> {
  const error = await handle.result().then(
    (result) => assert.fail(`expected a failure, got ${JSON.stringify(result)}`),
    (reason: unknown) => reason,
  );
  const cause = (error as WorkflowFailedError).cause as ApplicationFailure;
  return { type: cause.type ?? '', message: cause.message };
}
