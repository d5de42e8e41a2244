/** `update.replan` on a real zone store. */
import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withMutationGuard } from '../../activities/cloud/mutation-guard.ts';
import { planStore, readPlan, readTextReferencedByPlan } from '../../activities/cloud/store/plans.ts';
import { createPlannerDependencies, planMutations } from '../../activities/operation/plan-mutations.ts';
import { windowMutations } from '../../activities/operation/window-mutations.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { parse } from '../../domain/input/parse.ts';
import { operations } from '../../domain/operations.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone, joinNodes, withTwin, withWorkers } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { startCloud } from './emulator.ts';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { poolMembers } from '../../domain/zone/layout/pools.ts';

const run = <T>(activity: () => Promise<T>): Promise<T> =>
  new MockActivityEnvironment().run(() => withMutationGuard(async () => undefined, activity));

test('rewrites the stored plan with its user data, and can be repeated', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const bucket = await cloud.bucket('replan');
  const { clients } = cloud;
  const imageId = cloud.front.sourceImageId;
  const store = planStore(clients.s3, bucket);
  const operation = 'update-zone03.1';
  const { signal } = new AbortController();
  const world = activeZone(withWorkers(1), { imageId });
  const spec = zoneSpec({ ...withWorkers(1), workers: [{ instanceType: 'm6i.large', count: 1 }] });
  const given = { actor: 'alice', environment: 'prod.example.com', zone: 'zone03', bucket, spec, imageId };
  const input = parse(operations.UpdateZone.input, given, 'the input');
  const write = (manifest: unknown) =>
    writeObjectText(clients, bucket, manifestKey('zone03'), JSON.stringify(manifest));
  await write(world.manifest);
  const { 'plan.make': make } = planMutations(store, createPlannerDependencies(clients, bucket));
  await run(() => make({ operation, type: 'UpdateZone', input, part: ['outline'] }));
  const approved = await readPlan<'UpdateZone'>(store, operation, signal);
  assert.deepEqual(approved.outline.moves, [{ join: 'worker-1', remove: 'worker-0' }]);

  const { manifest = assert.fail() } = withTwin(world, 'worker-0', 'worker-1');
  await write({
    ...manifest,
    made: manifest.made.filter(({ step }) => !step.startsWith('machines/worker-0/')),
  });
  const { 'update.replan': replan } = windowMutations(clients, { bucket });
  await run(() => replan({ operation, input }));
  const revision = await run(() => replan({ operation, input }));
  const { revisions = [], moves } = await readPlan<'UpdateZone'>(store, operation, signal);
  assert.deepEqual(revisions[revision]?.moves, [{ join: 'worker-0', remove: 'worker-1' }]);
  assert.equal(revisions[revision]?.hash, approved.hash);
  const launch = moves[0]?.join?.steps.find(({ kind }) => kind === 'instance') ?? assert.fail();
  const { userData } = launch.plan as PlanOf<'instance'>;
  assert.notEqual(await readTextReferencedByPlan(clients.s3, userData ?? assert.fail(), signal), '');
});

test('an approved update follows a pool that has scaled, and records the pools in their new order', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const bucket = await cloud.bucket('scaled');
  const { clients } = cloud;
  const imageId = cloud.front.sourceImageId;
  const store = planStore(clients.s3, bucket);
  const operation = 'update-zone03.1';
  const key = manifestKey('zone03');
  const scaling = { instanceType: 't3.medium', min: 1, max: 5 };
  const fixed = { instanceType: 'c5.large', count: 1 };
  const world = activeZone({ workers: [scaling, fixed] }, { imageId });
  const spec = zoneSpec({ workers: [fixed, { ...scaling, instanceType: 'm6i.large' }] });
  const input = { zone: 'zone03', spec, imageId };
  const dependencies = createPlannerDependencies(clients, bucket);
  const plan = async (more = {}, changes = {}) => {
    await writeObjectText(clients, bucket, key, JSON.stringify({ ...world.manifest, operation, ...changes }));
    const request = { operation, type: 'UpdateZone', input, part: ['outline'], ...more };
    return JSON.parse((await run(() => planMutations(store, dependencies)['plan.make'](request))).text);
  };
  const approved = await plan();
  joinNodes(world, 0);
  await assert.rejects(plan({ again: true }, { imageId: 'ami-0b' }), /the zone has changed/);
  await assert.rejects(plan({ again: true, part: ['outline', 'hash'] }), /the zone has changed/);
  const fresh = await plan({ again: true });
  assert.equal(fresh.hash, approved.hash);
  assert.deepEqual(fresh.moves, [
    { join: 'worker-3', remove: 'worker-0' },
    { join: 'worker-4', remove: 'worker-2' },
  ]);
  assert.deepEqual(await plan(), fresh);

  const change = { bucket, key, operation, at: world.manifest.updatedAt, spec, imageId };
  for (const attempt of ['first', 'repeated']) {
    await run(() => manifestMutations(clients, {})['manifest.specify'](change));
    const stored = await run(() => dependencies.sources.manifest('zone03'));
    assert.deepEqual(poolMembers(stored), [['worker-1'], ['worker-0', 'worker-2']], attempt);
  }
});
