/** What an operation does follows from the plan that was approved, whatever a later release would plan. */
import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { planMutations } from '../../activities/operation/plan-mutations.ts';
import type { MachineConfigInput } from '../../domain/machine-config.ts';
import { planZone } from '../../domain/zone/operations/create.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { asked, control, failureOf, Frame, refusal, untilStep } from './frame.ts';
import { keptPlans } from './kept-plans.ts';

const kept = new Map<string, string>();

/** Activities of a release that adds something to what machines are told. */
function release(more: string) {
  let rendered = 0;
  const userData = {
    node: (config: MachineConfigInput) => (rendered++, `${nodeUserData(config)}${more}`),
    builder: bakeUserData,
    tester: bootTestUserData,
  };
  return { activities: keptPlans({ userData }, kept), rendered: () => rendered };
}

const [spec, facts] = [zoneSpec(), zoneFacts()];
const approved = planZone(spec, facts, nodeUserData);
const input = { zone: 'zone03', spec, facts, approvedPlan: approved.hash };

let frame: Frame;
before(async () => {
  frame = await Frame.openReal();
  await frame.stopWorker();
});
after(() => frame.close());

test('an approved operation goes on by its plan although the next release renders one byte more', async () => {
  const [old, next] = [release(''), release('\n')];
  await frame.startWorker(undefined, [], old.activities);
  const run = await frame.startRaw('ToyPlanned', { actor: 'alice', environment: 'test', ...input });
  const { id } = await asked(run);
  await frame.stopWorker();

  await frame.startWorker(undefined, [], next.activities);
  await control(run, 'decide', { question: id, choice: 'yes' });
  assert.equal(await run.handle.result(), approved.hash);
  await untilStep(run, 'network/subnet-private-c', 'done');
  assert.equal(old.rendered(), approved.machines.length);
  assert.equal(next.rendered(), 0, 'nothing is planned a second time');

  const other = await frame.startRaw('ToyPlanned', { actor: 'alice', environment: 'test', ...input });
  assert.match((await failureOf(other)).message, /plan \w{12} was approved, but plan \w{12} would run/);
  assert.deepEqual(other.cloud.steps('create'), [], 'refused before anything is made');
});

test('an approval is of one plan and of one run: given for an earlier run, it meets no question of the next', async () => {
  const { approvedPlan: _, ...unapproved } = { actor: 'alice', environment: 'test', ...input };
  const start = () => frame.startRaw('ToyPlanned', unapproved, undefined, 'create-zone03');
  const first = await start();
  const { id: stale } = await asked(first);
  await first.handle.terminate();
  const next = await start();
  const { id } = await asked(next);
  const approve = { question: stale, choice: 'approve' };
  assert.match(await refusal(control(next, 'decide', approve)), /the open question is "approve-\w{12}"/);
  assert.equal(await control(next, 'decide', { ...approve, question: id }), 'decided: approve');
  await next.handle.terminate();
});

test('what was approved before others worked on the zone holds as long as the zone is as it was', async () => {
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
  assert.deepEqual(await make('\n', {}, { again: true }), first, 'another release plans otherwise');
  await assert.rejects(make('', { spec: zoneSpec({ zone: 4 }) }, { again: true }), {
    type: 'Declined',
    message: /the zone has changed since/,
  });
});

test('a plan that is asked for again, of a worker of another release, is the one that is kept', async () => {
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

test('a plan for a hundred workers never asks the store more than its client has connections for', async () => {
  let [open, most, all] = [0, 0, 0];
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
