import { debianProgram } from '../debian-program.ts';
import type { Tool } from '../tool.ts';

/** The ACME certificate authority that tests use. */
export const pebble: Tool = {
  name: 'pebble',
  version: '2.4',
  source: { kind: 'packages', packages: [debianProgram('pebble', 'usr/bin/pebble', 15)], file: 'pebble' },
};
