/** Checks the examples of docs/reference/inputs.md against the JSON Schemas, and against the validation that the workflows use. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { z } from 'zod';
import { readServices } from '../../planning/services/read-services.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import {
  isHandWrittenInput,
  parseHandWrittenInput,
  startOptionsSchema,
} from '../../domain/operations/hand-written-inputs.ts';
import { jsonSchemas } from '../../schema/schemas.ts';

const page = readFileSync(join(import.meta.dirname, '../../docs/reference/inputs.md'), 'utf8');
const schemas = jsonSchemas() as Record<string, z.core.JSONSchema.JSONSchema>;

const COMMAND = /--type (\w+)[^']*'(.*)'/g;
const TABLE_ROW = /^\| (\[.*?\)) .*`(\{.*\})`/gm;
const CODE_BLOCK = /^(\[.*):\n\n```json\n([^`]*)```/gm;

const examples = [
  ...[...page.matchAll(COMMAND)].map(([, type, json]) => ({ type, json })),
  ...[...page.matchAll(TABLE_ROW), ...page.matchAll(CODE_BLOCK)].flatMap(([, links = '', json]) =>
    [...links.matchAll(/schema\/(\w+)\.input/g)].map(([, type]) => ({ type, json })),
  ),
].map(({ type, json = '' }) => ({
  type: type as OperationType,
  input: JSON.parse(json) as Record<string, object>,
}));

/** Validates with an input's JSON Schema, following its references to the schemas of files. */
function assertMatchesJsonSchema(type: OperationType, input: Record<string, object>): void {
  const { properties = {}, ...schema } = schemas[`${type}.input`] ?? assert.fail(`no schema of ${type}`);
  const own = Object.entries(properties).map(([key, property]) => {
    if (typeof property !== 'object' || property.$ref === undefined) return [key, property];
    const file = schemas[property.$ref.replace('.schema.json', '')] ?? assert.fail(property.$ref);
    if (key in input) z.fromJSONSchema(file).parse(input[key]);
    return [key, { type: 'object' }];
  });
  z.fromJSONSchema({ ...schema, properties: Object.fromEntries(own) }).parse(input);
}

test('every operation has an example, and every option is documented', () => {
  // No input can start a NodeRoll.
  assert.deepEqual(
    new Set([...examples.map(({ type }) => type), 'NodeRoll']),
    new Set(Object.keys(operations)),
  );
  for (const key of Object.keys(startOptionsSchema.shape)) assert.ok(page.includes(`| \`${key}\``), key);
});

test('every example matches its JSON Schema, and a misspelt key does not', () => {
  for (const { type, input } of examples) {
    assertMatchesJsonSchema(type, input);
    assert.throws(() => assertMatchesJsonSchema(type, { ...input, zoen: {} }), /zoen/, type);
  }
});

test('the workflows accept every example', async () => {
  for (const { type, input } of examples) {
    assert.ok(isHandWrittenInput(type, input), type);
    parseHandWrittenInput(type, input);
    if (input['spec']) await readZoneSpec({ name: type, contents: input['spec'] });
    if (input['services']) await readServices({ name: type, contents: input['services'] });
  }
});

test('every key of an input has a description', () => {
  for (const type of Object.keys(operations))
    for (const [key, property] of Object.entries(schemas[`${type}.input`]?.properties ?? {}))
      assert.ok(typeof property === 'object' && property.description, `${type}: ${key}`);
});
