/** Commands that cannot work on this host fail before they start anything, and say what is needed. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { before, describe, test, type TestContext } from 'node:test';
import { stringify } from 'yaml';
import { isAlive, findSandboxProcesses } from '../../sandbox/processes.ts';
import { readSandboxState, type SandboxState } from '../../sandbox/state.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import { zonewright, type CliResult } from '../clients/cli/cli.ts';
import { obtainToolByName, SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { root } from './cli.ts';

/** Creates an empty sandbox home and an empty user configuration, which are deleted when the test ends. */
function emptyHomes(t: TestContext): { folder: string; home: string; env: Record<string, string> } {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-bad-input-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const home = join(folder, 'sandbox');
  const env = {
    ZONEWRIGHT_SANDBOX_HOME: home,
    ZONEWRIGHT_HOME: join(folder, 'config'),
    ZONEWRIGHT_CONTEXT: '',
  };
  return { folder, home, env };
}

function assertRefused({ code, stdout, stderr }: CliResult, expected: RegExp): void {
  assert.equal(code, 2, stderr);
  assert.equal(stdout, '');
  assert.match(stderr, expected);
  assert.doesNotMatch(stderr, /^\s+at /m, 'a stack');
}

/** Asserts that there are no sandbox processes and no state file. An empty folder may remain. */
function assertNothingStarted(home: string): void {
  assert.deepEqual(findSandboxProcesses(home), []);
  assert.ok(!existsSync(join(home, 'sandbox.json')));
}

const isRoot = process.getuid?.() === 0;

describe('sandbox up', { skip: !isRoot && 'needs root to switch users' }, () => {
  test('refuses a user other than root', async (t) => {
    const { folder, home, env } = emptyHomes(t);
    chmodSync(folder, 0o777);
    for (const verb of ['up', 'down', 'reset --yes']) {
      const result = await asNobody(['sandbox', ...verb.split(' ')], env);
      if (verb === 'up') {
        assertRefused(
          result,
          /^error: Cannot start the sandbox as user 65534: expected root; "zonewright start --light" runs a demo without machines/m,
        );
      } else assert.deepEqual([result.code, result.stdout], [0, 'There was no sandbox\n'], result.stderr);
      assertNothingStarted(home);
    }
  });

  test('the demo refuses a root without privileges before it downloads anything, and names the light demo', (t) => {
    const { folder, home, env } = emptyHomes(t);
    const cache = join(folder, 'cache');
    const command = [process.execPath, join(import.meta.dirname, '../../clients/cli/main.ts'), 'start'];
    const { status, ...output } = spawnSync(
      'setpriv',
      ['--bounding-set=-sys_admin', '--inh-caps=-sys_admin', ...command],
      {
        env: { ...process.env, ...env, ZONEWRIGHT_CACHE: cache },
        encoding: 'utf8',
      },
    );
    assertRefused({ ...output, code: status }, /the right to create namespaces.*start --light/);
    assertNothingStarted(home);
    assert.ok(!existsSync(join(cache, 'tools')));
  });

  test('refuses a disk with too little free space', async (t) => {
    const { home, env } = emptyHomes(t);
    mkdirSync(home);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', home]);
    try {
      const expected = /^error: Cannot start the sandbox in ".*\/sandbox": 0\.\d GiB free, expected 3$/m;
      assertRefused(await zonewright(['sandbox', 'up'], { env }), expected);
      assertNothingStarted(home);
      assert.deepEqual(readdirSync(home), []);
    } finally {
      execFileSync('umount', [home]);
    }
  });

  test('refuses a --base-port that is in use or invalid', async (t) => {
    const { home, env } = emptyHomes(t);
    const server = createServer().listen(0, '0.0.0.0');
    t.after(() => server.close());
    await new Promise((resolve) => server.once('listening', resolve));
    const address = server.address();
    assert.ok(address !== null && typeof address === 'object');
    const { port } = address;
    assertRefused(
      await zonewright(['sandbox', 'up', '--base-port', String(port)], { env }),
      new RegExp(
        `^error: Cannot listen on port ${port}: it is in use, expected ports ${port} to \\d+ to be free$`,
        'm',
      ),
    );
    assertNothingStarted(home);
    for (const wrong of ['0', '70000', 'http']) {
      const result = await zonewright(['sandbox', 'up', '--base-port', wrong], { env });
      assertRefused(result, /Expected a port from 1 to 65535/);
    }
  });
});

test('commands in the sandbox context report that no sandbox is up', async (t) => {
  const { env } = emptyHomes(t);
  const context = { ...env, ZONEWRIGHT_CONTEXT: 'sandbox' };
  const file = join(root, 'examples/zone.yaml');
  const commands = [
    ['zone', 'list'],
    ['zone', 'plan', file],
    ['op', 'list'],
    ['image', 'list'],
  ];
  for (const args of commands) {
    const expected =
      /^error: Cannot use context "sandbox": no sandbox is up\n {2}expected: a running sandbox; run "zonewright sandbox up" first$/m;
    assertRefused(await zonewright(args, { env: context }), expected);
  }
});

describe('commands report invalid AWS credentials', { skip: !isRoot && 'needs root' }, () => {
  let sandbox: SandboxState;
  before(async () => {
    const existing = readSandboxState();
    sandbox = existing?.processes.some(isAlive) ? existing : await bringSandboxUp();
  });
  const commands = [
    ['image', 'list'],
    ['zone', 'list'],
    ['zone', 'plan', join(root, 'examples/zone.yaml')],
    ['image', 'bake', join(root, 'examples/images/zone'), '--kubernetes', SANDBOX_KUBERNETES],
  ];
  for (const args of commands) {
    test(args.slice(0, 2).join(' '), async (t) => {
      const { env } = emptyHomes(t);
      const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
      mkdirSync(contexts, { recursive: true });
      const wrong = {
        temporal: { address: sandbox.temporalAddress, namespace: sandbox.namespace },
        aws: { region: sandbox.region, endpoint: sandbox.awsEndpoint },
        store: { bucket: sandbox.bucket },
        environment: { name: 'dev', domain: sandbox.environmentDomain },
        sourceImage: sandbox.sourceImageName,
      };
      writeFileSync(join(contexts, 'wrong.yaml'), stringify(wrong));
      const keys = { AWS_ACCESS_KEY_ID: 'AKIAWRONGWRONGWRONG0', AWS_SECRET_ACCESS_KEY: 'not-the-secret' };
      const result = await zonewright(args, { env: { ...env, ...keys, ZONEWRIGHT_CONTEXT: 'wrong' } });
      assertRefused(result, /^error: Cannot use the AWS credentials of context "wrong"$/m);
      assert.ok(!result.stderr.includes('not-the-secret'));
    });
  }
});

/** Runs the command line as the user `nobody`. */
async function asNobody(args: readonly string[], env: Readonly<Record<string, string>>): Promise<CliResult> {
  // The running Node can have libraries in root's cache, which this user cannot read.
  const node = await obtainToolByName('node');
  const credentials = ['--reuid=65534', '--regid=65534', '--clear-groups'];
  const main = join(root, 'clients/cli/main.ts');
  const { status, stdout, stderr } = spawnSync('setpriv', [...credentials, node, main, ...args], {
    env: { PATH: process.env['PATH'], ...env },
    encoding: 'utf8',
  });
  return { code: status, stdout, stderr };
}
