/** Installs prebuilt programs from conda-forge, if micromamba is on PATH. micromamba verifies the downloads. */
import { mkdirSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { cacheRoot } from './cache-folder.ts';
import { withLock } from './lock.ts';
import { executablesOnPath } from './on-path.ts';
import { platformName } from './platform.ts';
import type { ToolPackage } from './tool.ts';

const SUBDIRS: Readonly<Record<string, string>> = {
  'linux-amd64': 'linux-64',
  'linux-arm64': 'linux-aarch64',
  'darwin-amd64': 'osx-64',
  'darwin-arm64': 'osx-arm64',
};

export class NoMicromambaError extends Error {}

export interface CondaOptions {
  readonly name: string;
  readonly version: string;
  /** The conda packages to install, all at `version`. */
  readonly packages: readonly string[];
  /** Destination paths in the cached folder. Each program is taken by name from the environment's `bin`. */
  readonly programs: readonly string[];
  /** True if the programs need the environment's libraries. Such a program cannot be copied into an image. */
  readonly keepEnvironment?: boolean;
}

export function condaPackage({
  name,
  version,
  packages,
  programs,
  keepEnvironment,
}: CondaOptions): ToolPackage {
  return {
    name,
    version,
    from: 'conda-forge',
    seconds: 10,
    crossPlatform: keepEnvironment !== true,
    cacheKey: async () => [...packages, ...programs],
    make: async (folder, context, finalFolder) => {
      const [micromamba] = executablesOnPath('micromamba');
      if (micromamba === undefined) throw new NoMicromambaError('micromamba is not on PATH');
      const subdir = SUBDIRS[platformName(context.platform)];
      if (subdir === undefined) throw new Error(`no packages for ${platformName(context.platform)}`);
      const root = join(cacheRoot(), 'conda');
      const environment = join(folder, 'env');
      const args = [
        'create',
        '--yes',
        '--override-channels',
        '--channel=conda-forge',
        `--platform=${subdir}`,
        `--root-prefix=${root}`,
        `--prefix=${environment}`,
        keepEnvironment ? `--relocate-prefix=${join(finalFolder, 'env')}` : '--no-deps',
        ...packages.map((one) => `${one}==${version}`),
      ];
      const create = (): Promise<string> =>
        context.run(micromamba, args, { message: `installing ${version} from conda-forge` });
      await withLock(`${root}.lock`, create, { signal: context.signal });
      for (const program of programs) placeProgram(folder, program, keepEnvironment === true);
      if (keepEnvironment !== true) rmSync(environment, { recursive: true });
    },
  };
}

function placeProgram(folder: string, program: string, asLink: boolean): void {
  const to = join(folder, program);
  const from = join(folder, 'env/bin', basename(program));
  mkdirSync(dirname(to), { recursive: true });
  if (asLink) symlinkSync(relative(dirname(to), from), to);
  else renameSync(realpathSync(from), to);
}
