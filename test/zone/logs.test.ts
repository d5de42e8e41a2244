/** What services and machines write is read from a person's computer, while they write it and afterwards. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, suite, test } from 'node:test';
import type { LogLine } from '../../domain/logs/logs.ts';
import { good, json, PERSON, root, run, until } from '../system/person.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-logs-'));

/** Instances that say who they are every second, with a word beside it that a roll changes. */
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

  test('of a service: each line with its instance and time, the oldest first; chosen by instance, number and pattern', async () => {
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

  test('followed, it goes on with the instances that a roll starts', async () => {
    const command = ['service', 'logs', ZONE, 'talker', '--follow', '--tail', '1'];
    const child = spawn(process.execPath, [join(root, 'clients/cli/main.ts'), ...command], {
      env: { ...process.env, ...PERSON },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = new Promise((resolve) => child.once('close', resolve));
    const heard: string[] = [];
    createInterface({ input: child.stdout }).on('line', (line) => void heard.push(line));
    const hears = (text: string) =>
      until(`"${text}" to be heard`, 60, async () => heard.some((line) => line.endsWith(text)));
    await hears('talker@1  hello 1');
    await apply(talker('again'));
    await hears('talker@3  first');
    await hears('talker@4  again 4');
    child.kill('SIGTERM');
    assert.equal(await ended, 0);
  });

  test('of a machine: its journal, of one unit or by pattern; nothing that matches is no failure', async () => {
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
