/** Bad short inputs and hand-written inputs are refused before AWS or Temporal is contacted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import type { OperationType } from '../../domain/operations.ts';
import {
  assertUsableWorkflowId,
  isHandWrittenInput,
  parseHandWrittenInput,
} from '../../domain/operations/hand-written-inputs.ts';

const sources = {
  context: { environment: { domain: 'example.com' } },
  temporal: () => assert.fail('connected'),
} as unknown as RequestDependencies;
const zone = 'zone03';
const web = { zone, service: 'web' };

type Case = readonly [type: string, input: object, message: RegExp];

const BAD_SHORT_INPUTS: readonly Case[] = [
  ['toString', {}, /type: "toString" — expected one of BakeAmi/],
  ['EtcdBackupRestore', { zoen: zone }, /zone: \(missing\)[^]*did you mean "zone"/],
  ['NodeRemove', { zone, node: 'worker-1', drainDeadline: 900 }, /drainDeadline: 900 — expected a duration/],
  ['RollingServiceUpdate', web, /image: \(missing\) — expected the new image, or one of/],
  ['RollingServiceUpdate', { ...web, image: 'a:1', soak: 'long' }, /soak: "long" — expected a duration/],
  ['RollingServiceUpdate', { ...web, image: 'a:1', restart: true }, /either "image" or "restart"/],
  ['RollingServiceUpdate', { ...web, instances: 2, rollback: true }, /either "instances" or "rollback"/],
  [
    'RollingServiceUpdate',
    { ...web, restart: true, to: 2 },
    /to: 2 — expected only together with "rollback"/,
  ],
  ['ApplyServices', { zone, remove: 'web', prune: true }, /either "remove" or "prune"/],
  ['ApplyServices', { services: { web: { num_instance: 2 } } }, /"services" in the input[^]*"num_instances"/],
  ['CreateZone', {}, /spec: \(missing\) — expected the contents of a zone file/],
  ['CreateZone', { spec: {}, file: 'zone.yaml' }, /either "spec" or "file"/],
  [
    'CreateZone',
    { spec: { image: { recipe: 'examples/images/zone' } } },
    /only a zone file can name a recipe/,
  ],
  ['UpdateZone', { spec: { resources: [{ file: 'a.yaml' }] } }, /only a zone file can name manifests/],
  ['MaintainEtcd', { zone, task: 'defrag', corrupt: true }, /only with the task "disarm"/],
];

for (const [type, input, message] of BAD_SHORT_INPUTS)
  test(`the short input ${JSON.stringify(input)} of ${type} is refused`, () =>
    assert.rejects(planOperation(sources, type as OperationType, input), { type: 'InvalidInput', message }));

const BAD_HAND_WRITTEN_INPUTS: readonly Case[] = [
  ['CreateZone', { file: 'zone.yaml' }, /contents in "spec": a workflow cannot read your files/],
  ['RollingServiceUpdate', { ...web, file: 'services.yml' }, /contents in "services"/],
  ['RollingServiceUpdate', { ...web, restart: true, supersede: true }, /"queue": true/],
  ['BakeAmi', { recipe: 'my-recipe' }, /cannot read a recipe folder/],
  ['MigrateZone', { zone, image: 'my-recipe' }, /cannot read a recipe folder/],
  ['DestroyZone', { zone, approvedPlan: 'abc' }, /approvedPlan: "abc" — expected no such key/],
  ['DestroyZone', { zone, reason: 'x'.repeat(10_001) }, /a reason within the limit/],
];

for (const [type, input, message] of BAD_HAND_WRITTEN_INPUTS)
  test(`a hand-written input of ${type} with ${Object.keys(input).at(-1)} is refused`, () => {
    assert.throws(() => parseHandWrittenInput(type as OperationType, input), {
      type: 'InvalidInput',
      message,
    });
  });

test('a full input that lacks its environment is still read as a full input', () => {
  assert.equal(isHandWrittenInput('DestroyZone', { zone, actor: 'alice' }), true);
  assert.equal(isHandWrittenInput('DestroyZone', { zone, actor: 'alice', bucket: 'store' }), false);
  assert.equal(isHandWrittenInput('CreateZone', { zone, spec: {}, facts: {} }), false);
  assert.equal(isHandWrittenInput('DestroyZone', zone), false);
});

test('a workflow id must fit into tags and keys, and must not be that of a lock manager or a watch', () => {
  for (const id of [crypto.randomUUID(), 'my_backup', 'nightly-2030-01-31T12:00:00Z'])
    assertUsableWorkflowId(id);
  for (const id of ['a/b', 'a b', 'a*', 'v1.2', 'x'.repeat(101), 'keeper-zone03', 'watch-zone03'])
    assert.throws(() => assertUsableWorkflowId(id), { type: 'InvalidInput' }, id);
});
