/**
 * Generates the JSON Schemas in this folder and `docs/reference/json.md`. Run `node schema/generate.ts`. Tests fail if the
 * generated files are out of date.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatGenerated } from './format-generated.ts';
import { jsonPage } from './json-page.ts';
import { LIBRARY_TYPES_FILE, libraryTypes } from './library-types.ts';
import { jsonSchemas } from './schemas.ts';

async function write(path: string, text: string): Promise<void> {
  await writeFile(path, await formatGenerated(text, path));
}

for (const [name, schema] of Object.entries(jsonSchemas())) {
  await write(join(import.meta.dirname, `${name}.schema.json`), JSON.stringify(schema));
}
await write(join(import.meta.dirname, '../docs/reference/json.md'), jsonPage());
await write(LIBRARY_TYPES_FILE, libraryTypes());
