import { debianProgram } from './debian-program.ts';
import { versionAtLeast } from './on-path.ts';
import type { Tool } from './tool.ts';

/** The router of a zone without machines. It is the version that machines get from Debian. */
export const haproxy: Tool = {
  name: 'haproxy',
  version: '2.6',
  onPath: {
    command: 'haproxy',
    args: ['-v'],
    pattern: /^HAProxy version (\d+\.\d+)/m,
    accepts: versionAtLeast('2.6'),
  },
  source: { kind: 'packages', packages: [debianProgram('haproxy', 'usr/sbin/haproxy', 10)], file: 'haproxy' },
};
