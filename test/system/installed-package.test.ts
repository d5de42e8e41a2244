/**
 * Installs the package as a user does, from a tarball and from a git URL, and runs the whole demo from the first installation.
 * Needs root and the npm registry.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { zonewright } from '../clients/cli/cli.ts';
import { copyCheckout, pack, WITHOUT_NPM_SCRIPT } from '../project/checkout-copy.ts';

const home = mkdtempSync(join(tmpdir(), 'zonewright-installed-'));
const SOURCE = join(home, 'source');
const PATH = process.env['PATH'] ?? '';
const ENV: NodeJS.ProcessEnv = {
  ...WITHOUT_NPM_SCRIPT,
  PATH: PATH.split(delimiter)
    .filter((folder) => !folder.includes('node_modules'))
    .join(delimiter),
  ZONEWRIGHT_HOME: join(home, 'config'),
};

interface DemoResult {
  readonly format: string;
  readonly results: Readonly<Record<string, unknown>>;
  readonly load: { readonly sent: number; readonly failed: number };
}

/** @throws {Error} with the program's stderr when it fails */
async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd, env: ENV, maxBuffer: 64 << 20 });
  return stdout;
}

function newFolder(t: TestContext, name: string): string {
  const folder = join(home, name);
  mkdirSync(folder);
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function assertDemoRuns(command: string, cwd: string): Promise<void> {
  const { format, results, load } = JSON.parse(
    await run(cwd, command, 'start', '--once', '--json'),
  ) as DemoResult;
  assert.equal(format, 'start/1');
  for (const step of ['service apply', 'service roll', 'etcd backup', 'node join', 'node remove']) {
    assert.ok(step in results, `the demo did not run "${step}"`);
  }
  assert.ok(load.sent > 0);
  assert.equal(load.failed, 0);
  const { state } = JSON.parse(await run(cwd, command, 'sandbox', 'status', '--json')) as { state: string };
  assert.equal(state, 'down');
}

const filesOf = (installed: string): string[] =>
  globSync('**', { cwd: installed, exclude: ['node_modules', 'node_modules/**'] }).toSorted();
let filesOfTarball: string[];

before(async () => {
  copyCheckout(SOURCE);
  await run(SOURCE, 'git', 'init', '--quiet');
  await run(SOURCE, 'git', 'add', '.');
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false'];
  await run(SOURCE, 'git', ...author, 'commit', '--quiet', '--message', 'Snapshot');
  // `start --once` refuses to take over a running sandbox, and the tests share one.
  const { code, stderr } = await zonewright(['sandbox', 'down']);
  assert.equal(code, 0, stderr);
});
after(() => rmSync(home, { recursive: true }));

test(
  'installed globally from a tarball, the package runs the whole demo',
  { timeout: 1_100_000 },
  async (t) => {
    const prefix = newFolder(t, 'prefix');
    await run(home, 'npm', 'install', '--global', '--prefix', prefix, pack(SOURCE, ENV));
    filesOfTarball = filesOf(join(prefix, 'lib/node_modules/zonewright'));
    await assertDemoRuns(join(prefix, 'bin/zonewright'), newFolder(t, 'elsewhere'));
  },
);

test(
  'installed into a project from a git URL, the package has the files of the tarball, and its command works',
  { timeout: 1_100_000 },
  async (t) => {
    const project = newFolder(t, 'project');
    writeFileSync(join(project, 'package.json'), '{"private":true}\n');
    await run(project, 'npm', 'install', `git+${pathToFileURL(SOURCE).href}`);
    const installed = join(project, 'node_modules/zonewright');
    assert.deepEqual(filesOf(installed), filesOfTarball);
    await run(
      project,
      join(project, 'node_modules/.bin/zonewright'),
      'validate',
      join(installed, 'examples/zone.yaml'),
    );
  },
);
