/** The launcher in `bin/` and the `zonewright` script, in a small imitation of a checkout with a fake npm. */
import assert from 'node:assert/strict';
import { spawn, spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { once } from 'node:events';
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
import { obtainNodeJsExecutable } from '../../toolchain/runtime-node.ts';

const ROOT = join(import.meta.dirname, '../..');
const launcher = (await import(join(ROOT, 'bin/launcher.mjs'))) as {
  readonly cacheRoot: typeof cacheRoot;
  readonly isSupported: (version: string) => boolean;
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

/** A Node that reports the given version, and otherwise runs `body`. */
const fakeNode = (version: string, body: string): string =>
  script('other/node', `[ "$1" = --version ] && echo ${version} && exit\n${body}`);

/**
 * Makes the real Node report version 20, and replaces the function that obtains another Node. The replacement takes
 * its name from the real function, because the type checker does not see the launcher's import.
 */
function pretendNode20(obtainBody: string): void {
  const preload = write('old.cjs', `Object.defineProperty(process, 'version', { value: 'v20.20.2' });`);
  env['NODE_OPTIONS'] = `--require "${preload}" --no-experimental-strip-types`;
  write(
    'toolchain/runtime-node.ts',
    `import { appendFileSync } from 'node:fs';
     export async function ${obtainNodeJsExecutable.name}(): Promise<string> {
       appendFileSync(import.meta.dirname + '/calls', 'call\\n');
       ${obtainBody}
     }`,
  );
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

test('the command works through relative and absolute links where readlink has no -f, and leaves stdin unread', () => {
  installByHand();
  write('clients/cli/main.ts', 'process.stdin.pipe(process.stdout);');
  script('path/readlink', `[ "$1" = -f ] && exit 1\nPATH='${process.env['PATH']}' exec readlink "$@"`);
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

test('ZONEWRIGHT_NODE takes precedence over the running Node, and the command leaves no wrapper process', () => {
  installByHand();
  env['ZONEWRIGHT_NODE'] = fakeNode('v24.21.0', 'echo "chosen $2 $PPID"');
  assert.equal(zonewright('argument').stdout, `chosen argument ${process.pid}\n`);
  assert.match(bootstrap('argument').stdout, /^chosen argument /);
});

test('a ZONEWRIGHT_NODE that is too old or missing is refused', () => {
  installByHand();
  for (const [node, reason] of [
    [fakeNode('v22.18.0', 'exit 0'), 'it is v22.18.0'],
    [inClone('missing'), 'it does not run'],
  ]) {
    env['ZONEWRIGHT_NODE'] = node;
    const { status, stderr } = zonewright('0');
    assert.equal(status, 2);
    assert.ok(
      stderr.startsWith(`error: Cannot use ZONEWRIGHT_NODE "${node}": ${reason}; expected Node 26`),
      stderr,
    );
  }
});

test('on Node 20 another Node is obtained once, and again after it was deleted from the cache', () => {
  installByHand();
  const template = fakeNode('v24.21.0', 'echo "obtained $2"');
  const obtained = JSON.stringify(inClone('obtained-node'));
  pretendNode20(
    `(await import('node:fs')).copyFileSync(${JSON.stringify(template)}, ${obtained}); return ${obtained};`,
  );
  assert.equal(zonewright('first').stdout, 'obtained first\n');
  assert.equal(bootstrap('second').stdout, 'obtained second\n');
  assert.equal(linesOf('toolchain/calls').length, 1);
  rmSync(inClone('obtained-node'));
  assert.equal(zonewright('third').stdout, 'obtained third\n');
  assert.equal(linesOf('toolchain/calls').length, 2);
});

test('if no Node can be obtained, the command prints the cause and a fix, without a stack trace', () => {
  installByHand();
  pretendNode20(`throw new Error('the download was refused');`);
  const { status, stderr } = zonewright('0');
  assert.equal(status, 2);
  assert.match(
    stderr,
    /^.*obtaining Node 26 …\nerror: Cannot obtain Node 26\n {2}expected: .*ZONEWRIGHT_NODE\n {2}because: the download was refused\n$/,
  );
});

test('an npm script starts no second process on a supported Node, and leaves PATH alone', () => {
  write('clients/cli/main.ts', 'console.log(process.ppid, process.env.PATH);');
  assert.equal(bootstrap().stdout, `${process.pid} ${env['PATH']}\n`);
});

test('an npm script passes signals on to another Node', async () => {
  installByHand();
  env['ZONEWRIGHT_NODE'] = fakeNode('v24.21.0', `exec "${process.execPath}" "$@"`);
  write(
    'clients/cli/main.ts',
    `process.on('SIGTERM', () => process.exit(5)); setInterval(() => {}, 1000); console.log('ready');`,
  );
  const child = spawn(process.execPath, [inClone('bin/bootstrap.mjs'), 'clients/cli/main.ts'], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env,
  });
  await once(child.stdout, 'data');
  child.kill('SIGTERM');
  const [code] = (await once(child, 'close')) as [number | null];
  assert.equal(code, 5);
});

test('supported versions of Node are 22 from 22.19, and everything from 24.2', () => {
  const versions = ['', 'v20.20.2', 'v22.18.0', 'v22.19.0', 'v23.11.1', 'v24.1.0', 'v24.2.0', 'v25.0.0'];
  assert.deepEqual(versions.filter(launcher.isSupported), ['v22.19.0', 'v24.2.0', 'v25.0.0']);
});

test('an installed command starts Node only once, if and only if that Node is supported', () => {
  rmSync(inClone('bin/installation.ts'));
  const node = fakeNode('$VERSION', 'echo "${1##*/}" >&2; exit 1');
  env['PATH'] = `${dirname(node)}:${env['PATH']}`;
  for (const major of [20, 22, 23, 24, 25, 26])
    for (const minor of [0, 1, 2, 10, 18, 19, 20]) {
      const version = (env['VERSION'] = `v${major}.${minor}.1`);
      assert.equal(
        zonewright().stderr,
        launcher.isSupported(version) ? 'cli.mjs\n' : 'find-node.mjs\n',
        version,
      );
    }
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
