/** Every operation needs a fault injection case, a recorded history for replay, and a section in the manual. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findSection, REFERENCE, referenceText } from '../../docs/reference/operations/generate.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { PARENT_OPERATIONS } from '../operations/harness/parent-operations.ts';
import { SCENARIO_TYPES } from '../operations/harness/scenarios.ts';
import { DIRECTOR_ROWS, WORKER_ROWS, ZONE_ROWS } from '../operations/harness/zone-rows.ts';
import { PRESENT, recordedHistories } from '../replay/histories.ts';

const types = Object.keys(operations) as OperationType[];

test('the fault injection harness covers every operation', () => {
  const disturbed = new Set([
    ...Object.keys(PARENT_OPERATIONS),
    ...SCENARIO_TYPES,
    ...[...ZONE_ROWS, ...WORKER_ROWS, ...DIRECTOR_ROWS].flatMap(({ steps }) => steps.map(({ type }) => type)),
  ]);
  assert.deepEqual(
    types.filter((type) => !disturbed.has(type)),
    [],
    'add a row to test/operations/harness/zone-rows.ts',
  );
});

test('every operation has a recorded history of a successful run', () => {
  const recorded = new Set(recordedHistories().map(({ name }) => name));
  assert.deepEqual(
    types.filter((type) => !recorded.has(`${type}-completed`)),
    [],
    'record it: a scene in test/replay/product-scenes.ts, then node test/replay/record.ts',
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

test('every operation has a request module with the same name', () => {
  const lacking = types
    .map((type) => type.replaceAll(/(?<=[a-z])[A-Z]/g, '-$&').toLowerCase())
    .filter((name) => !existsSync(join(import.meta.dirname, `../../clients/requests/${name}.ts`)));
  assert.deepEqual(lacking, [], 'write clients/requests/<name>.ts');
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
