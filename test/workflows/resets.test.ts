/** Resets toy operations on a real server, as the Temporal UI does. */
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { outcomeOf, pointBefore, reset, resetPoints } from '../temporal-buttons.ts';
import { until } from '../waiting.ts';
import { LockHarness } from './lock-harness.ts';
import { toyBundle } from './toy-bundle.ts';

let stage;
let serial = 0;
before(async () => {
  stage = await LockHarness.open();
});
after(() => stage.close());

const untilItWaits = (handle) =>
  until('the wait', 60, async () => (await handle.query('explain')).headline === 'waits for the signal', 100);
const callsOf = ({ workflowId }) =>
  stage.calls.flatMap((call) => (call.startsWith(`${workflowId} `) ? call.split(' ')[1] : [])).join(' ');
const resetTo = async (handle, point) => reset(stage.client, await handle.describe(), point);
const finish = async (handle) => {
  await untilItWaits(handle);
  await handle.signal('open');
  assert.equal(await outcomeOf(handle), 'done');
};

/** Returns the handle of the first run, once it waits. */
async function begin(service, mutations, type = 'ToyMutator') {
  const zone = `zone${++serial}`;
  const { firstExecutionRunId } = await stage.client.workflow.start(type, {
    taskQueue: TASK_QUEUES.workflows,
    workflowId: zone,
    args: [{ actor: 'alice', environment: 'test', zone, service, role: mutations }],
  });
  const handle = stage.client.workflow.getHandle(zone, firstExecutionRunId);
  if (type !== 'UpgradeZone') await untilItWaits(handle);
  return handle;
}

for (const service of ['lockless', undefined])
  suite(
    `a reset of an operation ${service ? 'without' : 'with'} the zone lock`,
    { concurrency: true },
    () => {
      test('changes nothing after its end, to whichever point', async () => {
        const handle = await begin(service, 'toy.create toy.grow');
        await finish(handle);
        if (!service) await stage.waitUntilUnlocked(handle.workflowId);
        for (const point of await resetPoints(handle)) {
          const next = await resetTo(handle, point);
          assert.match(await outcomeOf(next), /has already ended/, `${point}`);
          const scheduled = (await next.fetchHistory()).events
            .slice(point)
            .flatMap((event) => event.activityTaskScheduledEventAttributes?.activityType.name ?? []);
          assert.deepEqual(scheduled, ['keeper.checkReset'], `${point}`);
        }
        assert.equal(callsOf(handle), 'toy.create toy.grow');
        const records = (await stage.records()).filter((key) =>
          key.startsWith(`operations/${handle.workflowId}.`),
        );
        assert.equal(records.length, 1);
      });

      test('goes on if it discards no change, and replays', async () => {
        const handle = await begin(service, 'toy.grow toy.shift');
        const next = await resetTo(handle, (await resetPoints(handle)).at(-1));
        await finish(next);
        assert.equal(callsOf(handle), 'toy.grow toy.shift');
        const workflowBundle = await toyBundle('test/workflows/toys-keeper.ts');
        await Worker.runReplayHistory({ workflowBundle }, await next.fetchHistory(), next.workflowId);
      });

      test('repeats the latest change', async () => {
        const handle = await begin(service, 'toy.grow toy.shift');
        await finish(await resetTo(handle, await pointBefore(handle, 'toy.shift')));
        assert.equal(callsOf(handle), 'toy.grow toy.shift toy.shift');
      });

      test('repeats creations, and a rollback then does not claim that nothing is left', async () => {
        const handle = await begin(service, 'toy.create toy.create');
        const next = await resetTo(handle, (await resetPoints(handle))[0]);
        await untilItWaits(next);
        await next.cancel();
        assert.match(await outcomeOf(next), /^Aborted; .* may remain, so run "zonewright op clean-up/);
        assert.equal(callsOf(handle), 'toy.create toy.create toy.create toy.create');
      });

      test('ends without a change if it discards other changes, even if an abort is waiting', async () => {
        const handle = await begin(service, 'toy.grow toy.shift');
        const next = await resetTo(handle, await pointBefore(handle, 'toy.grow'));
        await next.signal('abort').catch(() => {});
        assert.match(await outcomeOf(next), /cannot be repeated safely \(toy.shift\).*nothing was undone/);
        assert.equal(callsOf(handle), 'toy.grow toy.shift');
        const { state, waits } = await next.query('explain');
        assert.deepEqual([state, waits], ['failed', []]);
      });

      test('does not revive a terminated run, or one that an earlier reset has replaced', async () => {
        const terminated = await begin(service, 'toy.grow');
        const replaced = await begin(service, 'toy.grow');
        await terminated.terminate();
        await untilItWaits(await resetTo(replaced, (await resetPoints(replaced)).at(-1)));
        for (const handle of [terminated, replaced])
          assert.match(
            await outcomeOf(await resetTo(handle, (await resetPoints(handle)).at(-1))),
            /had already closed/,
          );
      });

      test('is not faked by the signal that the UI offers', async () => {
        const handle = await begin(service, 'toy.grow');
        await handle.signal('alreadyEnded');
        await finish(handle);
      });
    },
  );

suite('a reset that meets something else', { concurrency: true }, () => {
  test('does not let a deferred abort roll back across a commit point', async () => {
    const handle = await begin(undefined, '', 'ToyCommitter');
    await handle.signal('abort');
    assert.match(
      await outcomeOf(await resetTo(handle, await pointBefore(handle, 'toy.grow'))),
      /would not repeat/,
    );
    assert.equal(callsOf(handle), 'toy.create toy.grow');
  });

  test('shows its wait for the keeper, and a second reset does not skip the check of the first', async () => {
    const handle = await begin(undefined, 'toy.grow toy.shift');
    stage.uncheckable.add(handle.workflowId);
    const next = await resetTo(handle, await pointBefore(handle, 'toy.grow'));
    await until('the wait', 60, async () =>
      /keeper worker to check/.test((await next.query('explain')).headline),
    );
    const last = await resetTo(next, (await resetPoints(next)).at(-1));
    stage.uncheckable.delete(handle.workflowId);
    assert.match(await outcomeOf(last), /reset again before the check/);
    assert.equal(callsOf(handle), 'toy.grow toy.shift');
  });

  for (const who of ['parent', 'child'])
    test(`of an open ${who} ends it, because an abort would get lost`, async () => {
      const parent = await begin(undefined, '', 'UpgradeZone');
      const child = stage.client.workflow.getHandle(`${parent.workflowId}-child`);
      await untilItWaits(child);
      const handle = who === 'parent' ? parent : child;
      await resetTo(handle, (await resetPoints(handle)).at(-1));
      assert.match(
        await outcomeOf(stage.client.workflow.getHandle(parent.workflowId)),
        /would no longer pass/,
      );
    });

  for (const at of [1, -1])
    test(`of an ended child to its point ${at} ends the wait for a later child with the same workflow id`, async () => {
      const parent = await begin(undefined, '', 'UpgradeZone');
      const latest = stage.client.workflow.getHandle(`${parent.workflowId}-child`);
      await untilItWaits(latest);
      const first = stage.client.workflow.getHandle(latest.workflowId, (await latest.describe()).runId);
      await finish(first);
      await untilItWaits(latest);
      await resetTo(first, (await resetPoints(first)).at(at));
      assert.match(await outcomeOf(parent), /terminated by the reset of an earlier run/);
    });
});
