import assert from 'node:assert/strict';
import { readFileSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { jsonSchemas } from '../../schema/schemas.ts';

const root = join(import.meta.dirname, '../..');
const folder = join(root, 'schema');

test('the JSON Schemas for editors are current (to update them: node schema/generate.ts)', () => {
  const kept = globSync('*.schema.json', { cwd: folder }).map((file) => [
    file.replace('.schema.json', ''),
    JSON.parse(readFileSync(join(folder, file), 'utf8')) as unknown,
  ]);
  assert.deepEqual(Object.fromEntries(kept), JSON.parse(JSON.stringify(jsonSchemas())));
});
