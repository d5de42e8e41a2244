import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { installPackages, missingPackages } from '../../toolchain/debian.ts';
import type { BuildContext } from '../../toolchain/tool.ts';
import { AS_ROOT } from '../as-root.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'debian-'));
  process.env['ZONEWRIGHT_CACHE'] = folder;
});
afterEach(() => {
  delete process.env['ZONEWRIGHT_CACHE'];
  rmSync(folder, { recursive: true });
});

/** Records apt commands instead of running them. `onRun` can throw to simulate a failure. */
function recorder(onRun: (args: readonly string[]) => void = () => {}) {
  const commands: string[] = [];
  let running = 0;
  let together = 0;
  const context: BuildContext = {
    platform: { os: 'linux', arch: 'amd64' },
    signal: undefined,
    report: () => {},
    obtainDependency: () => Promise.reject(new Error('no dependency is expected')),
    run: async (command, args) => {
      commands.push(`${command} ${args[0]} ${args.at(-1)}`);
      together = Math.max(together, ++running);
      await sleep(30);
      running -= 1;
      onRun(args);
      return '';
    },
  };
  return { context, asked: commands, together: () => together };
}

test('installed packages are skipped, and missing ones are listed', async () => {
  const { context, asked: commands } = recorder();
  assert.deepEqual(await missingPackages(['bash', 'zonewright-none', 'coreutils']), ['zonewright-none']);
  await installPackages(['bash', 'coreutils'], context);
  assert.deepEqual(commands, []);
});

test('a failed installation is retried after apt-get update', AS_ROOT, async () => {
  let failures = 1;
  const { context, asked: commands } = recorder(([verb]) => {
    if (verb === 'install' && failures-- > 0) throw new Error('Unable to locate package');
  });
  await installPackages(['zonewright-none'], context);
  const install = 'apt-get install zonewright-none';
  assert.deepEqual(
    [commands[0], commands[1]?.slice(0, 14), commands[2]],
    [install, 'apt-get update', install],
  );
});

test(
  'concurrent installations are serialized, because apt does not wait for the lock on its package lists',
  AS_ROOT,
  async () => {
    const { context, asked: commands, together } = recorder();
    await Promise.all(
      ['one', 'two', 'three'].map((name) => installPackages([`zonewright-${name}`], context)),
    );
    assert.equal(commands.length, 3);
    assert.equal(together(), 1);
  },
);
