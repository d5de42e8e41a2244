import { debianProgram } from '../debian-program.ts';
import type { Tool } from '../tool.ts';

/** Only `npm run bench -- bake` uses Packer, as a comparison. Debian's version has the Amazon builder built in. */
export const packer: Tool = {
  name: 'packer',
  version: '1.6',
  // Packer starts its plugins by executing itself, which fails behind the wrapper script.
  source: { kind: 'packages', packages: [debianProgram('packer', 'usr/bin/packer', 30)], file: 'lib/packer' },
};
