/** Copies files to and from machines, and reads the boot logs of a machine that joins and of one that never does. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { LogLine } from '../../domain/logs/logs.ts';
import { awsProxy, good, json, root, run, until, USER_ENV } from '../system/cli.ts';
import { inside, machinesOf, type Machine } from '../system/machines.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-access-'));
const REMOTE = '/root/copy test';
const NEW = 'worker-2';
const JOIN = `join-${ZONE}-${NEW}`;

/** Starts a command, and collects what it prints while it runs. */
function start(...args: string[]) {
  const child = spawn(process.execPath, [join(root, 'clients/cli/main.ts'), ...args], {
    env: { ...process.env, ...USER_ENV },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (printed += String(chunk)));
  return {
    child,
    ended: new Promise((resolve) => child.once('close', resolve)),
    printed: () => printed,
    waitFor: (line: RegExp) =>
      until(`${line} to be printed`, 120, async () => line.test(printed)).catch(() =>
        assert.match(printed, line),
      ),
  };
}

const joinLog = async (node: string): Promise<string[]> =>
  (await json<{ lines: LogLine[] }>('node', 'logs', ZONE, node, '--boot')).lines.map(({ text }) => text);
const consoleOf = (node: string) =>
  json<{ instanceId: string; lines: string[] }>('node', 'console', ZONE, node);

suite('access to machines', { timeout: 900_000 }, () => {
  let machines: Map<string, Machine>;
  before(async () => {
    machines = await sharedZone();
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    for (const machine of machines.values()) await inside(machine, 'rm', '-rf', REMOTE);
  });

  test('zone cp copies a folder to a worker node and back, unchanged', async () => {
    const name = "it's $(id) é:1.bin";
    const bytes = randomBytes(1_000_000);
    mkdirSync(join(folder, 'tools/empty'), { recursive: true });
    writeFileSync(join(folder, 'tools', name), bytes);
    writeFileSync(join(folder, 'tools/run'), '#!/bin/sh\necho ran\n', { mode: 0o755 });
    await good('zone', 'cp', ZONE, join(folder, 'tools'), `worker-1:${REMOTE}`);
    assert.equal(await inside(machines.get('worker-1')!, `${REMOTE}/run`), 'ran\n');

    const back = join(folder, 'back');
    assert.deepEqual(await json('zone', 'cp', ZONE, `${machines.get('worker-1')!.id}:${REMOTE}`, back), {
      format: 'copied/1',
      zone: ZONE,
      node: 'worker-1',
      direction: 'download',
      sources: [REMOTE],
      destination: back,
    });
    assert.ok(readFileSync(join(back, name)).equals(bytes));
    assert.ok(statSync(join(back, 'empty')).isDirectory());
    assert.ok(statSync(join(back, 'run')).mode & 0o100);
  });

  test('zone cp copies single files, also to the border, and says why a copy failed', async () => {
    await good('zone', 'cp', ZONE, 'director-0:/etc/hostname', 'director-0:/etc/hosts', folder);
    assert.match(readFileSync(join(folder, 'hostname'), 'utf8'), /\.director-0\.zone\.local\n$/);
    await good('zone', 'cp', ZONE, join(folder, 'hosts'), `border:${REMOTE}`);
    assert.match(await inside(machines.get('border-0')!, 'cat', REMOTE), /director-0/);

    for (const [from, to, code, reason] of [
      ['worker-0:/no/such', folder, 1, /Cannot copy from "worker-0": .*\/no\/such.*No such file/],
      [
        join(folder, 'hosts'),
        'worker-0:/no/such',
        1,
        /Cannot copy to "worker-0": .*\/no\/such.*No such file/,
      ],
      ['worker-9:/etc/hosts', folder, 2, /Cannot find node "worker-9"/],
    ] as const) {
      const result = await run('zone', 'cp', ZONE, from, to);
      assert.match(result.stderr, reason);
      assert.equal(result.code, code);
    }
  });

  test('pki issue --zone accepts the names and addresses of the machines, and no others', async () => {
    const file = join(folder, 'catalog.yaml');
    const issue = (...hosts: string[]) => {
      const certificates = [{ document_name: 'kubelet', common_name: 'system:node:worker-0', hosts }];
      const data = { certificate_authorities: { kubernetes: { certificates } } };
      writeFileSync(file, JSON.stringify({ schema: 'promenade/PKICatalog/v1', data }));
      return run('pki', 'issue', file, '--zone', ZONE, '--out', join(folder, 'pki'));
    };
    const own = machines.get('worker-0')!.privateIp;
    const other = machines.get('worker-1')!.privateIp;
    const refused = await issue('worker-7', other);
    assert.equal(refused.code, 2);
    assert.match(
      refused.stderr,
      /"worker-7" — expected a known node \(border-0, director-0, worker-0, worker-1\)/,
    );
    assert.ok(refused.stderr.includes(`"${other}" — expected an address of node worker-0 (${own})`));
    assert.equal((await issue('worker-0', own)).code, 0);
  });

  test("a director's boot logs show its join, and none of its keys", async () => {
    const log = await joinLog('director-0');
    const { lines } = await consoleOf('director-0');
    assert.match(log.join('\n'), /^metadata$.*^certificates$.*^ready$/ms);
    assert.match(lines.join('\n'), /Reached target/);
    const keys = await inside(
      machines.get('director-0')!,
      'sh',
      '-c',
      'find /etc -name "*.key" -exec cat {} + ; cat /etc/zonewright/pki/secrets-encryption.json',
    );
    const secrets = keys.match(/[\w+/]{40,}/g) ?? [];
    assert.ok(secrets.length > 100);
    const shown = [...log, ...lines].join('\n');
    assert.equal(secrets.filter((secret) => shown.includes(secret)).length, 0);
  });

  test('the logs of a machine that cannot join are shown live, and outlast the rollback', async (t) => {
    t.after(() => awsProxy().clearFaults());
    const match = { service: 's3', action: 'PutObject', params: { key: 'machines/*/csr/*' } };
    await awsProxy().fault([
      { match, effect: { kind: 'error', code: 'AccessDenied', message: 'no requests today', status: 403 } },
    ]);
    const joining = start('node', 'join', ZONE, '--yes', '--log');
    t.after(() => joining.child.kill());
    await joining.waitFor(/^worker-2 console \| .*Reached target/m);
    await joining.waitFor(/^worker-2 join \| +failed: no requests today$/m);
    assert.doesNotMatch(joining.printed(), /^(worker-[01]|border-0|director-0) (console|join) \|/m);
    const { id } = (await machinesOf(ZONE)).get(NEW)!;

    const followed = [
      start('node', 'logs', ZONE, NEW, '--boot', '--follow', '--tail', '0'),
      start('node', 'console', ZONE, NEW, '--follow'),
    ];
    t.after(() => followed.forEach(({ child }) => child.kill()));
    await followed[0]!.waitFor(/ join +failed: no requests today$/m);
    await followed[1]!.waitFor(/failed: no requests today/);
    await inside((await machinesOf(ZONE)).get(NEW)!, 'sh', '-c', 'echo a later line > /dev/console');
    await followed[1]!.waitFor(/a later line/);
    for (const { child, ended } of followed) {
      child.kill();
      assert.equal(await ended, 0);
    }
    assert.equal(followed[1]!.printed().match(/a later line/g)?.length, 1);

    await good('op', 'abort', JOIN, '--yes');
    assert.equal(await joining.ended, 1);
    assert.ok(!(await machinesOf(ZONE)).has(NEW));
    const failures = (await joinLog(NEW)).filter((text) => text.includes('failed: no requests today'));
    assert.ok(failures.length > 1, 'the log covers the restarts of the join agent');

    // An hour later, EC2 no longer knows the instance.
    const effect = { kind: 'error', code: 'InvalidInstanceID.NotFound' } as const;
    await awsProxy().fault([{ match: { service: 'ec2', action: 'GetConsoleOutput' }, effect }]);
    const saved = await consoleOf(NEW);
    assert.equal(saved.instanceId, id);
    assert.match(saved.lines.join('\n'), /failed: no requests today.*a later line/s);
  });

  test('node join --log follows a machine until it has joined', async (t) => {
    const { stderr } = await good('node', 'join', ZONE, '--yes', '--log');
    t.after(() => good('node', 'remove', ZONE, NEW, '--yes'));
    const phases = stderr.match(/(?<=^worker-2 join \| )\w+$/gm);
    assert.deepEqual(phases, [
      'metadata',
      'hostname',
      'keys',
      'requests',
      'certificates',
      'configuration',
      'units',
      'health',
      'ready',
    ]);
    assert.equal((await consoleOf(NEW)).instanceId, (await machinesOf(ZONE)).get(NEW)?.id);
  });
});
