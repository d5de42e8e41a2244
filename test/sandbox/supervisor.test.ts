import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { sandboxContextFile } from '../../domain/context.ts';
import { reservedSandboxIndex } from '../../sandbox/addresses.ts';
import { stopSandbox } from '../../sandbox/down.ts';
import { SandboxError } from '../../sandbox/errors.ts';
import { findLeftoverSandboxResources } from '../../sandbox/leftovers.ts';
import { assertHostRequirements } from '../../sandbox/preflight.ts';
import {
  terminateProcesses,
  identityOf,
  isAlive,
  PROCESS_MARKER_VARIABLE,
  findSandboxProcesses,
} from '../../sandbox/processes.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import type { SandboxService } from '../../sandbox/services.ts';
import { readSandboxState, sandboxStatePath } from '../../sandbox/state.ts';
import { getSandboxStatus } from '../../sandbox/status.ts';
import { runCommand } from '../../toolchain/run.ts';
import { bringSandboxUp, type SandboxProgress } from '../../sandbox/up.ts';
import { httpService } from './supervisor-services.ts';
import { untilValue, deadlineMs } from '../waiting.ts';

let home: string;
const environment = async () => {};
const start = (servers: readonly SandboxService[], options = {}) =>
  bringSandboxUp({ home, servers, workers: [], environment, ...options });

beforeEach(() => {
  home = join(mkdtempSync(join(tmpdir(), 'supervisor-')), 'sandbox');
});
afterEach(async () => {
  await resetSandbox({ home });
  rmSync(join(home, '..'), { recursive: true });
});

async function assertNothingLeft(index: number | undefined): Promise<void> {
  assert.deepEqual(await findLeftoverSandboxResources({ home, index, instances: [] }), []);
  assert.equal(readSandboxState(home), undefined);
  assert.ok(!existsSync(sandboxContextFile(home)));
  assert.equal(reservedSandboxIndex(home), undefined);
}

describe('up()', { timeout: deadlineMs(60) }, () => {
  test('starts services in order and writes private state files, and status() reports the processes', async () => {
    const ports = [await findFreeLocalPort(), await findFreeLocalPort()] as const;
    const events: string[] = [];
    const onProgress = ({ step, state }: SandboxProgress) => void events.push(`${step} ${state}`);
    const state = await start([httpService('one', ports[0])], {
      workers: [httpService('two', ports[1])],
      onProgress,
    });

    const steps = ['tools', 'one', 'environment', 'two'];
    assert.deepEqual(
      events,
      steps.flatMap((step) => [`${step} running`, `${step} done`]),
    );
    assert.deepEqual(readSandboxState(home), state);
    assert.equal(statSync(sandboxStatePath(home)).mode & 0o777, 0o600);
    assert.equal(statSync(join(home, 'front.json')).mode & 0o777, 0o600);
    assert.equal(statSync(sandboxContextFile(home)).mode & 0o777, 0o600);
    assert.equal(reservedSandboxIndex(home), state.addresses.index);
    const now = await getSandboxStatus({ home });
    assert.equal(now.state, 'up');
    assert.deepEqual(
      now.processes.map(({ name, alive, listens }) => ({ name, alive, listens })),
      [
        { name: 'one', alive: true, listens: [`127.0.0.1:${ports[0]}`] },
        { name: 'two', alive: true, listens: [`127.0.0.1:${ports[1]}`] },
      ],
    );
    assert.ok(now.processes.every(({ residentBytes = 0 }) => residentBytes > 1e6));
    assert.ok(!JSON.stringify(now).includes(state.secretAccessKey));
  });

  test('starts a service while another is still being prepared, and reports that it has not finished', async () => {
    const oneStarted = Promise.withResolvers<void>();
    const prepare = async () => {
      await oneStarted.promise;
      assert.match((await getSandboxStatus({ home })).repair ?? '', /has not finished starting/);
    };
    const slow = { ...httpService('slow', await findFreeLocalPort()), prepare };
    const onProgress = ({ step, state }: SandboxProgress) =>
      step === 'one' && state === 'done' && oneStarted.resolve();
    await start([slow, httpService('one', await findFreeLocalPort())], { onProgress });
    assert.equal((await getSandboxStatus({ home })).state, 'up');
  });

  test('replaces a sandbox whose start was killed', async () => {
    const one = httpService('one', await findFreeLocalPort());
    const first = await start([one]);
    writeFileSync(sandboxStatePath(home), JSON.stringify({ ...first, starting: true }));
    assert.notEqual((await start([one])).id, first.id);
    assert.ok(!first.processes.some(isAlive));
  });

  test('refuses to start a sandbox that is already up', async () => {
    await start([httpService('one', await findFreeLocalPort())]);
    await assert.rejects(start([]), { code: 'already-up', exitCode: 2, message: /it is already up \(one\)/ });
    assert.equal((await getSandboxStatus({ home })).state, 'up');
  });

  test('restarts a dead service if its state is not lost, and keeps the others running', async () => {
    const one = httpService('one', await findFreeLocalPort());
    const two = { ...httpService('two', await findFreeLocalPort()), outlived: true } as const;
    const first = await start([one], { workers: [two] });
    const [kept, died] = first.processes;
    assert.ok(kept && died);
    await terminateProcesses([died], 0);
    assert.equal(
      (await getSandboxStatus({ home })).repair,
      '"zonewright sandbox up" restarts two and keeps the other processes running',
    );
    const again = await start([one], { workers: [two] });
    assert.deepEqual(
      again.processes.map(({ name }) => name),
      ['one', 'two'],
    );
    assert.deepEqual(again.processes[0], kept);
    assert.notEqual(again.processes[1]?.pid, died.pid);
    assert.equal(again.id, first.id);
    assert.ok(existsSync(`${died.log}.1`));
    assert.equal((await getSandboxStatus({ home })).state, 'up');
    await terminateProcesses([kept], 0);
    assert.match(
      (await getSandboxStatus({ home })).repair ?? '',
      /^run "zonewright sandbox down", then "up": the simulated AWS account state held by one is lost/,
    );
    await assert.rejects(start([one], { workers: [two] }), {
      code: 'already-up',
      message:
        /it is already up \(two\) except for one, which cannot be restarted separately; .*sandbox down/,
    });
  });

  test('stops the started services if one exits, and quotes its log', async () => {
    const servers = [
      httpService('one', await findFreeLocalPort()),
      httpService('two', await findFreeLocalPort(), 'die'),
    ];
    await assert.rejects(start(servers), {
      code: 'start-failed',
      exitCode: 1,
      message: 'Cannot start two: it exited; its log ends with:\nthe disk is on fire',
    });
    await assertNothingLeft(undefined);
  });

  test('times out on a service that never becomes ready', async () => {
    const servers = [httpService('mute', await findFreeLocalPort(), 'silent')];
    await assert.rejects(start(servers), {
      code: 'start-failed',
      message: /mute: it was not ready within 0.6 s/,
    });
    await assertNothingLeft(undefined);
  });

  test('reports a command that does not exist', async () => {
    const absent: SandboxService = {
      ...httpService('absent', 1),
      launch: () => ({ command: '/nowhere/server', args: [] }),
    };
    await assert.rejects(start([absent]), {
      code: 'start-failed',
      message: /Cannot start absent with "\/nowhere/,
    });
  });

  test('refuses a port that is in use and starts nothing', async () => {
    const base = 24_310;
    const squatter = createServer().listen(base + 2, '127.0.0.1');
    await once(squatter, 'listening');
    try {
      await assert.rejects(start([httpService('one', await findFreeLocalPort())], { basePort: base }), {
        code: 'port-in-use',
        exitCode: 2,
        message: 'Cannot listen on port 24312: it is in use, expected ports 24310 to 24316 to be free',
      });
    } finally {
      squatter.close();
    }
    await assertNothingLeft(undefined);
  });

  test('gives two sandboxes different addresses and ports', async () => {
    const other = `${home}-other`;
    try {
      const one = await start([httpService('one', await findFreeLocalPort())]);
      const two = await start([httpService('one', await findFreeLocalPort())], { home: other });
      assert.notEqual(one.addresses.index, two.addresses.index);
      assert.notEqual(one.addresses.elasticCidr, two.addresses.elasticCidr);
      assert.notEqual(new URL(one.temporalUi).port, new URL(two.temporalUi).port);
    } finally {
      await resetSandbox({ home: other });
    }
  });
});

describe('down()', { timeout: deadlineMs(60) }, () => {
  test('stops only its own processes and keeps images, which reset() removes', async () => {
    const bystander = spawn('sleep', ['1000'], { stdio: 'ignore' });
    try {
      const { processes, addresses } = await start([httpService('one', await findFreeLocalPort())]);
      writeFileSync(join(home, 'images', 'layer'), 'kept');
      assert.equal(await stopSandbox({ home }), true);
      assert.ok(!processes.some(isAlive));
      assert.equal(bystander.exitCode ?? bystander.signalCode, null);
      await assertNothingLeft(addresses.index);
      assert.equal(readFileSync(join(home, 'images', 'layer'), 'utf8'), 'kept');
      assert.equal(await stopSandbox({ home }), false);
      assert.equal(await resetSandbox({ home }), true);
      assert.ok(!existsSync(home));
      assert.equal(await resetSandbox({ home }), false);
    } finally {
      bystander.kill();
    }
  });

  test('does not kill a process that has reused a service’s pid', async () => {
    const { processes } = await start([httpService('one', await findFreeLocalPort())]);
    const bystander = spawn('sleep', ['1000'], { stdio: 'ignore' });
    try {
      const state = readSandboxState(home);
      const reused = { ...processes[0], pid: bystander.pid, startTicks: '1' };
      writeFileSync(sandboxStatePath(home), JSON.stringify({ ...state, processes: [reused] }));
      await stopSandbox({ home });
      assert.equal(bystander.exitCode ?? bystander.signalCode, null);
      assert.ok(!processes.some(isAlive));
    } finally {
      bystander.kill();
    }
  });

  test('finds child processes, mounts and loop devices without the state file', async () => {
    const { processes, addresses } = await start([
      httpService('parent', await findFreeLocalPort(), 'parent'),
    ]);
    await untilValue(() => findSandboxProcesses(home).length >= 2, Boolean, 120, 20);
    mkdirSync(join(home, 'mounted'));
    await runCommand('mount', ['-t', 'tmpfs', 'none', join(home, 'mounted')]);
    await runCommand('truncate', ['-s', '1M', join(home, 'disk')]);
    await runCommand('losetup', ['--find', join(home, 'disk')]);
    await runCommand('ip', ['netns', 'add', `zw${addresses.index}-stray`]);
    rmSync(sandboxStatePath(home));
    for (const { pid } of processes) process.kill(pid, 'SIGKILL');
    await untilValue(() => !processes.some(isAlive), Boolean, 120, 20);
    const left = await findLeftoverSandboxResources({ home, index: addresses.index, instances: [] });
    const kinds = left.map((line) => line.split(/ (?=\S+$)/)[0]);
    assert.deepEqual(kinds, ['process', 'mount', 'loop device', 'network namespace']);

    assert.equal(await stopSandbox({ home }), true);

    await assertNothingLeft(addresses.index);
  });

  test('cleans up after a start that was killed halfway', async () => {
    const script = `
      import { bringSandboxUp } from ${JSON.stringify(join(import.meta.dirname, '../../sandbox/up.ts'))};
      import { httpService } from ${JSON.stringify(join(import.meta.dirname, 'supervisor-services.ts'))};
      const slow = { ...httpService('slow', 1, 'silent'), readyTimeoutMs: 60_000 };
      await bringSandboxUp({ home: process.argv[1], servers: [httpService('one', ${await findFreeLocalPort()}), slow] });`;
    const starter = spawn(process.execPath, ['--input-type=module', '-e', script, home], {
      stdio: 'inherit',
    });
    const ended = once(starter, 'close');
    await untilValue(() => (readSandboxState(home)?.processes.length ?? 0) >= 2, Boolean, 120, 20);
    starter.kill('SIGKILL');
    await ended;
    const processes = readSandboxState(home)?.processes ?? [];
    assert.ok(processes.every(isAlive), 'services outlive their starter');

    await stopSandbox({ home });

    assert.ok(!processes.some(isAlive));
    await assertNothingLeft(undefined);
  });

  test('does not kill a process with another sandbox’s marker', async () => {
    const other = spawn('sleep', ['1000'], {
      stdio: 'ignore',
      env: { ...process.env, [PROCESS_MARKER_VARIABLE]: `${home}-other` },
    });
    try {
      await start([httpService('one', await findFreeLocalPort())]);
      await stopSandbox({ home });
      assert.equal(other.exitCode ?? other.signalCode, null);
    } finally {
      other.kill();
    }
  });
});

test('terminateProcesses() kills a process that ignores SIGTERM', { timeout: deadlineMs(10) }, async () => {
  const script = `process.on('SIGTERM', () => {}); setInterval(() => {}, 1000); console.log('ready');`;
  const stubborn = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(stubborn, 'close');
  await once(stubborn.stdout, 'data');
  const identity = identityOf(stubborn.pid ?? 0);
  assert.ok(identity);
  await terminateProcesses([identity], 200);
  assert.deepEqual(await ended, [null, 'SIGKILL']);
});

test('status() reports a dead process', async () => {
  const { processes } = await start([httpService('one', await findFreeLocalPort())]);
  process.kill(processes[0]?.pid ?? 0, 'SIGKILL');
  await untilValue(() => !processes.some(isAlive), Boolean, 120, 20);
  const now = await getSandboxStatus({ home });
  assert.equal(now.state, 'partly');
  assert.equal(now.processes[0]?.alive, false);
  assert.match(now.repair ?? '', /^"zonewright sandbox up" creates a new sandbox/);
});

test('assertHostRequirements() refuses other systems, other users and full disks, and names the alternative', () => {
  const good = { platform: 'linux', uid: 0, freeBytes: 4 * 2 ** 30 };
  const refusal = (change: object) => {
    try {
      assertHostRequirements({ ...good, ...change }, '/var/lib/sandbox');
    } catch (error) {
      assert.ok(error instanceof SandboxError);
      assert.equal(error.exitCode, 2);
      return `${error.code}: ${error.message}`;
    }
    return 'none';
  };
  assert.equal(refusal({}), 'none');
  assert.match(
    refusal({ platform: 'darwin' }),
    /^not-linux: .* on "darwin": expected Linux; "zonewright start" prints a container command/,
  );
  assert.match(refusal({ uid: 1000 }), /^not-root: .* as user 1000: expected root/);
  assert.match(
    refusal({ freeBytes: 2 ** 31 }),
    /^no-space: .* "\/var\/lib\/sandbox": 2.0 GiB free, expected 3/,
  );
});
