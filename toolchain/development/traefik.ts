import { condaPackage } from '../conda.ts';
import { debianProgram } from '../debian-program.ts';
import type { Tool } from '../tool.ts';

const VERSION = '3.7.1';

/** The ingress controller that tests and a benchmark compare the routers with. */
export const traefik: Tool = {
  name: 'traefik',
  version: VERSION,
  source: {
    kind: 'packages',
    file: 'traefik',
    packages: [
      condaPackage({ name: 'traefik', version: VERSION, packages: ['traefik'], programs: ['traefik'] }),
    ],
  },
};

/** The load generator of that benchmark. */
export const wrk: Tool = {
  name: 'wrk',
  version: '4.1',
  source: { kind: 'packages', packages: [debianProgram('wrk', 'usr/bin/wrk', 10)], file: 'wrk' },
};
