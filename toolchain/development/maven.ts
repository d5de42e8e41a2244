/** Fetches a committed list of jars with the user's Maven settings, and verifies each by its SHA-256. */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { versionAtLeast } from '../on-path.ts';
import { ChecksumError, type BuildContext, type Tool } from '../tool.ts';

const MINIMUM = '3.10';

/** It must be on PATH, because Debian and conda-forge have only older versions. */
export const maven: Tool = {
  name: 'maven',
  version: MINIMUM,
  onPath: {
    command: 'mvn',
    args: ['-version'],
    pattern: /Apache Maven (\d+\.\d+\.\d+)/,
    accepts: versionAtLeast(MINIMUM),
  },
  source: { kind: 'packages', packages: [], file: 'bin/mvn' },
};

const COPY = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';

/** Schema of a jar list. Paths are relative to a Maven repository: `io/grpc/grpc-api/1.76.0/grpc-api-1.76.0.jar`. */
const jars = z.array(z.strictObject({ path: z.string(), sha256: z.string().length(64) }));
export type JarList = z.output<typeof jars>;

const listFile = (name: string): string => join(import.meta.dirname, 'maven', `${name}.json`);
export const readJarList = (name: string): string => readFileSync(listFile(name), 'utf8');
export const parseJarList = (text: string): JarList => jars.parse(JSON.parse(text));

/** Downloads the listed jars into `folder`. @throws {ChecksumError} if a checksum does not match */
export async function fetchJars(list: JarList, folder: string, context: BuildContext): Promise<void> {
  const mvn = await context.obtainDependency('maven');
  using work = mkdtempDisposableSync(join(tmpdir(), 'zonewright-maven-'));
  writeFileSync(join(work.path, 'pom.xml'), projectOf(list));
  const settings = { 'maven.repo.local': join(work.path, 'repository'), outputDirectory: folder };
  const given = Object.entries(settings).map(([name, value]) => `-D${name}=${value}`);
  await context.run(mvn, ['--batch-mode', '--no-transfer-progress', '-DexcludeTransitive', ...given, COPY], {
    cwd: work.path,
    message: `fetching ${list.length} jars with Maven`,
  });
  for (const { path, sha256 } of list) {
    const actual = createHash('sha256')
      .update(readFileSync(join(folder, basename(path))))
      .digest('hex');
    if (actual !== sha256)
      throw new ChecksumError(`Cannot use "${path}": its SHA-256 is ${actual}, expected ${sha256}`);
  }
}

/** Builds a POM that pins every jar, so Maven resolves no versions itself. */
function projectOf(list: JarList): string {
  const dependencies = list.map(({ path }) => {
    const [version, artifact, ...group] = path.split('/').toReversed().slice(1);
    const groupId = group.toReversed().join('.');
    return `<dependency><groupId>${groupId}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></dependency>`;
  });
  const project = '<groupId>zonewright</groupId><artifactId>jars</artifactId><version>1</version>';
  return `<project><modelVersion>4.0.0</modelVersion>${project}<dependencies>${dependencies.join('')}</dependencies></project>\n`;
}
