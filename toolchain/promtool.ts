import { debianProgram } from './debian-program.ts';
import type { Tool } from './tool.ts';

/** Prometheus' validation tool. Tests use it to check zonewright's metrics and alert rules. */
export const promtool: Tool = {
  name: 'promtool',
  version: '2.42',
  onPath: {
    command: 'promtool',
    args: ['--version'],
    pattern: /^promtool, version (\d+\.\d+)/m,
    accepts: (version) => Number(version.split('.')[0]) > 2 || Number(version.split('.')[1]) >= 42,
  },
  source: {
    kind: 'packages',
    packages: [debianProgram('prometheus', 'usr/bin/promtool', 20)],
    file: 'promtool',
  },
};
