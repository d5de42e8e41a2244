import { chmodSync, copyFileSync, cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { debootstrap, SUITE } from './mmdebstrap.ts';
import type { BuildContext, Package } from './tool.ts';

/** Runs a program that `takeProgram` took into `lib` beside it. */
export const starterOf = (name: string): string => `#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
exec "$here/lib/ld.so" --library-path "$here/lib" "$here/lib/${name}" "$@"
`;

/**
 * One program of a Debian package, for where installing the package would start a service on the computer.
 *
 * @param program its path in the package
 * @param share a folder of the package that it reads, which comes as `share`
 */
export function debianProgram(
  packageName: string,
  program: string,
  seconds: number,
  share?: string,
): Package {
  const name = basename(program);
  const starter = starterOf(name);
  return {
    name,
    version: SUITE,
    seconds,
    from: 'Debian',
    cacheKey: async () => [starter, ...(share === undefined ? [] : [share])],
    make: async (folder, context) => {
      const root = join(folder, 'root');
      try {
        await debootstrap('extract', [packageName], root, context);
        await takeProgram(root, program, join(folder, 'lib'), context);
        if (share !== undefined) cpSync(join(root, share), join(folder, 'share'), { recursive: true });
      } finally {
        rmSync(root, { recursive: true, force: true });
      }
      const file = join(folder, name);
      writeFileSync(file, starter);
      chmodSync(file, 0o755);
    },
  };
}

/** The program, its libraries and the loader that fits them: nothing of the computer's own Debian is asked for. */
export async function takeProgram(
  root: string,
  program: string,
  lib: string,
  context: BuildContext,
): Promise<void> {
  const file = join(root, program);
  const [loader = ''] = globSync(join(root, 'lib/*/ld-linux-*.so.*'));
  const folders = globSync(
    ['lib/*-linux-gnu', 'usr/lib/*-linux-gnu', 'usr/lib/*-linux-gnu/systemd'].map((folder) =>
      join(root, folder),
    ),
  );
  const needed = await context.run(loader, ['--library-path', folders.join(':'), '--list', file]);
  mkdirSync(lib, { recursive: true });
  for (const [, path = ''] of needed.matchAll(/=> (\S+) \(/g)) {
    if (!path.startsWith(`${root}/`))
      throw new Error(`Cannot take "${program}": it needs ${path}, expected Debian's`);
    copyFileSync(path, join(lib, basename(path)));
  }
  copyFileSync(loader, join(lib, 'ld.so'));
  copyFileSync(file, join(lib, basename(program)));
}
