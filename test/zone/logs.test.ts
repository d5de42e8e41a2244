/** Reads the logs of services and machines with the CLI, both live and afterwards. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, suite, test } from 'node:test';
import type { LogLine } from '../../domain/logs/logs.ts';
import { good, json, USER_ENV, root, run, until } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-logs-'));

/** A service whose instances log `word` and their number every second. */
const talker = (word: string): string => `
talker:
  num_instances: 2
  containers:
    - name: talker
      image: zonewright.dev/busybox:1
      port: 8080
      args:
        - sh
        - -c
        - 'echo first; while sleep 1; do echo "${word} $ZONEWRIGHT_INSTANCE"; done & exec httpd -f -p 8080'
`;

suite('logs', { timeout: 600_000 }, () => {
  const apply = (text: string, ...more: string[]) => {
    const file = join(folder, 'services.yml');
    writeFileSync(file, text);
    return good('service', 'apply', file, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
  };
  const lines = async (...args: string[]) => (await json<{ lines: LogLine[] }>(...args)).lines;

  before(async () => {
    await sharedZone();
    await apply(talker('hello'));
  });
  after(async () => {
    await apply('{}\n', '--prune');
    rmSync(folder, { recursive: true });
  });

  test('service logs lists lines oldest first, and filters by instance, count and pattern', async () => {
    const all = await lines('service', 'logs', ZONE, 'talker', '--since', '1h');
    assert.deepEqual([...new Set(all.map(({ from }) => from))].toSorted(), ['talker@1', 'talker@2']);
    assert.equal(all.filter(({ text }) => text === 'first').length, 2);
    assert.deepEqual(
      all.map(({ at }) => at),
      all.map(({ at }) => at).toSorted(),
    );
    const some = await lines(
      'service',
      'logs',
      ZONE,
      'talker',
      '--instance',
      '2',
      '--grep',
      '^hello',
      '--tail',
      '1',
    );
    assert.deepEqual(
      some.map(({ from, text }) => `${from} ${text}`),
      ['talker@2 hello 2'],
    );
    const unknown = await run('service', 'logs', ZONE, 'talkre');
    assert.equal(unknown.code, 2);
    assert.match(unknown.stderr, /did you mean "talker"\?/);
  });

  test('service logs --follow continues with the instances that a roll starts', async () => {
    const command = ['service', 'logs', ZONE, 'talker', '--follow', '--tail', '1'];
    const child = spawn(process.execPath, [join(root, 'clients/cli/main.ts'), ...command], {
      env: { ...process.env, ...USER_ENV },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = new Promise((resolve) => child.once('close', resolve));
    const printed: string[] = [];
    createInterface({ input: child.stdout }).on('line', (line) => void printed.push(line));
    const waitForLine = (text: string) =>
      until(`"${text}" to be printed`, 60, async () => printed.some((line) => line.endsWith(text)));
    await waitForLine('talker@1  hello 1');
    await apply(talker('again'));
    await waitForLine('talker@3  first');
    await waitForLine('talker@4  again 4');
    child.kill('SIGTERM');
    assert.equal(await ended, 0);
  });

  test('node logs filters the journal by unit or pattern, and succeeds if nothing matches', async () => {
    const kubelet = await lines('node', 'logs', ZONE, 'worker-0', '--unit', 'kubelet', '--tail', '5');
    assert.deepEqual(
      kubelet.map(({ from }) => from),
      Array.from({ length: 5 }, () => 'kubelet'),
    );
    const began = await lines('node', 'logs', ZONE, 'director-0', '--grep', 'Started etcd');
    assert.ok(began.length > 0);
    assert.deepEqual(await lines('node', 'logs', ZONE, 'worker-0', '--grep', 'n0thing like this'), []);
  });
});
