/** `npm run record-release`: records the samples of the version in `package.json`. See `docs/develop/releasing.md`. */
import { join, relative } from 'node:path';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { recordRelease } from './record.ts';
import { RELEASES, ROOT } from './surface.ts';

const folder = join(RELEASES, ZONEWRIGHT_VERSION);
try {
  await recordRelease(folder, join(ROOT, 'test/fixtures/histories', ZONEWRIGHT_VERSION));
  process.stdout.write(`Recorded ${relative(ROOT, folder)}\n`);
} catch (error) {
  process.stderr.write(`error: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
