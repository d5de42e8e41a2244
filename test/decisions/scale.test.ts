/** A worker more costs the same in a zone of any size: 500 of them in the gate. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { OperationType } from '../../domain/operations.ts';
import { workersOf } from '../../domain/zone/layout/pools.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { isExhaustive } from '../sampling.ts';
import { fails, type Script } from './cloud.ts';
import { mustBeSmall, runsOf } from './histories.ts';
import { Server } from './server.ts';
import { World } from './world.ts';
import { manifestOf } from './zone-store.ts';
import { withWorkers } from './zones.ts';

const ZONE = 'zone03';
const WORKERS = isExhaustive ? 500 : 80;
/** So many have joined when the cloud refuses one. */
const REFUSED_AT = WORKERS - 20;

const specOf = (count: number) => zoneSpec(withWorkers(count));

suite(`a zone of ${WORKERS} workers`, () => {
  const world = new World();
  let server: Server;
  before(async () => {
    server = await Server.open(ZONE);
  });
  after(() => server.close());

  async function run(type: OperationType, input: object, answers: Script = {}) {
    const place = type === 'CreateZone' ? { zone: ZONE } : { zone: ZONE, bucket: 'store' };
    const choices = { approve: 'approve' };
    const one = await server.start({ type, world, answers, choices, input: { ...place, ...input } });
    const end = await one.end();
    const runs = await runsOf(server, one.handle.workflowId);
    const events = runs.map((history) => history.events?.length ?? 0).toReversed();
    console.log(`${type}: ${one.cloud.calls.length} activities, ${events.join(' + ')} events`);
    mustBeSmall(runs);
    return { ...end, calls: one.cloud.calls };
  }

  function mustHave(workers: number): void {
    const manifest = manifestOf(world);
    assert.deepEqual([manifest.state, workersOf(manifest).length], ['active', workers]);
    assert.deepEqual(
      manifest.made.map(({ step }) => step).toSorted(),
      world.things.map(({ owner }) => owner.step).toSorted(),
    );
  }

  const update = (count: number) => run('UpdateZone', { spec: specOf(count), imageId: zoneFacts().imageId });
  const launch = (slot: number) => `instance.create machines/worker-${slot}/instance` as const;

  test('is created in waves that cost the same, and one that fails takes back no more than itself', async () => {
    const input = { spec: specOf(WORKERS), facts: zoneFacts(), onFailure: 'roll-back' };
    const { type, message, calls } = await run('CreateZone', input, {
      [launch(REFUSED_AT + 3)]: fails('CloudRefused'),
    });
    assert.equal(type, 'CloudRefused', message);
    assert.match(message, new RegExp(`is active with ${REFUSED_AT} workers .*zone update.*, and that stays`));
    mustHave(REFUSED_AT);
    const waves = calls.join('\n').split('manifest.hold').slice(1, -1);
    // How many steps share a write of the manifest is a matter of chance.
    const costs = waves.map((wave) => wave.split('\n').filter((call) => call !== 'manifest.note').length);
    assert.ok(costs.length > 1 && Math.max(...costs) - Math.min(...costs) <= 2, costs.join());
  });

  test('gets the others by an update, ten at the same time', async () => {
    const { type, message, calls } = await update(WORKERS);
    assert.equal(type, 'done', message);
    mustHave(WORKERS);
    const first = calls.slice(0, calls.indexOf('pod.answers'));
    assert.equal(first.filter((call) => call.startsWith('instance.create')).length, 10);
  });

  test('loses some by an update', async () => {
    const { type, message } = await update(WORKERS - 12);
    assert.equal(type, 'done', message);
    mustHave(WORKERS - 12);
  });

  test('is destroyed', async () => {
    const { type, message } = await run('DestroyZone', {});
    assert.equal(type, 'done', message);
    assert.equal(manifestOf(world).state, 'destroyed');
  });
});
