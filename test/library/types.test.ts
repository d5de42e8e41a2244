import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { format, resolveConfig } from 'prettier';
import { getProgramFromFiles } from 'typescript-json-schema';
import { LIBRARY_TYPES_FILE as path, libraryTypes } from '../../schema/library-types.ts';

test("the library's input and result types are current (to update them: node schema/generate.ts)", async () => {
  const written = await format(libraryTypes(), { ...(await resolveConfig(path)), filepath: path });
  assert.equal(readFileSync(path, 'utf8'), written);
});

test('inline documents are typed', () => {
  const options = { module: 199, moduleResolution: 99, target: 99, strict: true, skipLibCheck: true };
  const file = join(import.meta.dirname, 'inline-documents.ts');
  const program = getProgramFromFiles([file], {
    ...options,
    allowImportingTsExtensions: true,
    noEmit: true,
    types: [],
  });
  const errors = program.getSemanticDiagnostics(program.getSourceFile(file));
  assert.deepEqual(
    errors.map(({ start, messageText }) => [start, messageText]),
    [],
  );
});
