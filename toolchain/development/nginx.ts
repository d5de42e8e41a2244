import { debianProgram } from '../debian-program.ts';
import type { Tool } from '../tool.ts';

/** A server behind the router, in the tests of connection reuse. */
export const nginx: Tool = {
  name: 'nginx',
  version: '1.22',
  source: { kind: 'packages', packages: [debianProgram('nginx', 'usr/sbin/nginx', 10)], file: 'nginx' },
};
