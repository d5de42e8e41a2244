import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  dependenciesOf,
  dependencyLayers,
  validateSteps,
  requireOutput,
  output,
  findOutputReferences,
  resolveOutputs,
  type PlannedStep,
  type StepName,
} from '../../domain/plan.ts';

const vpc = (step: string, after: string[] = []): PlannedStep => ({
  step,
  kind: 'vpc',
  name: step,
  plan: { cidr: '10.0.0.0/24' },
  summary: step,
  after,
});
const subnet = (step: string, of: string): PlannedStep => ({
  step,
  kind: 'subnet',
  name: step,
  plan: { vpcId: output(of), cidr: '10.0.0.0/26', availabilityZone: 'us-east-1a' },
  summary: step,
});
const names = (layers: PlannedStep[][]): string[][] => layers.map((layer) => layer.map((step) => step.step));

test('dependencyLayers() puts each step after its explicit dependencies and the steps whose outputs it uses', () => {
  const steps = [subnet('b', 'a'), vpc('a'), vpc('c', ['b']), subnet('d', 'a')];
  assert.deepEqual(names(dependencyLayers(steps)), [['a'], ['b', 'd'], ['c']]);
});

test('dependencyLayers() treats the steps of an earlier plan as done', () => {
  assert.deepEqual(names(dependencyLayers([subnet('b', 'a')], new Set(['a']))), [['b']]);
});

for (const [what, steps, message] of [
  ['a step named twice', [vpc('a'), vpc('a')], /step "a" is named twice/],
  ['an unknown step', [subnet('b', 'nowhere')], /step "b" needs unknown step "nowhere"/],
  ['a cycle', [vpc('a', ['b']), vpc('b', ['a'])], /"a", "b" have a circular dependency/],
] as const) {
  test(`dependencyLayers() refuses ${what}`, () => {
    assert.throws(() => dependencyLayers(steps), message);
  });
}

const ROLE: StepName<'role'> = 'role';
const VPC: StepName<'vpc'> = 'vpc';

test('findOutputReferences() finds outputs at any depth', () => {
  const plan = { a: [output('x')], b: { c: output(ROLE, 'arn') }, d: 1 };
  assert.deepEqual(
    findOutputReferences(plan).map(({ $from, field }) => [$from, field]),
    [
      ['x', 'id'],
      ['role', 'arn'],
    ],
  );
  assert.deepEqual(dependenciesOf({ ...subnet('s', 'x'), after: ['x', 'z'] }), ['x', 'z']);
});

test('resolveOutputs() replaces outputs and leaves the rest', () => {
  const refs = new Map([['role', { id: 'AROA1', arn: 'arn:1' }]]);
  const plan = { a: output(ROLE), b: [output(ROLE, 'arn'), 'text'], c: null };
  assert.deepEqual(resolveOutputs(plan, refs), { a: 'AROA1', b: ['arn:1', 'text'], c: null });
});

test('a plan that uses an output which the resource kind lacks does not compile', () => {
  // @ts-expect-error A VPC has no role name.
  assert.ok(output(VPC, 'roleName'));
  // @ts-expect-error A step of unknown kind has only an id.
  assert.ok(output('somewhere', 'roleName'));
  // @ts-expect-error The step's kind must match the type of its name.
  const mislabelled: PlannedStep = { ...vpc('a'), kind: 'elastic-ip', step: VPC, plan: {} };
  assert.ok(mislabelled);
  const names: StepName<'hosted-zone'> = 'dns/hosted-zone';
  // @ts-expect-error A list cannot be used as a string.
  const misplaced: PlannedStep = { ...vpc('a'), kind: 'vpc', plan: { cidr: output(names, 'nameServers') } };
  assert.ok(misplaced);
});

test("requireOutput() returns a step's output, or names the missing one", () => {
  const refs = new Map([['role', { id: 'AROA1', roleName: 'a' }]]);
  assert.equal(requireOutput(refs, ROLE), 'AROA1');
  assert.equal(requireOutput(refs, ROLE, 'roleName'), 'a');
  assert.throws(
    () => requireOutput(refs, ROLE, 'arn'),
    /Cannot use "arn" of step "role": the step has no such output/,
  );
  assert.throws(() => requireOutput(refs, 'nowhere'), /"id" of step "nowhere"/);
});

const subnetUsing = (field: string): PlannedStep => ({
  step: 'b',
  kind: 'subnet',
  name: 'b',
  summary: 'b',
  plan: { vpcId: { $from: 'a', field }, cidr: '10.0.0.0/26', availabilityZone: 'us-east-1a' },
});

test('validateSteps() refuses a plan that uses an output which no step or existing resource provides', () => {
  validateSteps([vpc('a'), subnetUsing('id')]);
  assert.throws(
    () => validateSteps([vpc('a'), subnetUsing('arn')]),
    /step "b": it uses "arn" of step "a", which its kind "vpc"/,
  );
  assert.throws(() => validateSteps([subnetUsing('id')]), /needs unknown step "a"/);
  validateSteps([subnetUsing('arn')], new Map([['a', { id: 'vpc-1', arn: 'arn:1' }]]));
  assert.throws(
    () => validateSteps([subnetUsing('arn')], new Map([['a', { id: 'vpc-1' }]])),
    /"arn" of step "a", which the existing resource does not have/,
  );
});
