import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fetchJars, parseJarList, readJarList } from './maven.ts';
import type { ToolPackage, Tool } from '../tool.ts';

const VERSION = '1.42.0';

const wrapperScript = (java: string): string => `#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
exec ${java} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx512m -cp "$here/jars/*" io.temporal.testserver.TestServer "$@"
`;

const jars: ToolPackage = {
  name: 'temporal-test-server',
  version: VERSION,
  seconds: 20,
  from: 'Maven',
  cacheKey: async () => [readJarList('temporal-test-server'), wrapperScript('')],
  make: async (folder, context) => {
    const java = await context.obtainDependency('java');
    await fetchJars(parseJarList(readJarList('temporal-test-server')), join(folder, 'jars'), context);
    const file = join(folder, 'temporal-test-server');
    writeFileSync(file, wrapperScript(java));
    chmodSync(file, 0o755);
  },
};

/** Temporal's time-skipping server, for workflow tests. */
export const temporalTestServer: Tool = {
  name: 'temporal-test-server',
  version: VERSION,
  source: { kind: 'packages', packages: [jars], file: 'temporal-test-server' },
};
