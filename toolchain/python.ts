/** Installs packages from PyPI using a committed lock file. pip rejects any file whose hash is not listed. */
import { readFileSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import type { BuildContext } from './tool.ts';
import { versionAtLeast } from './on-path.ts';

const MINIMUM = '3.15';

/** @param name a lock file in `python/`, or an absolute path; both without `.txt` */
const pipLockFilePath = (name: string): string => resolve(import.meta.dirname, 'python', `${name}.txt`);
export const readPipLockFile = (name: string): string => readFileSync(pipLockFilePath(name), 'utf8');

export interface Python {
  readonly executable: string;
  /** The major and minor version, such as `3.15`, which determines the wheels to install. */
  readonly version: string;
}

/** Finds a recent enough `python3` on PATH. Returns the interpreter itself, not a version manager's shim. */
export async function findPython(context: BuildContext): Promise<Python | undefined> {
  const script = 'import sys; print(sys.executable); print(*sys.version_info[:2], sep=".")';
  const output = await context.run('python3', ['-c', script]).catch(() => '');
  const [executable, version] = output.trim().split('\n');
  return executable && version && versionAtLeast(MINIMUM)(version) ? { executable, version } : undefined;
}

export async function requirePython(context: BuildContext): Promise<Python> {
  const python = await findPython(context);
  if (python === undefined) throw new Error(`it needs Python ${MINIMUM} or later as "python3" on PATH`);
  return python;
}

/**
 * Installs the lock file's packages into `folder`, which may be moved afterwards.
 *
 * @param runBy version of the Python that will run them
 */
export async function installFromPipLockFile(
  lock: string,
  folder: string,
  python: Python,
  context: BuildContext,
  runBy = python.version,
): Promise<void> {
  const environment = `${folder}.venv`;
  const message = `installing ${basename(lock)} from PyPI`;
  try {
    await context.run(python.executable, ['-m', 'venv', environment]);
    await context.run(
      join(environment, 'bin/pip'),
      [
        'install',
        '--quiet',
        '--no-input',
        '--no-deps',
        // Python compiles the few modules that are used when it first imports them.
        '--no-compile',
        '--require-hashes',
        `--python-version=${runBy}`,
        '--target',
        folder,
        '-r',
        pipLockFilePath(lock),
      ],
      { message },
    );
  } finally {
    rmSync(environment, { recursive: true, force: true });
  }
}
