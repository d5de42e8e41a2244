import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findPython, installLocked, needPython, readLock } from './python.ts';
import type { Tool } from './tool.ts';

export interface PythonServer {
  /** Of its lock file, too. */
  readonly name: string;
  readonly version: string;
  readonly command: string;
  /** Python that runs it. */
  readonly main: string;
}

/** Finds its packages beside itself, since the folder is renamed once it is whole. */
const starter = (python: string, main: string): string => `#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
export PYTHONNOUSERSITE=1 PYTHONDONTWRITEBYTECODE=1 PYTHONPATH="$here/../packages"
exec ${python} -c '${main}' "$@"
`;

/** A server from PyPI, with the packages of its lock file. */
export function pythonServer({ name, version, command, main }: PythonServer): Tool {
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
          seconds: 60,
          from: 'PyPI',
          prepare: async (context) => void (await needPython(context)),
          cacheKey: async (context) => {
            const python = await findPython(context);
            return [readLock(name), starter(python?.executable ?? '', main), python?.version ?? 'no python'];
          },
          make: async (folder, context) => {
            const python = await needPython(context);
            await installLocked(name, join(folder, 'packages'), python, context);
            mkdirSync(join(folder, 'bin'));
            const file = join(folder, 'bin', command);
            writeFileSync(file, starter(python.executable, main));
            chmodSync(file, 0o755);
          },
        },
      ],
    },
  };
}
