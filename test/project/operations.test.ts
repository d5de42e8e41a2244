/** Every operation needs a fault injection case, a recorded history for replay, and a section in the manual. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { buildProgram } from '../../clients/cli/program.ts';
import { CliCommand } from '../../clients/cli/shared/command.ts';
import { operationCommands } from '../../clients/cli/shared/operation-command.ts';
import { withStartOptions } from '../../clients/cli/shared/operation-options.ts';
import { findSection, REFERENCE, referenceText } from '../../docs/reference/operations/generate.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { OPERATION_TRAITS } from '../../domain/operations/traits.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { loadOperationModule } from '../../planning/plan-operation.ts';
import { PARENT_OPERATIONS } from '../faults/harness/parent-operations.ts';
import { SCENARIO_TYPES } from '../faults/harness/scenarios.ts';
import { DIRECTOR_ROWS, WORKER_ROWS, ZONE_ROWS } from '../faults/harness/zone-rows.ts';
import { PRESENT, recordedHistories } from '../workflows/replay/histories.ts';

const types = Object.keys(operations) as OperationType[];

test('the fault injection harness covers every operation', () => {
  const disturbed = new Set([
    ...Object.keys(PARENT_OPERATIONS),
    ...SCENARIO_TYPES,
    // It has no zone. test/kubeadm/node-roll.test.ts kills it at every step.
    'NodeRoll',
    ...[...ZONE_ROWS, ...WORKER_ROWS, ...DIRECTOR_ROWS].flatMap(({ steps }) => steps.map(({ type }) => type)),
  ]);
  assert.deepEqual(
    types.filter((type) => !disturbed.has(type)),
    [],
    'add a row to test/faults/harness/zone-rows.ts',
  );
});

test('every operation has a recorded history of a successful run', () => {
  const recorded = new Set(recordedHistories().map(({ name }) => name));
  assert.deepEqual(
    types.filter((type) => !recorded.has(`${type}-completed`)),
    [],
    'record it: a scene in test/workflows/replay/product-scenes.ts, then node test/workflows/replay/record.ts',
  );
});

test('every operation has a section with a state diagram and its failure behaviour', () => {
  const lacking = types.filter((type) => {
    const about = findSection(type)?.text;
    return about === undefined || !/```mermaid\nstateDiagram/.test(about) || !/fail/i.test(about);
  });
  assert.deepEqual(lacking, [], 'add a section to a page in docs/reference/operations/');
});

test('the operations reference is current (to update it: node docs/reference/operations/generate.ts)', async () => {
  assert.equal(readFileSync(REFERENCE, 'utf8'), await referenceText());
});

test('every operation has a planning module with the same name', async () => {
  for (const type of types) assert.equal(typeof (await loadOperationModule(type)).prepare, 'function', type);
});

test('the traits of operations are current (to update them: npm run docs), and name other operations', () => {
  const traits = types.map((type) => {
    const { approval, everyZone, includes, alsoDoneBy } = operations[type];
    for (const other of [...(includes ?? []), ...(alsoDoneBy ?? [])]) assert.ok(other in operations, other);
    return [type, { approval, everyZone, includes, alsoDoneBy }];
  });
  assert.deepEqual(OPERATION_TRAITS, JSON.parse(JSON.stringify(Object.fromEntries(traits))));
});

test("every argument and option of a command reaches its operation's short input", () => {
  const common = withStartOptions(new CliCommand()).options.map((option) => option.attributeName());
  const ofFrontEnds = [
    ...common,
    'json',
    'context',
    'svg',
    'log',
    'every',
    'cron',
    'timeZone',
    'count',
    'zones',
  ];
  const lost = operationCommands(buildProgram())
    .filter(({ name }) => !name.endsWith('-script'))
    .flatMap((command) =>
      [...command.arguments.map((one) => one.name()), ...command.options.map((one) => one.attributeName())]
        .filter(
          (key) =>
            !ofFrontEnds.includes(key) &&
            !command.types.some((type) => key in operations[type].shortInput.shape),
        )
        .map((key) => `${command.name} ${key}`),
    )
    // The restore of a whole cluster is no workflow.
    .filter((one) => !/^etcd restore (wholeCluster|without|undo|keyFile|store\w*)$/.test(one));
  // Their commands pass these on under another name, or in the zone file.
  assert.deepEqual(
    lost.toSorted((a, b) => a.localeCompare(b)),
    ['image bake recipe-folder', 'pki rotate keys', 'service rm service', 'zone update sshFrom'],
  );
});

test('every schedulable operation accepts a time limit', () => {
  const scheduled = types.filter((type) =>
    (operations[type].startedBy as readonly string[]).includes('schedule'),
  );
  assert.deepEqual(
    scheduled.filter((type) => !('limitMs' in operations[type].input.shape)),
    [],
  );
});

test('resources are tagged with the current release', () => assert.equal(ZONEWRIGHT_VERSION, PRESENT));
