/** Assembles the Python programs that run on machines from the files in `python/`. */
import { readFileSync } from 'node:fs';
import { CLEANED_PATHS, INSTALL_FOLDER } from '../domain/image/cleanup-paths.ts';

/** The files do not import each other. Each one uses the names that the files before it define. */
type PythonFile =
  'store' | 'session' | 'install' | 'bake' | 'boot-test' | 'probe' | 'join-host' | 'haproxy-watchdog';

/**
 * Concatenates the files and fills in their placeholders. They are read only when this is called, so a bundle that imports
 * this module without calling it does not need them.
 */
export const pythonProgram = (...files: readonly PythonFile[]): string =>
  files
    .map((file) => `\n${readFileSync(new URL(`python/${file}.py`, import.meta.url), 'utf8')}`)
    .join('\n')
    .replace('"@INSTALL_FOLDER@"', JSON.stringify(INSTALL_FOLDER))
    .replace('"@CLEANED_PATHS@"', JSON.stringify(CLEANED_PATHS));
