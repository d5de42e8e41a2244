/** Tests that build commands can neither kill this process nor outlive it. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { identityOf, isAlive } from '../../toolchain/process-identity.ts';
import { runCommand } from '../../toolchain/run.ts';
import { untilValue, deadlineMs } from '../waiting.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-run-'));
after(() => rmSync(folder, { recursive: true }));

/** Starts a child process, as `go build` does, and writes the child's pid to the file `$0`. */
const WITH_CHILD = 'sleep 600 & echo $! > "$0.new"; mv "$0.new" "$0"; wait';

async function grandchild(file: string) {
  await untilValue(() => existsSync(file), Boolean, 120, 10);
  const identity = identityOf(Number(readFileSync(file, 'utf8')));
  assert.ok(identity && isAlive(identity));
  return identity;
}

/** Starts a parent in its own process group, so that a failing test cannot signal the test runner. */
function parentOf(...args: string[]) {
  const script = `const { runCommand } = await import(${JSON.stringify(import.meta.resolve('../../toolchain/run.ts'))});
    await runCommand('sh', ${JSON.stringify(['-c', ...args])}).catch((error) => console.log(error.message));`;
  return spawn(process.execPath, ['--input-type=module', '-e', script], { detached: true });
}

test('a command that signals its process group does not end its parent', async () => {
  const parent = parentOf('kill -HUP 0');
  let output = '';
  parent.stdout.on('data', (chunk) => (output += chunk));
  assert.deepEqual(await once(parent, 'close'), [0, null]);
  assert.match(output, /was ended by SIGHUP/);
});

test('an abort ends the command and its children', { timeout: deadlineMs(60) }, async () => {
  const file = join(folder, 'aborted');
  const controller = new AbortController();
  const running = runCommand('sh', ['-c', WITH_CHILD, file], { signal: controller.signal });
  const child = await grandchild(file);
  controller.abort();
  await assert.rejects(running, { name: 'AbortError' });
  await untilValue(() => !isAlive(child), Boolean, 120, 10);
});

test('a command ends when its parent is killed', { timeout: deadlineMs(60) }, async () => {
  const file = join(folder, 'orphaned');
  const parent = parentOf(WITH_CHILD, file);
  const child = await grandchild(file);
  parent.kill('SIGKILL');
  await untilValue(() => !isAlive(child), Boolean, 120, 10);
});

test('an uninterruptible command finishes after an abort', async () => {
  const file = join(folder, 'finished');
  const controller = new AbortController();
  const running = runCommand('sh', ['-c', 'sleep 0.3; touch "$0"', file], {
    signal: controller.signal,
    uninterruptible: true,
  });
  controller.abort();
  await assert.rejects(running, { name: 'AbortError' });
  assert.ok(existsSync(file));
});
