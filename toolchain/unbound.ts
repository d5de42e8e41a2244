import { debianProgram } from './debian-program.ts';
import type { Tool } from './tool.ts';

/** The resolver of the sandbox's machines. */
export const unbound: Tool = {
  name: 'unbound',
  version: '1.17',
  onPath: {
    command: 'unbound',
    args: ['-V'],
    pattern: /^Version (\d+\.\d+)/m,
    accepts: (version) => Number(version.split('.')[0]) > 1 || Number(version.split('.')[1]) >= 17,
  },
  source: { kind: 'packages', packages: [debianProgram('unbound', 'usr/sbin/unbound', 15)], file: 'unbound' },
};
