import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { formatGenerated } from '../../schema/format-generated.ts';
import { jsonPage } from '../../schema/json-page.ts';

test('docs/reference/json.md matches the types (to update it: node schema/generate.ts)', async () => {
  const path = join(import.meta.dirname, '../../docs/reference/json.md');
  const written = await formatGenerated(jsonPage(), path);
  assert.equal(readFileSync(path, 'utf8'), written);
});
