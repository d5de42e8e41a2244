/** Tests the startup errors of `zonewright worker`, `zonewright zone-proxy` and their scripts. */
import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTestUser, useTemporal, zonewright } from './cli.ts';

function runScript(
  script: string,
  args: readonly string[],
  env: Record<string, string>,
): SpawnSyncReturns<string> {
  const file = join(import.meta.dirname, '../../../workers', script);
  return spawnSync(process.execPath, [file, ...args], { env: { ...process.env, ...env }, encoding: 'utf8' });
}

test('a worker that cannot reach Temporal prints the same error as other commands', async (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const expected = await zonewright(['workers', 'versions'], { env });
  assert.match(expected.stderr, /^error: Cannot reach Temporal at "127.0.0.1:1"/);
  assert.deepEqual(await zonewright(['worker'], { env }), expected);
  const { status, stdout, stderr } = runScript('main.ts', [], env);
  assert.deepEqual({ code: status, stdout, stderr }, expected);
});

test('the worker command passes its flags on, and reports errors as JSON on request', async (t) => {
  const { env } = createTestUser(t);
  const { code, stdout } = await zonewright(['worker', '--take-over', '--host', 'aws,dns', '--json'], {
    env,
  });
  assert.equal(code, 2);
  const { error } = JSON.parse(stdout) as { error: { message: string } };
  assert.equal(
    error.message,
    'invalid --host "aws,dns": expected one or more of workflows, aws, pki, keeper',
  );
});

test('the worker script refuses an unknown flag in one line', (t) => {
  const { status, stderr } = runScript('main.ts', ['--hots'], createTestUser(t).env);
  assert.equal(status, 2);
  assert.match(stderr, /^error: Unknown option '--hots'.*\n$/);
});

test('the zone proxy needs "zoneProxy" in its context, as a command and as a script', async (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const expected = {
    code: 2,
    stdout: '',
    stderr: 'error: cannot start the zone proxy: context "test" has no "zoneProxy"\n',
  };
  assert.deepEqual(await zonewright(['zone-proxy'], { env }), expected);
  const { status, stdout, stderr } = runScript('zone-proxy.ts', [], env);
  assert.deepEqual({ code: status, stdout, stderr }, expected);
});
