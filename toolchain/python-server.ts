import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findPython, installLocked, needPython, readLock } from './python.ts';
import type { Tool } from './tool.ts';

export interface PythonServer {
  /** Of its lock file, too. */
  readonly name: string;
  readonly version: string;
  /** As PyPI knows it, with its extras. */
  readonly requirement: string;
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
export function pythonServer({ name, version, requirement, command, main }: PythonServer): Tool {
  const path = `/opt/${name}/bin`;
  return {
    name,
    version,
    source: {
      kind: 'parcel',
      file: `bin/${command}`,
      parcel: {
        ...{ name, version, seconds: 60, downloads: [] },
        prepare: async (kitchen) => void (await needPython(kitchen)),
        ingredients: async (kitchen) => {
          const python = await findPython(kitchen);
          return [readLock(name), starter(python?.executable ?? '', main), python?.version ?? 'no python'];
        },
        make: async (folder, kitchen) => {
          const python = await needPython(kitchen);
          await installLocked(name, join(folder, 'packages'), python, kitchen);
          mkdirSync(join(folder, 'bin'));
          const file = join(folder, 'bin', command);
          writeFileSync(file, starter(python.executable, main));
          chmodSync(file, 0o755);
        },
      },
    },
    install: `python3 -m venv /opt/${name} && ${path}/pip install '${requirement}==${version}' && export ZONEWRIGHT_${name.toUpperCase()}=${path}/${command}`,
  };
}
