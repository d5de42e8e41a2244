/** `npm run mutate [-- FILTER…]`: see docs/develop/mutation-testing.md. */
import { join } from 'node:path';
import * as fc from 'fast-check';
import { mutate } from './mutate.ts';
import { TARGETS } from './targets.ts';

const filters = process.argv.slice(2);
const unknown = filters.find((filter) => !TARGETS.some(({ file }) => file.includes(filter)));
if (unknown !== undefined) {
  console.error(`No file matches "${unknown}"; expected a part of a path in test/mutation/targets.ts`);
  process.exit(2);
}

// Each run draws the same cases, and does not search for a smaller failing case.
process.env['ZONEWRIGHT_SEED'] = '1';
fc.configureGlobal({ seed: 1, endOnFailure: true });
// A test that fails early can leave promises behind.
process.on('unhandledRejection', () => {});

const selected = TARGETS.filter(
  ({ file }) => filters.length === 0 || filters.some((filter) => file.includes(filter)),
);
process.exitCode = (await mutate(join(import.meta.dirname, '../..'), selected)) ? 0 : 1;
