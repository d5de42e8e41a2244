import { condaPackage } from '../conda.ts';
import type { Tool } from '../tool.ts';

const MINIMUM = 25;
const FILE = 'bin/java';

const conda = condaPackage({
  name: 'java',
  version: '25.0.2',
  packages: ['openjdk'],
  programs: [FILE],
  keepEnvironment: true,
});

export const java: Tool = {
  name: 'java',
  version: `${MINIMUM}`,
  onPath: {
    command: 'java',
    args: ['-version'],
    pattern: /version "(\d+)/,
    accepts: (version) => Number(version) >= MINIMUM,
  },
  source: { kind: 'packages', packages: [conda], file: FILE },
};
