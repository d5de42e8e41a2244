/** The cost per worker does not depend on the size of the zone. An exhaustive run uses 500 workers. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { OperationType } from '../../../domain/operations.ts';
import { workerNodeNames } from '../../../domain/zone/layout/pools.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { isExhaustive } from '../../sampling.ts';
import { fails, type Script } from './cloud.ts';
import { assertSmallHistories, runsOf } from './histories.ts';
import { Server } from './server.ts';
import { World } from './world.ts';
import { manifestOf } from './zone-store.ts';
import { withWorkers } from './zones.ts';

const ZONE = 'zone03';
const WORKERS = isExhaustive ? 500 : 80;
/** The number of workers that have joined when the cloud refuses one. */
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
    assertSmallHistories(runs);
    return { ...end, calls: one.cloud.calls };
  }

  function assertWorkerCount(workers: number): void {
    const manifest = manifestOf(world);
    assert.deepEqual([manifest.state, workerNodeNames(manifest).length], ['active', workers]);
    assert.deepEqual(
      manifest.made.map(({ step }) => step).toSorted(),
      world.things.map(({ owner }) => owner.step).toSorted(),
    );
  }

  const update = (count: number) => run('UpdateZone', { spec: specOf(count), imageId: zoneFacts().imageId });
  const launch = (slot: number) => `instance.create machines/worker-${slot}/instance` as const;

  test('is created in waves of equal cost, and a failed wave rolls back only itself', async () => {
    const input = { spec: specOf(WORKERS), facts: zoneFacts(), onFailure: 'roll-back' };
    const { type, message, calls } = await run('CreateZone', input, {
      [launch(REFUSED_AT + 3)]: fails('CloudRefused'),
    });
    assert.equal(type, 'CloudRefused', message);
    assert.match(
      message,
      new RegExp(`is active with ${REFUSED_AT} workers .*zone update.*, and that is not undone`),
    );
    assertWorkerCount(REFUSED_AT);
    const waves = calls.join('\n').split('manifest.hold').slice(1, -1);
    // The number of steps that share a manifest write depends on timing.
    const costs = waves.map((wave) => wave.split('\n').filter((call) => call !== 'manifest.note').length);
    assert.ok(costs.length > 1 && Math.max(...costs) - Math.min(...costs) <= 2, costs.join());
  });

  test('gets the remaining workers from an update, ten at a time', async () => {
    const { type, message, calls } = await update(WORKERS);
    assert.equal(type, 'done', message);
    assertWorkerCount(WORKERS);
    const first = calls.slice(0, calls.indexOf('pod.answers'));
    assert.equal(first.filter((call) => call.startsWith('instance.create')).length, 10);
  });

  test('is scaled down by an update', async () => {
    const { type, message } = await update(WORKERS - 12);
    assert.equal(type, 'done', message);
    assertWorkerCount(WORKERS - 12);
  });

  test('is destroyed', async () => {
    const { type, message } = await run('DestroyZone', {});
    assert.equal(type, 'done', message);
    assert.equal(manifestOf(world).state, 'destroyed');
  });
});
