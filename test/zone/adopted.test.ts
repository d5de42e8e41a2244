/** A zone of machines outlives Temporal, whose database is thrown away during a roll, and restored as it was at earlier times. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { AdoptionPlan } from '../../domain/zone/operations/adopt.ts';
import { watchId } from '../../domain/zone/operations/watch.ts';
import { kubectl, powerCut } from '../system/machines.ts';
import { front, good, json, operations, run, until } from '../system/person.ts';
import { copyTemporal, loseTemporal } from '../system/temporal-database.ts';
import { assertRequests } from '../request-loss.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

suite('a zone of machines whose Temporal is lost', { timeout: 2_400_000 }, () => {
  const zone = new OwnZone(9);
  let bringBackFirst: () => Promise<void>;
  before(async () => {
    await sharedSandbox();
    bringBackFirst = await copyTemporal();
    await zone.create({});
    await zone.serve(2, 'strategy: { canary: { instances: 1 } }');
  });
  after(() => zone.destroy());

  /** All that the account has, but for the store. */
  const things = async () =>
    (await front().inventory()).flatMap(({ kind, id, count }) => (count ? [] : `${kind} ${id}`)).toSorted();
  const isAsItsManifestSays = async () =>
    assert.match((await good('zone', 'drift', zone.name)).stdout, /is as its manifest says/);
  const pods = async () => {
    const listed = await kubectl(await zone.machine('border-0'), 'get', 'pods', '-o', 'name');
    return listed.split('\n').filter((pod) => pod.includes('web'));
  };
  const ROLL = `roll-${zone.name}-web`;
  /** Its canary serves beside the old ones then. */
  const restartUntilAsked = async () => {
    await good('service', 'restart', zone.name, 'web', '--yes', '--soak', '1s', '--detach');
    const asks = async () => (await good('op', 'explain', ROLL, '--json')).stdout.includes('"canary-');
    await until('its question', 180, asks);
  };

  test('thrown away during a roll: no request is lost, and a later roll leaves one generation', async (t) => {
    const load = zone.load();
    t.after(() => load.stop());
    await restartUntilAsked();
    const both = await pods();
    assert.ok(both.length > 2, both.join());
    await loseTemporal();
    const { lost } = await json<AdoptionPlan>('zone', 'adopt', zone.name, '--plan');
    assert.match(lost[0]?.what ?? '', /^RollingServiceUpdate/);
    await good('zone', 'adopt', zone.name, '--yes');
    // Planned from a record that has all instances of the lost roll, where only its canary runs. The refusal corrects that.
    const refused = await run('service', 'restart', zone.name, 'web', '--yes');
    assert.match(refused.stderr, /look at the plan again \(nothing was made\)/);
    await restartUntilAsked();
    await good('op', 'decide', ROLL, 'continue');
    await good('op', 'show', ROLL, '--follow');
    const now = await pods();
    assert.deepEqual([now.length, now.filter((pod) => both.includes(pod))], [2, []]);
    const report = await load.stop();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 200 });
  });

  test('restored from before its creation: it is not made twice, and is adopted as it is', async () => {
    const before_ = await things();
    await bringBackFirst();
    await run('zone', 'create', zone.file({}), '--yes');
    assert.match((await run('node', 'join', zone.name, '--yes')).stderr, /another Temporal keeps it/);
    assert.match((await good('zone', 'adopt', zone.name, '--remove', '--yes')).stdout, /adopted/);
    assert.deepEqual(await things(), before_);
    await isAsItsManifestSays();
  });

  test('restored from the middle of a join that has ended since: it neither makes nor undoes anything', async (t) => {
    const join = `join-${zone.name}-worker-1`;
    t.after(() => front().clearFaults());
    await front().fault([{ match: { service: 'ec2', action: 'CreateRoute' }, effect: { kind: 'throttle' } }]);
    await good('node', 'join', zone.name, '--yes', '--on-failure', 'roll-back', '--detach');
    await until('its machine to run', 120, () => zone.machine('worker-1'));
    const bringBack = await copyTemporal();
    await front().clearFaults();
    const ended = async () => (await run('op', 'show', join, '--follow', '--json')).stdout;
    assert.match(await ended(), /"state": "done"/);
    const before_ = await things();
    await bringBack();
    assert.match(await ended(), /"state": "failed"/);
    assert.deepEqual(await things(), before_);
    await isAsItsManifestSays();
    await zone.heals();
  });

  test('restored from before its watch was ended: that replaces nothing', async (t) => {
    await good('zone', 'watch', zone.name, '--after', '1s');
    const bringBack = await copyTemporal();
    await good('zone', 'watch', zone.name, '--end');
    await powerCut(await zone.machine('worker-1'));
    await bringBack();
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    await client.workflow.getHandle(watchId(zone.name)).result();
    const replacements = (await operations('--all')).filter(({ id }) =>
      id.startsWith(`replace-${zone.name}`),
    );
    assert.deepEqual(replacements, []);
  });
});
