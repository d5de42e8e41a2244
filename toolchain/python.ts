/** Installs packages from PyPI using a committed lock file. pip rejects any file whose hash is not listed. */
import { globSync, readFileSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { unpackPackages } from './debian-archive.ts';
import { installPackages } from './debian.ts';
import type { BuildContext } from './tool.ts';

const MINIMUM = [3, 10] as const;

/** @param name a lock file in `python/`, or an absolute path; both without `.txt` */
const pipLockFilePath = (name: string): string => resolve(import.meta.dirname, 'python', `${name}.txt`);
export const readPipLockFile = (name: string): string => readFileSync(pipLockFilePath(name), 'utf8');

export interface Python {
  readonly executable: string;
  /** The major and minor version, such as `3.11`, which determines the wheels to install. */
  readonly version: string;
}

/** Finds a suitable Python. Returns the interpreter itself, not a version manager's shim. */
export async function findPython(context: BuildContext): Promise<Python | undefined> {
  const script = 'import sys; print(sys.executable, *sys.version_info[:2])';
  for (const command of ['python3', '/usr/bin/python3']) {
    const output = await context.run(command, ['-c', script]).catch(() => undefined);
    const [executable, major, minor] = output?.trim().split(' ') ?? [];
    if (executable && Number(major) === MINIMUM[0] && Number(minor) >= MINIMUM[1]) {
      return { executable, version: `${major}.${minor}` };
    }
  }
  return undefined;
}

/** Like `findPython`, but installs Python from Debian if none is found. */
export async function ensurePython(context: BuildContext): Promise<Python> {
  const present = await findPython(context);
  if (present) return present;
  await installPackages(['python3-venv'], context);
  const installed = await findPython(context);
  if (!installed) throw new Error(`no Python ${MINIMUM.join('.')} or later was found`);
  return installed;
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
    const [command, ...pip] = await obtainPip(python, environment, context);
    await context.run(
      command,
      [
        ...pip,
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

/** Returns the command line of a pip in `folder`. Debian packages pip separately, and a user may be unable to install it. */
async function obtainPip(
  { executable }: Python,
  folder: string,
  context: BuildContext,
): Promise<[string, ...string[]]> {
  try {
    await context.run(executable, ['-m', 'venv', folder]);
    return [join(folder, 'bin', 'pip')];
  } catch {
    rmSync(folder, { recursive: true, force: true });
    await unpackPackages(['python3-pip-whl'], folder, context);
    const [wheel = ''] = globSync('usr/share/python-wheels/pip-*.whl', { cwd: folder });
    return [executable, join(folder, wheel, 'pip')];
  }
}
