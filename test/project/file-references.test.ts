import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { test } from 'node:test';
import { parse as parseYaml } from 'yaml';
import { FILE_REFERENCES, renderFileReference, sectionsOf } from '../../docs/reference/generate-files.ts';
import { FILE_SCHEMAS } from '../../schema/schemas.ts';

for (const reference of FILE_REFERENCES) {
  const page = `docs/reference/${basename(reference.path)}`;
  const schema = FILE_SCHEMAS[reference.schema];

  test(`${page} is current (to update it: npm run docs)`, async () => {
    assert.equal(readFileSync(reference.path, 'utf8'), await renderFileReference(reference));
  });

  test(`every key in ${page} has a description`, () => {
    const keys = sectionsOf(schema).flatMap((section) =>
      section.keys.map((key) => ({ path: `${section.path}.${key.name}`, text: key.schema.description })),
    );
    assert.ok(keys.length > 20, `found only ${keys.length} keys`);
    assert.deepEqual(
      keys.filter(({ text }) => !text).map(({ path }) => path),
      [],
    );
  });

  test(`the example in ${page} is valid`, () => {
    assert.deepEqual(schema.safeParse(parseYaml(reference.example)).error?.issues, undefined);
  });
}
