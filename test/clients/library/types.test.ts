import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { format, resolveConfig } from 'prettier';
import { LIBRARY_TYPES_FILE as path, libraryTypes } from '../../../schema/library-types.ts';

test("the library's input and result types are current (to update them: node schema/generate.ts)", async () => {
  const written = await format(libraryTypes(), { ...(await resolveConfig(path)), filepath: path });
  assert.equal(readFileSync(path, 'utf8'), written);
});
