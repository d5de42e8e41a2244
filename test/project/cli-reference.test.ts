import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { CLI_REFERENCE, renderCliReference } from '../../docs/reference/generate-cli.ts';

test('docs/reference/cli.md is current (to update it: node docs/reference/generate-cli.ts)', async () => {
  assert.equal(readFileSync(CLI_REFERENCE, 'utf8'), await renderCliReference());
});
