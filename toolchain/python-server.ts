import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findPython, installFromPipLockFile, requirePython, readPipLockFile } from './python.ts';
import type { Tool } from './tool.ts';

export interface PythonServer {
  readonly name: string;
  /** The pip lock file. Default: the name. */
  readonly lock?: string;
  readonly version: string;
  readonly command: string;
  /** Python code that starts the server. */
  readonly main: string;
}

/** The wrapper script. It locates its packages relative to itself, because the folder is renamed after the build. */
const wrapperScript = (python: string, main: string): string => `#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
export PYTHONNOUSERSITE=1 PYTHONDONTWRITEBYTECODE= PYTHONPATH="$here/../packages"
exec ${python} -c '${main}' "$@"
`;

/** A server from PyPI, installed from its lock file. */
export function pythonServer({ name, lock = name, version, command, main }: PythonServer): Tool {
  return {
    name,
    version,
    source: {
      kind: 'packages',
      file: `bin/${command}`,
      packages: [
        {
          name,
          version,
          seconds: 25,
          from: 'PyPI',
          cacheKey: async (context) => {
            const python = await findPython(context);
            return [
              readPipLockFile(lock),
              wrapperScript(python?.executable ?? '', main),
              python?.version ?? 'no python',
            ];
          },
          make: async (folder, context) => {
            const python = await requirePython(context);
            await installFromPipLockFile(lock, join(folder, 'packages'), python, context);
            mkdirSync(join(folder, 'bin'));
            const file = join(folder, 'bin', command);
            writeFileSync(file, wrapperScript(python.executable, main));
            chmodSync(file, 0o755);
          },
        },
      ],
    },
  };
}
