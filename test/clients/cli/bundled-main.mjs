/** Runs a command from the bundle that the test runner has built. */
import { join } from 'node:path';
import { runBundle } from '../../../bin/run-bundle.mjs';

const folder = process.env.ZONEWRIGHT_TEST_CLI_BUNDLE;
process.argv[1] = join(import.meta.dirname, '../../../clients/cli/main.ts');
await runBundle(folder, folder);
