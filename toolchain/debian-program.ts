import { chmodSync, copyFileSync, cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unpackDebianPackages, DEBIAN_SUITE } from './debian-archive.ts';
import type { BuildContext, ToolPackage } from './tool.ts';

/**
 * A wrapper script that runs a program from the adjacent `lib` folder, using the loader and libraries copied there. The
 * program gets the wrapper as `argv[0]`, because HAProxy executes that to reload. The script must not start a
 * subprocess: while waiting for it, the shell would also reap HAProxy's old worker, which the master then lists forever.
 */
export const wrapperScript = (name: string): string => `#!/bin/sh
here=\${0%/*}
exec "$here/lib/ld.so" --argv0 "$0" --library-path "$here/lib" "$here/lib/${name}" "$@"
`;

/**
 * Extracts one program from a Debian package, for packages whose installation would start a service on the host.
 *
 * @param program the program's path in the package
 * @param share a data folder in the package that the program needs; it is copied to `share`
 */
export function debianProgram(
  packageName: string,
  program: string,
  seconds: number,
  share?: string,
): ToolPackage {
  const name = basename(program);
  const wrapper = wrapperScript(name);
  return {
    name,
    version: DEBIAN_SUITE,
    seconds,
    from: 'Debian',
    cacheKey: async () => [wrapper, ...(share === undefined ? [] : [share])],
    make: async (folder, context) => {
      const root = join(folder, 'root');
      try {
        await unpackDebianPackages([packageName], root, context);
        await copyProgramWithLibraries(root, program, join(folder, 'lib'), context);
        if (share !== undefined) cpSync(join(root, share), join(folder, 'share'), { recursive: true });
      } finally {
        rmSync(root, { recursive: true, force: true });
      }
      const file = join(folder, name);
      writeFileSync(file, wrapper);
      chmodSync(file, 0o755);
    },
  };
}

/** Copies a program with its libraries and matching loader into `lib`, so it does not depend on the host's libraries. */
export async function copyProgramWithLibraries(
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
      throw new Error(
        `Cannot extract "${program}": its library ${path} is not in the unpacked Debian packages`,
      );
    copyFileSync(path, join(lib, basename(path)));
  }
  copyFileSync(loader, join(lib, 'ld.so'));
  copyFileSync(file, join(lib, basename(program)));
}
