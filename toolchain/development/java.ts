import type { Tool } from '../tool.ts';

const MINIMUM = 17;

export const java: Tool = {
  name: 'java',
  version: `${MINIMUM}`,
  onPath: {
    command: 'java',
    args: ['-version'],
    pattern: /version "(\d+)/,
    accepts: (version) => Number(version) >= MINIMUM,
  },
  source: { kind: 'apt', packages: ['default-jre-headless'], file: '/usr/bin/java', seconds: 20 },
};
