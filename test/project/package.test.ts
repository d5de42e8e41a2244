/**
 * Tests the output of `npm pack`, and that it works outside the checkout. Dependencies are linked from the checkout, so
 * no registry is needed. test/system/installed-package.test.ts does a real install.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { buildSync } from 'esbuild';
import { isBundled } from '../../bin/run-bundle.mjs';
import project from '../../package.json' with { type: 'json' };
import { readPrices } from '../../planning/account/prices.ts';
import { workflowBundleVersion } from '../../workers/version.ts';
import { createTestUser, useTemporal } from '../clients/cli/cli.ts';
import { CHECKOUT, copyCheckout, pack } from './checkout-copy.ts';
import { copyTeamExample } from './team-example.ts';
import { unpack } from './installed-package.ts';
import { assertLinksWork } from './links.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { DEVELOPMENT_TOOLS } from '../../toolchain/development/index.ts';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'zonewright-package-')));
/** A project that depends on the package. */
const CONSUMER = join(home, 'project');
/** As `npm install` lays it out: the dependencies are next to the package. */
const LOCAL = join(CONSUMER, 'node_modules/zonewright');
/** As `npm install --global` lays it out: the dependencies are inside the package. */
const GLOBAL = join(home, 'usr/local/lib/node_modules/zonewright');
const SOURCES = join(home, 'sources');
const ENV = { PATH: `${dirname(process.execPath)}:${process.env['PATH']}`, HOME: home };
let files: string[] = [];

/** Calls a function of an installed package in a new process with that package's own cache, and returns the result. */
function call(installed: string, module: string, expression: string): unknown {
  const code = `const m = await import(${JSON.stringify(join(installed, 'dist', module))});
    console.log(JSON.stringify(await m.${expression}));`;
  const env = { ...ENV, ZONEWRIGHT_CACHE: join(installed, '../../cache') };
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '--eval', code], {
      cwd: home,
      env,
      encoding: 'utf8',
    }),
  );
}

before(() => {
  const copy = join(home, 'checkout');
  copyCheckout(copy);
  symlinkSync(join(CHECKOUT, 'node_modules'), join(copy, 'node_modules'));
  writeFileSync(join(copy, 'examples/.env'), 'SECRET=1\n');
  const tarball = pack(copy, ENV);
  unpack(tarball, LOCAL, dirname(LOCAL));
  unpack(tarball, GLOBAL, join(GLOBAL, 'node_modules'));
  // The package must not depend on the folder that it was built in.
  renameSync(copy, SOURCES);
  files = readdirSync(LOCAL, { recursive: true, encoding: 'utf8' }).filter((path) =>
    statSync(join(LOCAL, path)).isFile(),
  );
});
after(() => rmSync(home, { recursive: true }));

test('every link and picture of the manual works in the installed package', () => assertLinksWork(LOCAL));

test('the package has compiled code, no tests, benchmarks or hidden files, and only the source that the manual links to', () => {
  assert.ok(files.includes('dist/workflows/index.js'));
  assert.deepEqual(
    files
      .filter((path) => !/^(workflows|examples)\/.*\.ts$/.test(path))
      .filter((path) => /\.ts$|\.test\.js$|^(dist\/)?(test|bench)\/|(^|\/)\./.test(path))
      .toSorted(),
    ['api', 'operation-types', 'workflow-api'].map((name) => `dist/clients/library/${name}.d.ts`),
  );
});

test('every import is a file of the package or a declared dependency, and every dependency is used', () => {
  // The example application installs its own dependencies.
  const modules = files.filter((path) => /\.m?js$/.test(path) && !path.includes('examples/shop/'));
  // Fails on a relative import that does not resolve.
  const { metafile } = buildSync({
    absWorkingDir: LOCAL,
    entryPoints: modules,
    outdir: 'unused',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
  });
  const imported = Object.values(metafile.inputs)
    .flatMap(({ imports }) => imports.filter(({ external }) => external).map(({ path }) => path))
    // The example pipeline imports the package itself.
    .filter((path) => !isBuiltin(path) && path !== project.name)
    // The dispatcher computes the paths of its modules.
    .filter((path) => !path.startsWith('./requests/*'))
    .map((path) => path.split('/', path.startsWith('@') ? 2 : 1).join('/'));
  // These are loaded with `createRequire`, which esbuild does not follow.
  const required = [
    '@aws-sdk/client-iam',
    '@aws-sdk/client-kms',
    '@aws-sdk/client-service-quotas',
    'string-width',
  ];
  assert.deepEqual(
    [...new Set([...imported, ...required])].toSorted(),
    Object.keys(project.dependencies).toSorted(),
  );
});

test('assets are packaged next to the compiled code, with the same content and executable bits', () => {
  const patterns = [
    'examples/**',
    'toolchain/**',
    'sandbox/**',
    'machine/**',
    'planning/**/*.yaml',
    'schema/*.json',
  ];
  const assets = globSync(patterns, {
    cwd: SOURCES,
    exclude: ['toolchain/development/**', 'examples/team-workflow/**'],
  }).filter((path) => !path.endsWith('.ts') && statSync(join(SOURCES, path)).isFile());
  const describe = (file: string): object => ({
    text: readFileSync(file, 'utf8'),
    isExecutable: (statSync(file).mode & 0o100) !== 0,
  });
  for (const path of assets)
    assert.deepEqual(describe(join(LOCAL, 'dist', path)), describe(join(SOURCES, path)), path);
  assert.ok(assets.includes('examples/images/zone/recipe.yaml'));
  assert.ok(statSync(join(LOCAL, 'dist/examples/images/zone/files/container-runtime')).mode & 0o100);
});

test("the package has users' tools, and neither has nor names those of tests and benchmarks", () => {
  const options = { cwd: home, env: ENV, encoding: 'utf8' } as const;
  const status = execFileSync(join(LOCAL, project.bin.zonewright), ['toolchain', 'status'], options);
  for (const name of ['temporal', 'etcd', 'kubelet', 'moto']) assert.match(status, RegExp(`^${name} `, 'm'));
  const unwanted = /packer|maven|chromium|ministack|argo-rollouts|zlint/;
  assert.doesNotMatch(status, unwanted);
  assert.doesNotMatch(files.join('\n'), unwanted);
  const quotedName = RegExp(`"(${Object.keys(DEVELOPMENT_TOOLS).join('|')})"`);
  for (const path of files.filter((file) => file.endsWith('.js'))) {
    const code = readFileSync(join(LOCAL, path), 'utf8');
    if (/\b(obtain\w+|tool)\(/.test(code)) assert.equal(quotedName.exec(code)?.[1], undefined, path);
  }
});

test('no compiled module builds the path of a TypeScript file, except through modulePath', () => {
  for (const path of files.filter((file) => file.endsWith('.js'))) {
    const code = readFileSync(join(LOCAL, path), 'utf8');
    assert.doesNotMatch(code, /\b(join|resolve|URL|globSync|import)\([^()]*\.ts["`]/, path);
    for (const [, source = ''] of code.matchAll(/\bmodulePath\("([^"]+)\.ts"\)/g)) {
      assert.ok(files.includes(`dist/${source}.js`), `${path} names ${source}.ts`);
    }
  }
});

test('the command runs, and its completion script calls a file of the package', () => {
  const zonewright = (...args: string[]): string =>
    execFileSync(join(LOCAL, project.bin.zonewright), args, { cwd: home, env: ENV, encoding: 'utf8' });
  assert.equal(zonewright('--version'), `${project.version}\n`);
  assert.ok(zonewright('completion', 'bash').includes(` ${LOCAL}/dist/clients/cli/main.js completion bash `));
});

test('the bundle prints what the unbundled code prints, with an empty, a filled, a damaged and an unwritable cache', () => {
  const args = ['validate', 'zone.yaml', 'services.yml', 'shop/shop.yaml'];
  const printed = (cache: string, program: string, ...first: string[]) =>
    execFileSync(program, [...first, ...args], {
      cwd: join(LOCAL, 'examples'),
      env: { ...ENV, ZONEWRIGHT_CACHE: cache },
      encoding: 'utf8',
    });
  const command = join(LOCAL, project.bin.zonewright);
  const cache = join(home, 'code-cache');
  const expected = printed(cache, process.execPath, join(LOCAL, 'dist/clients/cli/main.js'));
  assert.match(expected, /cost: about \$\d+/);
  assert.equal(printed(cache, command), expected);

  const [code] = globSync(join(cache, 'compiled/cli-*/validate'));
  const { mtimeMs } = statSync(code);
  assert.equal(printed(cache, command), expected);
  assert.equal(statSync(code).mtimeMs, mtimeMs, 'the cached code was not used');

  const damaged = readFileSync(code).fill(7, 1_000, 100_000);
  writeFileSync(code, damaged);
  assert.equal(printed(cache, command), expected);
  assert.ok(!readFileSync(code).equals(damaged));
  assert.equal(printed('/dev/null/cache', command), expected);
});

test("the package's built price list has the prices of the source", async () => {
  assert.deepEqual(call(LOCAL, 'planning/account/prices.js', 'readPrices()'), await readPrices());
});

test('the bundle comes with the licenses of its packages, and names no folder of the build', () => {
  const read = (name: string) => readFileSync(join(LOCAL, 'dist/cli-bundle', name), 'utf8');
  assert.match(read('LICENSES.txt'), /^zod \S+ \(MIT\)\n\nMIT License/m);
  assert.ok(!read('cli.cjs').includes(home));
});

test('only commands that run unbundled load a module by its path', () => {
  const loadsByPath = (path: string) =>
    path.endsWith('.js') && /import\(\s*pathToFileURL/.test(readFileSync(join(LOCAL, path), 'utf8'));
  const commandsByModule = {
    'dist/clients/cli/etcd/open-snapshot.js': ['etcd'],
    'dist/clients/cli/etcd/restore-cluster.js': ['etcd'],
    'dist/clients/cli/servers/servers.js': ['worker', 'zone-proxy'],
    'dist/clients/doctor/attached-clusters.js': ['doctor'],
    'dist/clients/etcd/attach.js': ['etcd'],
    'dist/clients/node-roll/roll.js': ['node roll'],
    'dist/clients/serve/temporary-temporal.js': ['etcd', 'control-plane'],
  };
  assert.deepEqual(files.filter(loadsByPath).toSorted(), Object.keys(commandsByModule));
  for (const command of Object.values(commandsByModule).flat())
    assert.ok(!isBundled(command.split(' ')), command);
});

test('a project imports the library by name, and other files of the package by their paths', (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const node = (...args: string[]) =>
    spawnSync(process.execPath, args, { cwd: CONSUMER, env: { ...ENV, ...env }, encoding: 'utf8' });
  const code = `
    import * as library from 'zonewright';
    import manifest from 'zonewright/package.json' with { type: 'json' };
    import schema from 'zonewright/dist/schema/zone.schema.json' with { type: 'json' };
    import { EXIT } from 'zonewright/dist/connections/errors.js';
    console.log(Object.keys(library).join(), manifest.name, typeof schema, EXIT.refused);`;
  const imported = node('--input-type=module', '--eval', code);
  assert.equal(
    imported.stdout,
    'ZonewrightClientError,connect,loadPayloadCodec zonewright object 3\n',
    imported.stderr,
  );
  const example = node(join(LOCAL, 'dist/examples/pipeline.js'), 'zone03', 'web', 'web:2');
  assert.match(example.stderr, /^error: Cannot reach Temporal at "127.0.0.1:1"/);
  assert.equal(example.status, 2);
});

test("a project type-checks against the library's declarations, which need no other package", () => {
  const lines = [
    `import { connect } from 'zonewright';`,
    `const zonewright = await connect();`,
    `const plan = await zonewright.plan('RollingServiceUpdate', { zone: 'z', service: 's', image: 'i' });`,
    `const outcome = await (await plan.start()).follow();`,
    `export const instances: string = outcome.state === 'done' ? outcome.result.instances : '';`,
    `await zonewright.plan('RollingServiceUpdate', { zone: 'z', service: 's', imgae: 'i' });`,
    `await zonewright.plan('RollingServiceUpdate', { zone: 'z' });`,
    `await zonewright.plan('RollService', { zone: 'z' });`,
    `export const backup = outcome.state === 'done' && outcome.result.backup;`,
  ];
  writeFileSync(join(CONSUMER, 'consumer.mts'), lines.join('\n'));
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--skipLibCheck', 'false'];
  const { stdout } = spawnSync(join(CHECKOUT, 'node_modules/.bin/tsc'), [...options, 'consumer.mts'], {
    cwd: CONSUMER,
    env: ENV,
    encoding: 'utf8',
  });
  const places = [...stdout.matchAll(/^(\S+)\((\d+),\d+\): error/gm)].map(
    ([, file, line]) => `${file}:${line}`,
  );
  assert.deepEqual(places, ['consumer.mts:6', 'consumer.mts:7', 'consumer.mts:8', 'consumer.mts:9'], stdout);
  assert.match(stdout, /'imgae' does not exist/);
});

test("a team's copy of the example workflow type-checks, and passes its own tests", async () => {
  const cwd = copyTeamExample(CONSUMER);
  const env = { ...ENV, TEMPORAL_CLI: await obtainToolByName('temporal') };
  const run = (program: string, ...args: string[]) =>
    spawnSync(program, args, { cwd, env, encoding: 'utf8' });
  const lines = [
    `import { executeOperation } from 'zonewright/workflow';`,
    `export const { evicted }: { evicted: number } = await executeOperation('NodeRemove', { zone: 'z', node: 'n', ifFree: true });`,
    `await executeOperation('NodeRemove', { zone: 'z' });`,
    `await executeOperation('CreateZone', { file: 'zone.yaml' });`,
    `await executeOperation('CheckDrift', { zone: 'z' }, { workflowRunTimeout: '1h' });`,
  ];
  writeFileSync(join(cwd, 'mistakes.ts'), lines.join('\n'));
  const options = [
    '--noEmit',
    '--strict',
    '--module',
    'nodenext',
    '--skipLibCheck',
    '--allowImportingTsExtensions',
    '--types',
    'node',
  ];
  const { stdout } = run(join(CHECKOUT, 'node_modules/.bin/tsc'), ...options, ...globSync('*.ts', { cwd }));
  const places = [...stdout.matchAll(/^(\S+)\((\d+),\d+\): error/gm)].map(
    ([, file, line]) => `${file}:${line}`,
  );
  assert.deepEqual(places, ['mistakes.ts:3', 'mistakes.ts:4', 'mistakes.ts:5'], stdout);

  const tests = run(process.execPath, '--test', '--test-reporter=tap');
  assert.match(tests.stdout, /^# pass 2\n# fail 0$/m, tests.stdout + tests.stderr);
});

test('the compiled worker loads, and gets as far as connecting to Temporal', (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const { status, stderr } = spawnSync(join(GLOBAL, project.bin.zonewright), ['worker'], {
    cwd: home,
    env: { ...ENV, ...env },
    encoding: 'utf8',
  });
  assert.match(stderr, /^error: Cannot reach Temporal at "127.0.0.1:1"/);
  assert.equal(status, 2);
});

test('the workflow bundle is built from the package, and has the same version wherever that is installed', () => {
  const local = call(LOCAL, 'workers/bundle.js', 'workflowBundle()') as { codePath: string };
  const global = call(GLOBAL, 'workers/bundle.js', 'workflowBundle()') as { codePath: string };
  assert.notEqual(local.codePath, global.codePath);
  assert.match(readFileSync(local.codePath, 'utf8'), /\bCreateZone\b/);
  assert.equal(workflowBundleVersion(local), workflowBundleVersion(global));
});

test('the agents are bundled from the package, and need only Node to run', () => {
  const folder = call(LOCAL, 'planning/recipes/bundle-agents.js', 'bundleAgents()') as string;
  assert.ok(existsSync(join(folder, 'releases/x86_64-unknown-linux-gnu/index.node')));
  // The agent exits when it reads its configuration file, which exists only on a zone's machines.
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(folder, 'zone-worker.mjs')], {
    cwd: '/',
    env: { AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://127.0.0.1:2' },
    encoding: 'utf8',
  });
  assert.equal(status, 1);
  assert.match(stdout + stderr, /ENOENT.*machine\.json/);
});

test('dependencies are pinned to the tested versions, because the package has no lock file', () => {
  const { packages } = JSON.parse(readFileSync(join(CHECKOUT, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { version: string }>;
  };
  for (const [name, version] of Object.entries(project.dependencies)) {
    // The AWS clients take the newest of these. With a pin, each of their packages would install a copy of its own.
    const range = name.startsWith('@smithy/') ? '^' : '';
    assert.equal(version, range + packages[`node_modules/${name}`]?.version, name);
  }
});

test('the lock file names no registry', () => {
  assert.doesNotMatch(readFileSync(join(CHECKOUT, 'package-lock.json'), 'utf8'), /"resolved":/);
});
