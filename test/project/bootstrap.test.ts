/** The `zonewright` command and the npm scripts' launcher in `bin/`, in a small imitation of a checkout with a fake npm. */
import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { cacheRoot } from '../../toolchain/cache-folder.ts';

const ROOT = join(import.meta.dirname, '../..');
const launcher = (await import(join(ROOT, 'bin/launcher.mjs'))) as {
  readonly cacheRoot: typeof cacheRoot;
};

let clone: string;
let env: NodeJS.ProcessEnv;

const inClone = (path: string): string => join(clone, path);

function write(path: string, text: string): string {
  mkdirSync(dirname(inClone(path)), { recursive: true });
  writeFileSync(inClone(path), text, { mode: 0o755 });
  return inClone(path);
}

const script = (path: string, body: string): string => write(path, `#!/bin/sh\n${body}\n`);

const lock = (packages: object): string => JSON.stringify({ packages: { '': {}, ...packages } });

const linesOf = (path: string): string[] =>
  existsSync(inClone(path)) ? readFileSync(inClone(path), 'utf8').trim().split('\n') : [];

const bootstrap = (...args: string[]): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, [inClone('bin/bootstrap.mjs'), 'clients/cli/main.ts', ...args], {
    encoding: 'utf8',
    env,
  });

const zonewright = (...args: string[]): SpawnSyncReturns<string> =>
  spawnSync(inClone('clients/cli/zonewright'), args, { encoding: 'utf8', env });

/** Creates the files that a plain `npm ci` would. */
function installByHand(): void {
  mkdirSync(inClone('node_modules'));
  symlinkSync(join(ROOT, 'node_modules/esbuild'), inClone('node_modules/esbuild'));
  cpSync(inClone('package-lock.json'), inClone('node_modules/.package-lock.json'));
}

beforeEach(() => {
  clone = realpathSync(mkdtempSync(join(tmpdir(), 'bootstrap with spaces-')));
  for (const path of ['bin', 'clients/cli/zonewright'])
    cpSync(join(ROOT, path), inClone(path), { recursive: true });
  write('package.json', '{"type":"module"}');
  write('package-lock.json', lock({ 'node_modules/a': { version: '1.0.0' } }));
  write(
    'clients/cli/main.ts',
    'const code: number = Number(process.argv[2]); console.log(process.argv[3]); process.exit(code);',
  );
  script(
    'path/npm',
    'echo "$1" >> npm-calls; mkdir -p node_modules; cp package-lock.json node_modules/.package-lock.json',
  );
  symlinkSync(process.execPath, inClone('path/node'));
  env = { PATH: `${inClone('path')}:${process.env['PATH']}`, HOME: inClone('home') };
});
afterEach(() => rmSync(clone, { recursive: true }));

test('an npm script installs packages in a fresh clone, says so, does it once, and keeps arguments and exit code', () => {
  for (const announcement of [/^installing npm packages/, /^$/]) {
    const { status, stdout, stderr } = bootstrap('7', 'two words');
    assert.equal(status, 7);
    assert.equal(stdout, 'two words\n');
    assert.match(stderr, announcement);
  }
  assert.deepEqual(linesOf('npm-calls'), ['ci']);
});

test('an npm script does not install again after a plain npm ci, which leaves out packages of other platforms', () => {
  installByHand();
  const otherPlatform = { version: '1.0.0', optional: true };
  write(
    'package-lock.json',
    lock({ 'node_modules/a': { version: '1.0.0' }, 'node_modules/b': otherPlatform }),
  );
  assert.equal(bootstrap('0').status, 0);
  assert.deepEqual(linesOf('npm-calls'), []);
});

test('an npm script installs again when package-lock.json names another version', () => {
  installByHand();
  write('package-lock.json', lock({ 'node_modules/a': { version: '1.0.1' } }));
  assert.equal(bootstrap('0').status, 0);
  assert.deepEqual(linesOf('npm-calls'), ['ci']);
});

test('missing development packages are installed by an npm script, and do not matter to the command', () => {
  installByHand();
  write('package-lock.json', lock({ 'node_modules/linter': { version: '1.0.0', dev: true } }));
  assert.equal(zonewright('0').stderr, '');
  assert.equal(bootstrap('0').status, 0);
  assert.deepEqual(linesOf('npm-calls'), ['ci']);
});

test('an npm script reports a failed install with exit code 2, and retries on the next run', () => {
  script('path/npm', 'exit 9');
  const { status, stderr } = bootstrap('0');
  assert.equal(status, 2);
  assert.match(stderr, /Cannot install npm packages \(npm ended with 9\); run: npm ci/);
  script('path/npm', 'echo "$1" >> npm-calls');
  assert.equal(bootstrap('0').status, 0);
  assert.deepEqual(linesOf('npm-calls'), ['ci']);
});

test('an npm script never installs into the packages of another checkout', () => {
  mkdirSync(inClone('others'));
  symlinkSync(inClone('others'), inClone('node_modules'));
  const { status, stderr } = bootstrap('0');
  assert.equal(status, 2);
  assert.match(
    stderr,
    /node_modules" is a symbolic link; remove it, or run npm ci in the checkout it points to/,
  );
  assert.deepEqual(linesOf('npm-calls'), []);
});

test('the command never runs npm: it refuses without packages, and warns about outdated ones', () => {
  const refused = zonewright('0');
  assert.equal(refused.status, 2);
  assert.equal(
    refused.stderr,
    `error: Cannot start: the npm packages are not installed; run "npm ci" in ${clone}\n`,
  );
  installByHand();
  write('package-lock.json', lock({ 'node_modules/a': { version: '2.0.0' } }));
  const warned = zonewright('7');
  assert.equal(warned.status, 7);
  assert.match(warned.stderr, /^warning: node_modules does not match package-lock.json; run "npm ci"/);
  assert.deepEqual(linesOf('npm-calls'), []);
});

test('the command works through relative and absolute links, and leaves stdin unread', () => {
  installByHand();
  write('clients/cli/main.ts', 'process.stdin.pipe(process.stdout);');
  symlinkSync('../clients/cli/zonewright', inClone('path/relative'));
  symlinkSync(inClone('path/relative'), inClone('absolute'));
  const { stdout, stderr } = spawnSync(inClone('absolute'), {
    encoding: 'utf8',
    env,
    cwd: '/',
    input: 'piped',
  });
  assert.deepEqual({ stdout, stderr }, { stdout: 'piped', stderr: '' });
});

test('an older Node prints one line that says what to install, and installs no packages', () => {
  const preload = write('old.cjs', `Object.defineProperty(process.versions, 'node', { value: '25.9.0' });`);
  env['NODE_OPTIONS'] = `--require "${preload}"`;
  const build = spawnSync(process.execPath, [inClone('bin/build.mjs')], { encoding: 'utf8', env });
  for (const { status, stderr } of [zonewright('0'), bootstrap('0'), build]) {
    assert.equal(status, 2);
    assert.match(stderr, /^error: Cannot run on Node 25\.9\.0; install Node 26 or later.*\n$/);
  }
  assert.deepEqual(linesOf('npm-calls'), []);
});

test('a checkout refuses a Node that cannot run TypeScript', () => {
  installByHand();
  env['NODE_OPTIONS'] = '--no-strip-types';
  const { status, stderr } = zonewright('0');
  assert.equal(status, 2);
  assert.match(stderr, /^error: Cannot run a checkout on a Node without TypeScript support; install .*\n$/);
});

test('neither the command nor an npm script starts a second process, or changes PATH', () => {
  installByHand();
  write('clients/cli/main.ts', 'console.log(process.ppid, process.env.PATH);');
  for (const { stdout } of [zonewright(), bootstrap()])
    assert.equal(stdout, `${process.pid} ${env['PATH']}\n`);
});

test('an npm script installs the packages without building dist/', () => {
  script('path/npm', 'echo "$@" >> npm-calls');
  assert.equal(bootstrap('0').status, 0);
  assert.match(linesOf('npm-calls').join(), /^ci .*--ignore-scripts/);
});

test('the launcher and the toolchain agree on the cache folder', () => {
  const settings = [
    {},
    { ZONEWRIGHT_CACHE: '/chosen' },
    { XDG_CACHE_HOME: '/xdg' },
    { XDG_CACHE_HOME: 'relative' },
  ];
  for (const platform of ['linux', 'darwin']) {
    for (const variables of settings.flatMap((setting) => [setting, { ...setting, HOME: '/home/ada' }])) {
      assert.equal(launcher.cacheRoot(variables, platform), cacheRoot(variables, platform));
    }
  }
});
