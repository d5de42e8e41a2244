/** A zone with machines survives the loss of Temporal's database during a roll, and restores of older copies of it. */
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { AdoptionPlan } from '../../domain/plans/zone/adopt.ts';
import { zoneWatchWorkflowId } from '../../domain/zone/automation/watch.ts';
import { kubectl, powerCut, powerOn } from '../system/machines.ts';
import { awsProxy, good, json, operations, run, until } from '../system/cli.ts';
import { copyTemporal, loseTemporal } from '../system/temporal-database.ts';
import { assertRequests } from '../request-loss.ts';
import { StoryZone } from './stories.ts';

suite('a zone with machines whose Temporal database is lost', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('default settings');
  let restoreOriginal: () => Promise<void>;
  before(async () => {
    // One test needs a database from before the zone's creation.
    await zone.discard();
    restoreOriginal = await copyTemporal();
    await zone.open();
    await zone.serve(2, 'strategy: { canary: { instances: 1 } }');
  });

  /** Lists the account's resources, except for the zone store. */
  const listResources = async () =>
    (await awsProxy().inventory())
      .flatMap(({ kind, id, count }) => (count ? [] : `${kind} ${id}`))
      .toSorted();
  const assertNoDrift = async () =>
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
  const pods = async () => {
    const listed = await kubectl(await zone.machine('border-0'), 'get', 'pods', '-o', 'name');
    return listed.split('\n').filter((pod) => pod.includes('web'));
  };
  const ROLL = `roll-${zone.name}-web`;
  /** Starts a restart and waits for its canary question. The canary then serves next to the old instances. */
  const restartUntilAsked = async () => {
    await good('service', 'restart', zone.name, 'web', '--yes', '--soak', '1s', '--detach');
    const asks = async () => (await good('op', 'explain', ROLL, '--json')).stdout.includes('"canary-');
    await until('the canary question', 180, asks);
  };

  test('loses no request if that happens during a roll, and a later roll leaves one generation', async (t) => {
    const load = zone.load();
    t.after(() => load.stop());
    await restartUntilAsked();
    const both = await pods();
    assert.ok(both.length > 2, both.join());
    await loseTemporal();
    const { lost } = await json<AdoptionPlan>('zone', 'adopt', zone.name, '--plan');
    assert.match(lost[0]?.what ?? '', /^RollingServiceUpdate/);
    await good('zone', 'adopt', zone.name, '--yes');
    // The record lists all instances of the lost roll, but only its canary runs. The restart plans from what runs.
    const { leftovers } = await json<{ leftovers: { command: string }[] }>(
      'service',
      'show',
      zone.name,
      'web',
    );
    assert.deepEqual(
      leftovers.map(({ command }) => command),
      [`zonewright service rollback ${zone.name} web`],
    );
    await restartUntilAsked();
    await good('op', 'decide', ROLL, 'continue');
    await good('op', 'show', ROLL, '--follow');
    // A roll ends when its old pods are out of service and told to stop. They can take a moment longer to exit.
    await until('the old pods to exit', 60, async () => (await pods()).length <= 2);
    const now = await pods();
    assert.deepEqual([now.length, now.filter((pod) => both.includes(pod))], [2, []]);
    const report = await load.stop();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 200 });
  });

  test('is not created twice with a database from before its creation, and is adopted unchanged', async () => {
    const original = await listResources();
    await restoreOriginal();
    await run('zone', 'create', zone.file({}), '--yes');
    assert.match(
      (await run('node', 'join', zone.name, '--yes')).stderr,
      /another Temporal namespace manages it/,
    );
    assert.match((await good('zone', 'adopt', zone.name, '--remove', '--yes')).stdout, /adopted/);
    assert.deepEqual(await listResources(), original);
    await assertNoDrift();
  });

  test('is not changed by a completed join that an older database revives', async (t) => {
    const join = `join-${zone.name}-worker-1`;
    t.after(() => awsProxy().clearFaults());
    await awsProxy().fault([
      { match: { service: 'ec2', action: 'CreateRoute' }, effect: { kind: 'throttle' } },
    ]);
    await good('node', 'join', zone.name, '--yes', '--on-failure', 'roll-back', '--detach');
    await until('the new machine to run', 120, () => zone.machine('worker-1'));
    const restoreCopy = await copyTemporal();
    await awsProxy().clearFaults();
    const ended = async () => (await run('op', 'show', join, '--follow', '--json')).stdout;
    assert.match(await ended(), /"state": "done"/);
    const original = await listResources();
    await restoreCopy();
    assert.match(await ended(), /"state": "failed"/);
    assert.deepEqual(await listResources(), original);
    await assertNoDrift();
    await zone.waitUntilHealthy();
  });

  test('has no machine replaced by a stopped watch that an older database revives', async (t) => {
    await good('zone', 'watch', zone.name, '--after', '1s');
    const restoreCopy = await copyTemporal();
    await good('zone', 'watch', zone.name, '--end');
    const worker = await zone.machine('worker-1');
    await powerCut(worker);
    t.after(() => powerOn(worker).then(() => zone.waitUntilHealthy()));
    await restoreCopy();
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    await client.workflow.getHandle(zoneWatchWorkflowId(zone.name)).result();
    const replacements = (await operations('--all')).filter(({ id }) =>
      id.startsWith(`replace-${zone.name}`),
    );
    assert.deepEqual(replacements, []);
  });
});
