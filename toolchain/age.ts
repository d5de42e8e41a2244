import { debianProgram } from './debian-program.ts';
import type { Tool } from './tool.ts';

/** The reference implementation of the age format, against which tests check encrypted backups. */
export const age: Tool = {
  name: 'age',
  version: '1.1',
  source: { kind: 'packages', packages: [debianProgram('age', 'usr/bin/age', 10)], file: 'age' },
};
