import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  waitForQuestion,
  control,
  failureOf,
  ToyRuntime,
  progress,
  untilStep,
  type Run,
} from './toy-runtime.ts';
import { dependenciesOf, dependencyLayers } from '../../domain/plan.ts';
import { toyPlan } from './toys.ts';

let frame: ToyRuntime;
before(async () => {
  frame = await ToyRuntime.open();
});
after(() => frame.close());

const layers = dependencyLayers(toyPlan).map((layer) => layer.map(({ step }) => step));
const layerOf = (step: string): number => layers.findIndex((layer) => layer.includes(step));
const needs = (step: string, other: string): boolean => {
  const planned = toyPlan.find((one) => one.step === step);
  const direct = planned ? dependenciesOf(planned) : [];
  return direct.includes(other) || direct.some((one) => needs(one, other));
};
const createOf = (name: string): string =>
  `${toyPlan.find(({ step }) => step === name)?.kind}.create ${name}`;

/** Asserts that every started step was undone once, in reverse dependency order. */
function assertUndoneInReverse({ cloud }: Run): void {
  const undone = cloud.steps('delete');
  assert.deepEqual(undone.toSorted(), [...new Set(cloud.steps('create'))].toSorted());
  const depths = undone.map(layerOf);
  assert.deepEqual(
    depths,
    depths.toSorted((a, b) => b - a),
  );
  const firstUndo = cloud.events.findIndex((event) => /^began \S+\.delete /.test(event));
  assert.ok(
    cloud.events.findLastIndex((event) => /\.create /.test(event)) < firstUndo,
    'an undo started before the last creation ended',
  );
}

for (const { step } of toyPlan) {
  for (const when of ['before', 'after'] as const) {
    test(`a step that fails ${when} its effect is rolled back: ${step}`, async () => {
      const call = createOf(step);
      const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) =>
        cloud.fail(call, { when, type: 'CloudRefused' }),
      );
      const failure = await failureOf(run);
      assert.equal(failure.type, 'CloudRefused');
      assert.equal(failure.message, `${call}: CloudRefused (everything was undone)`);
      assertUndoneInReverse(run);
      assert.equal(run.cloud.count(call), 1, 'a non-retryable failure must not be retried');
      for (const begun of run.cloud.steps('create')) assert.ok(!needs(begun, step), `${begun} was begun`);
      assert.deepEqual([...run.cloud.things], []);
      assert.ok(run.cloud.count('sweep') >= 2);
      const [record, ...more] = run.cloud.records;
      assert.deepEqual(more, []);
      const { outcome, error, left } = record?.content ?? {};
      assert.deepEqual([outcome, error, left], ['rolled back', `${call}: CloudRefused`, []]);
      const states = new Map((await progress(run)).steps.map((view) => [view.step, view.state]));
      for (const begun of run.cloud.steps('create')) assert.equal(states.get(begun), 'undone');
    });
  }
}

test('no step starts after a failure, even one that does not depend on the failed step', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) =>
    cloud.fail(createOf('role'), { type: 'CloudRefused' }),
  );
  const vpc = run.cloud.hold(createOf('vpc'));
  await vpc.began;
  await untilStep(run, 'role', 'failed');
  vpc.release();
  await failureOf(run);
  assert.deepEqual(run.cloud.steps('create').toSorted(), ['role', 'vpc']);
  assertUndoneInReverse(run);
});

test('the operation fails with the first of several failures', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    for (const step of ['vpc', 'role']) cloud.fail(createOf(step), { type: 'CloudRefused' });
  });
  const vpc = run.cloud.hold(createOf('vpc'));
  await untilStep(run, 'role', 'failed');
  vpc.release();
  assert.match((await failureOf(run)).message, /^role.create role: CloudRefused/);
});

test('an undo that fails permanently is reported, and the other steps are still undone', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('machine'), { type: 'CloudRefused' });
    cloud.fail('subnet.delete subnet-a', { type: 'ForeignResource' });
    cloud.sticky = true;
  });
  const failure = await failureOf(run);
  assert.equal(failure.type, 'Leftover');
  assert.match(failure.message, /cannot undo "subnet-a"; still there: subnet subnet-a-\d/);
  assert.deepEqual((failure.details as [{ stuck: string[] }])[0].stuck, ['subnet-a']);
  assert.deepEqual(
    [...run.cloud.things.values()].map(({ step }) => step),
    ['subnet-a'],
  );
  const view = (await progress(run)).steps.find(({ step }) => step === 'subnet-a');
  assert.equal(view?.state, 'left');
  assert.equal(view?.error, 'subnet.delete subnet-a: ForeignResource');
});

test('a shared resource survives a roll-back', async () => {
  const run = await frame.start('ToyZone', { shared: true, onFailure: 'roll-back' }, (cloud) =>
    cloud.fail(createOf('machine'), { type: 'CloudRefused' }),
  );
  assert.equal((await failureOf(run)).type, 'CloudRefused');
  assert.deepEqual(
    [...run.cloud.things.values()].map(({ step }) => step),
    ['name-servers'],
  );
});

test('the sweep does not delete a foreign resource', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.late.push(['vpc-planted']);
    cloud.fail(createOf('vpc'), { type: 'ForeignResource', details: { ids: ['vpc-planted'] } });
  });
  assert.equal((await failureOf(run)).type, 'ForeignResource');
  assert.deepEqual([...run.cloud.things.keys()], ['vpc-planted']);
});

test('an undo keeps being retried while the cloud is unavailable', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('group'), { type: 'CloudRefused' });
    cloud.fail('vpc.delete vpc', { type: 'CloudUnavailable', retryable: true, times: 40 });
  });
  assert.equal((await failureOf(run)).type, 'CloudRefused');
  assert.equal(run.cloud.count('vpc.delete vpc'), 41);
  assert.deepEqual([...run.cloud.things], []);
});

test('a resource that appears late is deleted, and the sweep is repeated', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('vpc'), { type: 'CloudRefused' });
    cloud.late.push([], ['vpc-late']);
  });
  assert.equal((await failureOf(run)).type, 'CloudRefused');
  assert.equal(run.cloud.count('sweep'), 4);
  assert.deepEqual([...run.cloud.things], []);
});

test('the rollback ends only after two consecutive sweeps find nothing', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('vpc'), { type: 'CloudRefused' });
    cloud.late.push(['vpc-1'], ['vpc-2'], ['vpc-3'], []);
  });
  assert.equal((await failureOf(run)).type, 'CloudRefused');
  assert.equal(run.cloud.count('sweep'), 5);
});

test('a resource that cannot be deleted is named in the failure', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('vpc'), { type: 'CloudRefused' });
    cloud.late.push(['vpc-late']);
    cloud.sticky = true;
  });
  const failure = await failureOf(run);
  assert.equal(failure.type, 'Leftover');
  assert.match(failure.message, /still there: vpc vpc-late/);
  assert.deepEqual(run.cloud.records[0]?.content['left'], ['vpc vpc-late']);
});

test('a failed sweep is reported as a possible leftover', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('vpc'), { type: 'CloudRefused' });
    cloud.fail('sweep', { type: 'CloudRefused' });
  });
  const failure = await failureOf(run);
  assert.equal(failure.type, 'Leftover');
  assert.match(failure.message, /sweep: CloudRefused/);
  assert.equal(run.cloud.count('record.write'), 1);
});

test('a failure keeps its own type when its record cannot be written', async () => {
  const run = await frame.start('ToyZone', { onFailure: 'roll-back' }, (cloud) => {
    cloud.fail(createOf('vpc'), { type: 'ForeignResource' });
    cloud.fail('record.write', { type: 'CloudRefused' });
  });
  assert.equal((await failureOf(run)).type, 'ForeignResource');
  assert.deepEqual([...run.cloud.things], []);
});

test('the rollback starts only after all running steps have ended', async () => {
  const run = await frame.start('ToyTwins', { onFailure: 'roll-back' }, (cloud) =>
    cloud.fail('vpc.create vpc', { type: 'CloudRefused' }),
  );
  const role = run.cloud.hold('role.create role');
  await role.began;
  setTimeout(() => role.release(), 300);
  await failureOf(run);
  assertUndoneInReverse(run);
  assert.deepEqual([...run.cloud.things], []);
});

for (const type of ['MachineFailed', 'Broken'])
  test(`a resource whose readiness check fails with ${type} is deleted before it is recreated`, async () => {
    const run = await frame.start('ToyZone', {}, (cloud) => cloud.fail('instance.ready machine', { type }));
    const question = await waitForQuestion(run);
    assert.deepEqual(run.cloud.calls.slice(-1), ['instance.delete machine']);
    await control(run, 'decide', { question: question.id, choice: 'retry' });
    await run.handle.result();
    const after = run.cloud.calls.slice(run.cloud.calls.indexOf('instance.delete machine'));
    assert.deepEqual(after.slice(1, 3), ['instance.create machine#2', 'instance.ready machine#2']);
    assert.deepEqual(
      [...run.cloud.things.values()]
        .filter(({ step }) => step === 'machine')
        .map(({ incarnation }) => incarnation),
      [2],
    );
  });

test('a machine failure found by a query is handled by the enclosing step that created the machine', async () => {
  const run = await frame.start('ToyBake', {}, (cloud) =>
    cloud.fail('toy.look', { type: 'MachineFailed', times: 1 }),
  );
  const question = await waitForQuestion(run);
  assert.equal(question.text, '"bake" failed: toy.look: MachineFailed');
  await control(run, 'decide', { question: question.id, choice: 'retry' });
  await run.handle.result();
  assert.deepEqual(run.cloud.steps('create'), ['scaffold', 'scaffold#2']);
  assert.deepEqual(run.cloud.steps('delete').toSorted(), ['scaffold', 'scaffold#2']);
  assert.deepEqual([...run.cloud.things], []);
});
