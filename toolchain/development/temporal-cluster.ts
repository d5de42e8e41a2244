/** The programs of a production Temporal cluster, on which the release tests and benchmarks run the product. */
import { condaPackage } from '../conda.ts';
import { versionAtLeast } from '../on-path.ts';
import type { Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

/** Later versions need a newer Go than every source in `go.ts` has. */
const VERSION = '1.31.0';

const programs = developmentGoPackage({
  name: 'temporal-server',
  version: VERSION,
  seconds: 330,
  binaries: {
    'temporal-server': 'go.temporal.io/server/cmd/server',
    'temporal-sql-tool': 'go.temporal.io/server/cmd/tools/sql',
  },
});

const program = (name: string): Tool => ({
  name,
  version: VERSION,
  source: { kind: 'packages', packages: [programs], file: name },
});

export const temporalServer = program('temporal-server');
/** Creates Temporal's databases. The schemas are compiled in. */
export const temporalSqlTool = program('temporal-sql-tool');

const POSTGRESQL_VERSION = '18.6';

/**
 * PostgreSQL's `initdb`. The server and the other programs are in the same folder, once links are resolved. It is not
 * installed from Debian, whose package starts a database server on the host.
 */
export const postgresql: Tool = {
  name: 'postgresql',
  version: POSTGRESQL_VERSION,
  onPath: {
    command: 'initdb',
    args: ['--version'],
    pattern: /\(PostgreSQL\) (\d+\.\d+)/,
    accepts: versionAtLeast('13.0'),
  },
  source: {
    kind: 'packages',
    packages: [
      condaPackage({
        name: 'postgresql',
        version: POSTGRESQL_VERSION,
        packages: ['postgresql'],
        programs: ['initdb'],
        keepEnvironment: true,
      }),
    ],
    file: 'initdb',
  },
};
