import { debianProgram } from './debian-program.ts';
import type { Tool } from './tool.ts';

/** skopeo, with which tests push container images as a user would. */
export const skopeo: Tool = {
  name: 'skopeo',
  version: '1.9',
  source: { kind: 'packages', packages: [debianProgram('skopeo', 'usr/bin/skopeo', 15)], file: 'skopeo' },
};
