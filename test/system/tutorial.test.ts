/** Runs every `$` line of docs/start/tutorial.md unchanged and in order, and compares the results with what the page shows and says. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { resetSandbox } from '../../sandbox/reset.ts';
import { installCommands, readGuide, type GuideCommand } from './guide.ts';
import { until } from '../waiting.ts';

const SANDBOX_HOME = '/var/lib/zonewright/tutorial';

/** The commands that the page says exit with a code other than 0. */
const EXIT_CODES: readonly (readonly [command: RegExp, code: number])[] = [
  [/ --wait 45s$/, 4],
  [/^zonewright op show .* --follow$/, 1],
  [/image.tag=broken/, 1],
];

interface ShellResult {
  readonly code: number | null;
  /** stdout and stderr, as a terminal shows them. */
  readonly screen: string;
}

/** Returns a function that runs a line as if in one shell session: exported variables and the working directory carry over. */
function openShell(folder: string, env: NodeJS.ProcessEnv): (line: string) => Promise<ShellResult> {
  const session = join(folder, 'session.sh');
  writeFileSync(session, '');
  const save = `{ export -p; echo "cd '$PWD'"; } > '${session}'`;
  return (line) =>
    new Promise((resolve) => {
      const script = `exec 2>&1; . '${session}'\n${line}\ncode=$?; ${save}; exit $code`;
      const options = { cwd: folder, env, timeout: 20 * 60_000, maxBuffer: Infinity };
      const child = execFile('sh', ['-c', script], options, (_, screen) =>
        resolve({ code: child.exitCode, screen }),
      );
      child.stdin?.end();
    });
}

/** Matches an output line of the page. Numbers, hexadecimal ids and column widths may differ, and `…` stands for any text. */
function patternOf(shown: string): RegExp {
  const pattern = shown
    .trim()
    .replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
    .replaceAll(/[\da-f]*\d[\da-f]*/g, String.raw`[\da-f]+`)
    .replaceAll(/ *… */g, '.*')
    .replaceAll(/ +/g, ' +');
  return new RegExp(`^ *${pattern} *$`, 'm');
}

describe('docs/start/tutorial.md', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-tutorial-'));
  const results: (GuideCommand & ShellResult)[] = [];

  /** The output of each command that contains these words. */
  const outputsOf = (words: string): string[] =>
    results.filter(({ command }) => command.includes(words)).map(({ screen }) => screen);
  const outputOf = (words: string): string => outputsOf(words)[0] ?? assert.fail(`no command has "${words}"`);

  before(async () => {
    await resetSandbox({ home: SANDBOX_HOME });
    const run = openShell(folder, {
      ...process.env,
      PATH: await installCommands(folder),
      ZONEWRIGHT_HOME: join(folder, 'config'),
      ZONEWRIGHT_CONTEXT: undefined,
      ZONEWRIGHT_SANDBOX_HOME: SANDBOX_HOME,
      no_proxy: '*',
    });
    for (const { command, shown } of readGuide('start/tutorial.md')) {
      // The page says to try again if the list is empty.
      if (command.endsWith('op list --state blocked'))
        await until('a blocked roll', 90, async () =>
          (await run(command)).screen.includes('roll-zone01-hello'),
        );
      const { code, screen } = await run(command);
      const expected = EXIT_CODES.find(([pattern]) => pattern.test(command))?.[1] ?? 0;
      assert.equal(code, expected, `$ ${command}\n${screen}`);
      results.push({ command, shown, code, screen });
    }
  });

  after(async () => {
    await resetSandbox({ home: SANDBOX_HOME });
    rmSync(folder, { recursive: true });
  });

  test('each command prints the lines that the page shows', () => {
    assert.ok(results.flatMap(({ shown }) => shown).length > 0, 'no output was found on the page');
    const mismatches = results.flatMap(({ command, shown, screen }) => {
      const missing = shown.filter((line) => !patternOf(line).test(screen));
      return missing.length === 0 ? [] : [{ command, missing, screen }];
    });
    assert.deepEqual(mismatches, []);
  });

  test('the zone boots from the image that the reader baked, and has two ready nodes', () => {
    const [image = assert.fail('no image is listed')] = /\bami-\w+/.exec(outputOf('image list')) ?? [];
    assert.ok(outputOf('zonewright zone show').includes(`image ${image}`), outputOf('zonewright zone show'));
    assert.equal(outputOf('kubectl get nodes').match(/ Ready /g)?.length, 2);
  });

  test('the second generation keeps serving during the broken roll and after the drain', () => {
    assert.deepEqual(
      outputsOf('curl -sS http://').map((response) => response.replace(/-\d+\n$/, '')),
      ['Hello from hello-g1', ...Array.from({ length: 3 }, () => 'Good morning from hello-g2')],
    );
  });

  test('the stuck roll names its image, and the rollback leaves only the healthy instances', () => {
    assert.match(outputOf('op explain'), /blocked, asks: .*registry\.zonewright\.test\/hello:2/);
    const instances = outputOf('service show').match(/^@\d+ .*$/gm) ?? [];
    assert.deepEqual(
      instances.map((line) => line.replace(/ .* (healthy, routed) .*/, ' $1')),
      ['@3 healthy, routed', '@4 healthy, routed'],
    );
  });

  test('the chart keeps its good version after the bad release', () => {
    assert.deepEqual(outputsOf('curl -sS $SHOP'), ['Hello from version 1\n', 'Hello from version 2\n']);
    assert.match(outputOf('sort -u statuses'), /^200\n$/);
  });

  test('the backup is proven, and worker-2 has replaced worker-0', () => {
    assert.match(outputOf('etcd backups'), / {2}proven\b/);
    assert.deepEqual(outputOf('node list').match(/^worker-\d+/gm), ['worker-1', 'worker-2']);
  });
});
