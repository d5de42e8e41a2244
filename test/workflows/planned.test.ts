/** An operation runs the approved plan, even if a later release would compute a different one. */
import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { planMutations } from '../../activities/operation/plan-mutations.ts';
import type { MachineConfigInput } from '../../domain/machine-config.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { waitForQuestion, control, failureOf, ToyRuntime, refusal, untilStep } from './toy-runtime.ts';
import { planActivities } from './plan-activities.ts';

const kept = new Map<string, string>();

/** The plan activities of a release that appends `more` to the user data. */
function release(more: string) {
  let rendered = 0;
  const userData = {
    node: (config: MachineConfigInput) => (rendered++, `${nodeUserData(config)}${more}`),
    builder: bakeUserData,
    tester: bootTestUserData,
  };
  return { activities: planActivities({ userData }, kept), rendered: () => rendered };
}

const spec = zoneSpec();
const facts = zoneFacts();
const approved = planZone(spec, facts, nodeUserData);
const input = { zone: 'zone03', spec, facts, approvedPlan: approved.hash };

let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.openReal();
  await frame.stopWorker();
});
after(() => frame.close());

test('an approved operation keeps its plan even if the next release renders different user data', async () => {
  const old = release('');
  const next = release('\n');
  await frame.startWorker(undefined, [], old.activities);
  const run = await frame.startRaw('ToyPlanned', { actor: 'alice', environment: 'test', ...input });
  const { id } = await waitForQuestion(run);
  await frame.stopWorker();

  await frame.startWorker(undefined, [], next.activities);
  await control(run, 'decide', { question: id, choice: 'yes' });
  assert.equal(await run.handle.result(), approved.hash);
  await untilStep(run, 'network/subnet-private-c', 'done');
  assert.equal(old.rendered(), approved.machines.length);
  assert.equal(next.rendered(), 0, 'nothing is planned a second time');

  const other = await frame.startRaw('ToyPlanned', { actor: 'alice', environment: 'test', ...input });
  assert.match((await failureOf(other)).message, /plan \w{12} was approved, but plan \w{12} would run/);
  assert.deepEqual(other.cloud.steps('create'), [], 'it must be refused before anything is created');
});

test('an approval for an earlier run does not answer the question of the next run', async () => {
  const { approvedPlan: _, ...unapproved } = { actor: 'alice', environment: 'test', ...input };
  const start = () => frame.startRaw('ToyPlanned', unapproved, undefined, 'create-zone03');
  const first = await start();
  const { id: stale } = await waitForQuestion(first);
  await first.handle.terminate();
  const next = await start();
  const { id } = await waitForQuestion(next);
  const approve = { question: stale, choice: 'approve' };
  assert.match(await refusal(control(next, 'decide', approve)), /the open question is "approve-\w{12}"/);
  assert.equal(await control(next, 'decide', { ...approve, question: id }), 'decided: approve');
  await next.handle.terminate();
});

test('an approval given before the lock was acquired stays valid only if the zone is unchanged', async () => {
  const request = (changed: object, again: object) =>
    ({
      operation: 'create-zone03.2',
      type: 'CreateZone',
      part: ['hash'],
      lease: { none: 'x' },
      input: { ...input, ...changed },
      ...again,
    }) as never;
  const make = (more: string, changed: object, again: object) =>
    new MockActivityEnvironment().run(release(more).activities['plan.make'], request(changed, again));
  const first = await make('', {}, {});
  assert.deepEqual(
    await make('\n', {}, { again: true }),
    first,
    'a different release must not change the plan',
  );
  await assert.rejects(make('', { spec: zoneSpec({ zone: 4 }) }, { again: true }), {
    type: 'Declined',
    message: /the zone has changed since/,
  });
});

test('a retry of the planning on a worker of another release returns the stored plan', async () => {
  const request = {
    operation: 'create-zone03.1',
    type: 'CreateZone',
    input,
    part: [],
    lease: { none: 'x' },
  } as never;
  const make = (more: string) =>
    new MockActivityEnvironment().run(release(more).activities['plan.make'], request);
  const first = await make('');
  assert.deepEqual(await make('\n'), first);
});

test('storing a plan for 100 workers uses fewer concurrent requests than the client has connections', async () => {
  let open = 0;
  let most = 0;
  let all = 0;
  const write = async () => {
    most = Math.max(most, ++open);
    await setImmediate();
    [open, all] = [open - 1, all + 1];
    return true;
  };
  const store = { bucket: 'store', read: async () => undefined, write };
  const { 'plan.make': make } = planMutations(store, {
    userData: { node: nodeUserData },
    sources: {},
  } as never);
  const large = {
    ...input,
    spec: { ...spec, workers: spec.workers.slice(0, 1).map((pool) => ({ ...pool, count: 100 })) },
  };
  const request = {
    operation: 'create-zone03.2',
    type: 'CreateZone',
    input: large,
    part: ['outline'],
  } as never;
  await new MockActivityEnvironment().run(make, request);
  assert.ok(all > 100 && most < 50, `${most} of ${all} at once`);
});
