/** What comes with every operation: a way to disturb it, a history that must replay, a page that says how it goes. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { REFERENCE, referenceText } from '../../docs/operations/generate.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { RELEASE } from '../../domain/release.ts';
import { SCENARIO_TYPES } from '../operations/harness/scenarios.ts';
import { DIRECTOR_ROWS, WORKER_ROWS, ZONE_ROWS } from '../operations/harness/zone-rows.ts';
import { PRESENT, recordedHistories } from '../replay/histories.ts';

const types = Object.keys(operations) as OperationType[];
const folder = join(import.meta.dirname, '../../docs/operations');
/** Pages; the title of each names the operations that it is about. */
const pages = globSync('*.md', { cwd: folder }).map((file) => readFileSync(join(folder, file), 'utf8'));

/** It does nothing but by operations that are disturbed here; `test/zone/upgrade.test.ts` kills its workers. */
const IN_PARTS: readonly OperationType[] = ['UpgradeZone'];

test('every operation is disturbed by the harness', () => {
  const disturbed = new Set([
    ...IN_PARTS,
    ...SCENARIO_TYPES,
    ...[...ZONE_ROWS, ...WORKER_ROWS, ...DIRECTOR_ROWS].flatMap(({ steps }) => steps.map(({ type }) => type)),
  ]);
  assert.deepEqual(
    types.filter((type) => !disturbed.has(type)),
    [],
    'add a row to test/operations/harness/zone-rows.ts',
  );
});

test('every operation has a recorded history that ends well', () => {
  const recorded = new Set(recordedHistories().map(({ name }) => name));
  assert.deepEqual(
    types.filter((type) => !recorded.has(`${type}-completed`)),
    [],
    'record it: a scene in test/replay/product-scenes.ts, then node test/replay/record.ts',
  );
});

test('every operation has a page with its states and with what a failure leaves', () => {
  const lacking = types.filter((type) => {
    const about = pages.find((page) => (page.split('\n')[0] ?? '').split(/\W+/).includes(type));
    return about === undefined || !/```mermaid\nstateDiagram/.test(about) || !/fail/i.test(about);
  });
  assert.deepEqual(lacking, [], 'write docs/operations/<name>.md');
});

test('the reference of operations is current (else: node docs/operations/generate.ts)', async () => {
  assert.equal(readFileSync(REFERENCE, 'utf8'), await referenceText());
});

test('every operation has a request of its own name, by which anybody starts it', () => {
  const lacking = types
    .map((type) => type.replaceAll(/(?<=[a-z])[A-Z]/g, '-$&').toLowerCase())
    .filter((name) => !existsSync(join(import.meta.dirname, `../../clients/requests/${name}.ts`)));
  assert.deepEqual(lacking, [], 'write clients/requests/<name>.ts');
});

test('every operation that a schedule may start takes the time that the schedule leaves it', () => {
  const scheduled = types.filter((type) =>
    (operations[type].startedBy as readonly string[]).includes('schedule'),
  );
  assert.deepEqual(
    scheduled.filter((type) => !('limitMs' in operations[type].input.shape)),
    [],
  );
});

test('what operations make is tagged with this release', () => assert.equal(RELEASE, PRESENT));
