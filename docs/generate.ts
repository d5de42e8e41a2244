/** Regenerates every generated page and the JSON Schemas. Run it with `npm run docs`. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

const GENERATORS = [
  'schema/operation-traits.ts',
  'schema/generate.ts',
  'docs/reference/operations/generate.ts',
  'docs/pictures/architecture.ts',
  'docs/reference/generate-cli.ts',
  'docs/reference/generate-files.ts',
  'test/runner/gate-duration.ts',
];

for (const generator of GENERATORS)
  execFileSync(process.execPath, [join(import.meta.dirname, '..', generator)], { stdio: 'inherit' });
