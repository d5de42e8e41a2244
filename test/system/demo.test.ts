/** The README's demo, `npm start`, run as a user runs it: all six workflows on machines, then the commands that it suggests. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { findLeftoverSandboxResources } from '../../sandbox/leftovers.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { readSandboxState } from '../../sandbox/state.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';
import { zonewright } from '../clients/cli/cli.ts';

const ROOT = join(import.meta.dirname, '../..');
/** A separate home has no baked image, so the bake really runs. */
const HOME = `/var/lib/zonewright/demo-${process.pid}`;
const ZONE = 'zone03';

const WORKFLOWS = [
  'BakeAmi',
  'CreateZone',
  'RollingServiceUpdate',
  'EtcdBackupRestore',
  'NodeJoin',
  'NodeRemove',
];

/** Two seconds of the demo's 200 requests a second; a roll and a drain each take longer than that. */
const MIN_REQUESTS = 400;

interface ShellResult {
  readonly code: number | null;
  readonly stdout: string;
  /** stdout and stderr, as a terminal shows them. */
  readonly screen: string;
}

describe('npm start', { timeout: 1_200_000 }, () => {
  const config = mkdtempSync(join(tmpdir(), 'zonewright-demo-'));
  const env = { ZONEWRIGHT_SANDBOX_HOME: HOME, ZONEWRIGHT_HOME: config, ZONEWRIGHT_CONTEXT: '' };
  let demo: ShellResult;

  /** Runs a shell command in the checkout. Interrupts it if an operation asks a question, which would wait for hours. */
  async function shell(line: string): Promise<ShellResult> {
    const child = spawn('sh', ['-c', `exec ${line}`], {
      cwd: ROOT,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let stdout = '';
    let screen = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout += text;
      screen += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      screen += text;
      if (text.includes('if unanswered by')) {
        child.kill('SIGINT');
        child.stdout.destroy();
        child.stderr.destroy();
      }
    });
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, stdout, screen };
  }

  /** Runs the closing hint that contains these words, exactly as it is printed, and returns its stdout. */
  async function runHint(words: string): Promise<string> {
    const hints = demo.screen.slice(demo.screen.lastIndexOf('\nTry')).split('\n');
    const hint = hints.find((line) => line.includes(words));
    assert.ok(hint, `no hint with "${words}" in:\n${hints.join('\n')}`);
    const { code, stdout, screen } = await shell(hint.trim());
    assert.equal(code, 0, `${hint}\n${screen}`);
    return stdout;
  }

  async function json<T>(...args: string[]): Promise<T> {
    const { code, stdout, stderr } = await zonewright([...args, '--json'], { env });
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as T;
  }

  before(async () => {
    demo = await shell('npm start');
    assert.equal(demo.code, 0, demo.screen);
  });

  after(async () => {
    await resetSandbox({ home: HOME });
    rmSync(config, { recursive: true });
  });

  test('shows the six workflows in order, and Temporal reports each as completed', async (t) => {
    t.diagnostic(demo.screen);
    const shown = [...demo.screen.matchAll(/^ {2}workflow (\w+), operation (\S+)$/gm)]
      .map(([, type = '', id]) => ({ type, id }))
      .filter(({ type }) => WORKFLOWS.includes(type));
    assert.deepEqual(
      shown.map(({ type }) => type),
      WORKFLOWS.toSpliced(2, 0, 'RollingServiceUpdate'),
    );
    assert.match(
      demo.screen,
      /the new instances failed 100\.0% .* the old ones 0\.0%.*everything was undone/s,
    );
    const { operations } = await json('op', 'list', '--all');
    const rolls = operations.filter(({ type }) => type === 'RollingServiceUpdate');
    assert.deepEqual(
      rolls.map(({ state }) => state).toSorted((a, b) => a.localeCompare(b)),
      ['done', 'failed'],
    );
    // Both rolls have the same id.
    for (const { type, id = '' } of shown.toSpliced(2, 2)) {
      const { operation } = await json<{ operation: { type: string; state: string } }>('op', 'show', id);
      assert.deepEqual([operation.type, operation.state], [type, 'done']);
    }
  });

  test('leaves a verified image, a proven backup, and a new worker node in place of the old one', async () => {
    const { images } = await json<{ images: { verified: boolean }[] }>('image', 'list');
    assert.deepEqual(
      images.map(({ verified }) => verified),
      [true],
    );
    assert.match(await runHint(`etcd backups ${ZONE}`), /\bproven\b/);
    const { machines } = await json<{ machines: { machine: string; state: string }[] }>('node', 'list', ZONE);
    assert.deepEqual(machines.map(({ machine, state }) => `${machine} ${state}`).toSorted(), [
      'border-0 running',
      'director-0 running',
      'worker-1 running',
      'worker-2 running',
    ]);
  });

  test('no request failed during the roll or the drain', () => {
    const loads = [...demo.screen.matchAll(/^ {2}(\d+) requests, (\d+) failed.*$/gm)];
    assert.equal(loads.length, 3, demo.screen);
    // The second is the bad release.
    for (const [line, sent, failed] of loads.toSpliced(1, 1)) {
      assert.ok(Number(sent) >= MIN_REQUESTS, line);
      assert.equal(Number(failed), 0, line);
    }
    assert.match(loads[0]?.[0] ?? '', /web v1: \d+, web v2: \d+/);
  });

  test('its summary accounts for every request, including those of the bad release', () => {
    const [roll, bad, drain] = demo.screen.matchAll(/^ {2}(\d+) requests, (\d+) failed/gm);
    const summary = `${Number(roll[1]) + Number(drain[1])} requests, 0 failed, not counting the bad release, during which ${bad[2]} of ${bad[1]} failed`;
    assert.ok(demo.screen.includes(summary), demo.screen);
  });

  // The number of lines depends on which waits the CLI happens to see.
  test('prints its progress, and no log records, stack traces or warnings of Node', () => {
    assert.doesNotMatch(demo.screen, /^\s*\{"|^\s+at .*:\d+:\d+|^\(node:\d+\)/m);
  });

  test('the suggested "service logs" prints a line from each instance', async () => {
    const logs = await runHint(`service logs ${ZONE} web`);
    assert.equal(new Set(logs.match(/web@\d+(?= +web v2 \S+ is listening$)/gm)).size, 5, logs);
  });

  test('the suggested "zone tunnel" lets kubectl list both worker nodes', async () => {
    const nodes = await runHint(`zone tunnel ${ZONE} -- kubectl get nodes`);
    assert.equal(nodes.match(/^i-\w+\.worker\.zone\.local +Ready /gm)?.length, 2, nodes);
  });

  test('"zone tunnel" falls back to the toolchain’s kubectl, and reports a missing ssh', async () => {
    const bin = join(config, 'bin');
    mkdirSync(bin);
    const tunnel = () =>
      zonewright(['zone', 'tunnel', ZONE, '--', 'kubectl', 'get', 'nodes'], { env: { ...env, PATH: bin } });
    const refused = await tunnel();
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /Cannot run "ssh": it is not on PATH\n.*openssh-client/);
    symlinkSync(executablesOnPath('ssh')[0] ?? assert.fail('the demo installs ssh'), join(bin, 'ssh'));
    const { code, stdout, stderr } = await tunnel();
    assert.equal(code, 0, stderr);
    assert.equal(stdout.match(/ Ready /g)?.length, 2, stdout);
  });

  test('a second start changes nothing, and --once refuses to take the sandbox down', async () => {
    const again = await json<{ format: string; zone: { zone: string; state: string } }>('start');
    assert.deepEqual([again.format, again.zone.zone, again.zone.state], ['start/1', ZONE, 'active']);
    assert.equal((await zonewright(['start', '--once'], { env })).code, 3);
  });

  test('the suggested "sandbox down" leaves nothing running', async () => {
    const index = readSandboxState(HOME)?.addresses.index;
    assert.equal(await runHint('sandbox down'), 'The sandbox is down\n');
    assert.deepEqual(await findLeftoverSandboxResources({ home: HOME, index, instances: [] }), []);
    assert.ok(!existsSync(join(HOME, 'context.json')));
  });
});
