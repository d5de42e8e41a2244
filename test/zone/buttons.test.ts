/**
 * Presses the buttons of the Temporal UI on the six workflows, an application's release, the watches and the schedules, and
 * restores older copies of Temporal's database. The account, the bucket and the cluster are the judge.
 */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { BackupMonitor } from '../../clients/schedules/backup-monitor.ts';
import { readScheduleCopy } from '../../clients/schedules/stored-schedules.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { DAY } from '../../domain/durations.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import { drawPoints, sampleCases } from '../sampling.ts';
import { good, json, keysBelow, run as runCommand } from '../system/cli.ts';
import { machinesOf } from '../system/machines.ts';
import { copyRunningTemporal } from '../system/temporal-database.ts';
import { offeredSignals, outcomeOf, reset, resetPoints } from '../temporal-buttons.ts';
import { eventually, until } from '../waiting.ts';
import {
  answers,
  assertNothingIsLeft,
  assertNothingIsLost,
  assertOutcomesAreTrue,
  readState,
} from './buttons/judge.ts';
import { extraWorkers, GROUPS, OTHER_ZONE, start, webFile, zone } from './buttons/subjects.ts';
import { sharedZone, ZONE, ZONE_FILE } from './shared-zone.ts';
import { applyArguments } from './shop.ts';

let client, context;
let rounds = 0;

before(async () => {
  await sharedZone();
  context = loadContext('sandbox');
  client = await connectTemporal(context);
  await good('service', 'apply', webFile('round0'), '--zone', ZONE, '--yes', '--soak', '1s');
  await good(...applyArguments(zone, 'round0'), '--soak', '1s');
});
after(async () => {
  await good('service', 'apply', zone.write('none.yml', '{}\n'), '--zone', ZONE, '--prune', '--yes');
  await removeAdditions();
  await client.connection.close();
});

async function removeAdditions() {
  const destroys =
    (await machinesOf(OTHER_ZONE.name)).size > 0 && good('zone', 'destroy', OTHER_ZONE.name, '--yes');
  for (const node of await extraWorkers()) await good('node', 'remove', ZONE, node, '--yes');
  await destroys;
}

const drawOne = (name, choices) => choices[drawPoints(name, 1, 0, choices.length - 1)[0]];
const isOpen = async (handle) => (await handle.describe()).status.name === 'RUNNING';
/** A workflow can end just before the button is pressed. */
const unlessClosed = (error) => assert.equal(error.name, 'WorkflowNotFoundError', error);

/** Starts an operation, and presses a button at a drawn point of its history. */
async function startAndPress(subject, version, press) {
  const handle = client.workflow.getHandle(await start(subject, version));
  const first = await handle.describe();
  const [point] = drawPoints(`${version} ${subject.type}`, 1, 25, subject.events);
  const hasArrived = async () => {
    const { historyLength, status } = await handle.describe();
    return historyLength >= point || status.name !== 'RUNNING';
  };
  await until(`event ${point} of ${first.workflowId}`, 600, hasArrived, 100);
  const at = `at event ${point}${(await isOpen(handle)) ? '' : ', after its end'}`;
  const note = await press(handle, `${version} ${subject.type}`).catch(unlessClosed);
  const { type } = subject;
  return { type, version, handle, zone: OTHER_ZONE.name, operation: operationIdOfRun(first), at, note };
}

async function withOutcomes(t, runs) {
  const ended = await Promise.all(
    runs.map(async (run) => ({ ...run, outcome: await outcomeOf(run.handle) })),
  );
  for (const { operation, at, note = '', outcome } of ended)
    t.diagnostic(`${operation} ${at} ${note}: ${outcome}`);
  return ended;
}

/** Runs every operation once. `afterwards` gets those of a group when the button has been pressed on each. */
async function playRound(t, press, afterwards = (runs) => withOutcomes(t, runs)) {
  const version = `round${++rounds}`;
  for (const group of GROUPS) {
    const before = await readState();
    const runs = await afterwards(await Promise.all(group.map((one) => startAndPress(one, version, press))));
    await answers();
    await assertOutcomesAreTrue(runs);
    const { stdout } = await good('op', 'clean-up', '--remove', '--zones', '--yes', '--wait', '4m');
    t.diagnostic(stdout.replaceAll(/^.* (terminated|forgotten)\b.*\n/gm, ''));
    await assertOutcomesAreTrue(runs);
    await assertNothingIsLeft(runs);
    await assertNothingIsLost(before, ({ operation }) => group.length === 1 && operation.startsWith('join-'));
  }
  await removeAdditions();
}

const sampled = sampleCases(
  'buttons',
  ['Reset', 'Request Cancellation', 'Terminate', 'restore', 'signals'],
  2,
);

test(
  'signals without a question change nothing, and no button changes a finished operation',
  sampled('signals'),
  async (t) => {
    async function sendSignals(handle) {
      const names = (await offeredSignals(handle)).filter(
        (name) => !/^(abort|pause|databaseRestored)$/.test(name),
      );
      for (const name of ['pause', ...names, 'unknown', 'resume']) await handle.signal(name);
    }
    await playRound(t, sendSignals, async (open) => {
      const runs = await withOutcomes(t, open);
      assert.deepEqual(new Set(runs.map(({ outcome }) => outcome)), new Set(['done']));
      await assertOutcomesAreTrue(runs);
      const before = await readState();
      const records = await keysBelow('operations/');
      await Promise.all(runs.map((run) => pressAfterEnd(t, run)));
      assert.deepEqual(await readState(), before);
      assert.deepEqual(
        (await keysBelow('operations/')).filter(
          (key) => !records.includes(key) && !key.startsWith('.temporal/'),
        ),
        [],
      );
      return runs;
    });
  },
);

async function pressAfterEnd(t, { handle, operation }) {
  const ended = await handle.describe();
  const points = await resetPoints(handle);
  t.diagnostic(`${operation} has ${ended.historyLength} events`);
  for (const press of [() => handle.cancel(), () => handle.terminate(), () => handle.signal('abort')])
    await press().catch(unlessClosed);
  for (const at of [0, ...drawPoints(operation.split('.')[0], 5, 1, points.length - 1)])
    assert.match(
      await outcomeOf(await reset(client, ended, points[at])),
      /^done$|this operation has already ended/,
      `${operation}, reset to event ${points[at]}`,
    );
}

test('Request Cancellation', sampled('Request Cancellation'), (t) =>
  playRound(t, async (handle) => void (await handle.cancel())),
);

test('Terminate', sampled('Terminate'), (t) =>
  playRound(t, async (handle) => void (await handle.terminate())),
);

test('Reset', sampled('Reset'), (t) =>
  playRound(t, async (handle, name) => {
    const point = drawOne(name, await resetPoints(handle));
    await reset(client, await handle.describe(), point);
    return `to event ${point}`;
  }),
);

test(
  'a restored database undoes nothing of the operations that have finished since',
  sampled('restore'),
  (t) =>
    playRound(
      t,
      (handle) => handle.signal('pause'),
      async (paused) => {
        const restore = await copyRunningTemporal();
        const send = (name) =>
          Promise.all(paused.map(({ handle }) => handle.signal(name).catch(unlessClosed)));
        await send('resume');
        const runs = await withOutcomes(t, paused);
        assert.deepEqual(new Set(runs.map(({ outcome }) => outcome)), new Set(['done']));
        await assertOutcomesAreTrue(runs);
        const before = await readState();
        await restore();
        await eventually(() => send('abort'));
        for (const { outcome } of await withOutcomes(t, paused))
          assert.match(outcome, /^done$|has already ended/);
        assert.deepEqual(await readState(), before);
        return runs;
      },
    ),
);

test('the watches and the lock manager change nothing after a button, and a missing watch is reported', async (t) => {
  // The recipe's path is relative to the file.
  const file = ZONE_FILE.replace('.yaml', '-watched.yaml');
  const spotPool = '  - { name: spare, instanceType: t3.medium, min: 0, max: 1, spot: {} }\ndns:';
  writeFileSync(file, `${readFileSync(ZONE_FILE, 'utf8').replace(/^dns:/m, spotPool)}\nselfReplace: {}\n`);
  t.after(() => rmSync(file));
  t.after(() => good('zone', 'update', ZONE_FILE, '--yes'));
  await good('zone', 'update', file, '--yes');
  const before = await readState();
  const query =
    "ExecutionStatus = 'Running' AND WorkflowType IN ('ZoneWatch', 'PoolWatch', 'SpotWatch', 'ZoneKeeper')";
  const handles = await until('the watches', 60, async () => {
    const ids = (await Array.fromAsync(client.workflow.list({ query }))).map(({ workflowId }) => workflowId);
    const own = ids.filter((id) => id.endsWith(ZONE));
    return own.length === 4 && own.map((id) => client.workflow.getHandle(id));
  });
  const missing = async () =>
    (await json('zone', 'health', ZONE)).warnings.filter((one) => /has no .*watch/.test(one));
  for (const handle of handles) {
    for (const name of [...(await offeredSignals(handle)), 'unknown']) await handle.signal(name);
    await reset(client, await handle.describe(), drawOne(handle.workflowId, await resetPoints(handle)));
  }
  await good('etcd', 'defrag', ZONE, '--yes');
  assert.deepEqual(await missing(), []);
  for (const handle of handles)
    assert.ok(((await handle.describe()).raw.pendingWorkflowTask?.attempt ?? 1) === 1);
  for (const button of ['cancel', 'terminate']) {
    for (const handle of handles) await handle[button]();
    await eventually(async () => assert.equal((await missing()).length, 3, button), 60, 2_000);
    await good('zone', 'update', file, '--yes');
    assert.deepEqual(await missing(), []);
  }
  await good('zone', 'update', ZONE_FILE, '--yes');
  for (const handle of handles.filter(({ workflowId }) => workflowId.startsWith('watch-'))) {
    await eventually(async () => assert.equal(await isOpen(handle), false), 120);
    await reset(client, await handle.describe(), (await resetPoints(handle))[0]);
    await eventually(
      async () => assert.equal(await isOpen(handle), false, 'a watch that is off stays off'),
      120,
    );
  }
  const { resources, nodes } = await readState();
  assert.deepEqual([resources, nodes], [before.resources, before.nodes]);
});

test("the list, the alarm and the bucket's copies follow the schedules", async () => {
  await good('etcd', 'backup', ZONE, '--every', '24h');
  await good('zone', 'drift', ZONE, '--every', '24h');
  await good('op', 'clean-up', '--every', '24h');
  const ids = [`backup-${ZONE}`, 'clean-up-dev', `drift-${ZONE}`];
  const press = (button) => Promise.all(ids.map((id) => client.schedule.getHandle(id)[button]()));
  const monitor = new BackupMonitor(context);
  /** @param paused `undefined` for a deleted schedule */
  const assertAllSay = (paused) =>
    eventually(
      async () => {
        const { schedules } = await json('schedule', 'list');
        await withAws(context, async (aws) => {
          for (const id of ids) {
            assert.equal(schedules.find((one) => one.id === id)?.paused, paused, id);
            assert.equal((await readScheduleCopy(aws, context.store.bucket, id))?.paused, paused, id);
          }
          await monitor.refresh(aws);
        });
        const counts = ['overdue', 'stopped'].map(
          (kind) => monitor[kind](Date.now() + 4 * DAY).filter((one) => one.zone === ZONE).length,
        );
        assert.deepEqual(counts, paused === false ? [1, 0] : [0, 1]);
      },
      60,
      2_000,
    );
  await press('pause');
  await assertAllSay(true);
  await press('trigger');
  for (const id of ids) {
    const started = async () => (await client.schedule.getHandle(id).describe()).info.recentActions[0];
    const { workflowId } = (await until(`a run of ${id}`, 30, started)).action.workflow;
    assert.equal(await outcomeOf(client.workflow.getHandle(workflowId)), 'done');
  }
  await assertAllSay(true);
  await press('unpause');
  await assertAllSay(false);
  await press('delete');
  await assertAllSay(undefined);
  assert.match((await runCommand('zone', 'health', ZONE)).stdout, /has no backup schedule/);
});
