import { debianProgram } from './debian-program.ts';
import type { Tool } from './tool.ts';

/** The ACME client that orders certificates on borders. */
export const lego: Tool = {
  name: 'lego',
  version: '4.9',
  source: { kind: 'packages', packages: [debianProgram('lego', 'usr/bin/lego', 15)], file: 'lego' },
};
