import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { ToyOperations } from '../clients/cli/toy-operations.ts';

const SCRIPT = join(import.meta.dirname, '../../workers/health.ts');

let toys: ToyOperations;
before(async () => {
  toys = await ToyOperations.open();
});
after(() => toys.close());

function health(host: string, context = 'toy'): Promise<{ code: number; stderr: string }> {
  return new Promise((resolve) => {
    const env = { ...process.env, ...toys.env, ZONEWRIGHT_CONTEXT: context };
    const child = execFile(process.execPath, [SCRIPT, host], { env }, (_error, _stdout, stderr) => {
      resolve({ code: child.exitCode ?? -1, stderr });
    });
  });
}

test('reports a task queue as healthy only if a local worker polls it', async () => {
  // The toy worker hosts only the AWS task queue.
  const deadline = Date.now() + 20_000;
  while ((await health('aws')).code !== 0) assert.ok(Date.now() < deadline, 'never healthy');
  assert.equal((await health('pki')).code, 1);
});

test('names an unknown queue or an unreachable server in its error', async () => {
  const unknown = await health('nothing');
  assert.equal(unknown.code, 2);
  assert.match(unknown.stderr, /cannot check "nothing": expected one of workflows, aws, pki/);
  toys.writeContext('127.0.0.1:1', 'unreachable');
  const unreachable = await health('aws', 'unreachable');
  assert.equal(unreachable.code, 1);
  assert.match(unreachable.stderr, /Cannot reach Temporal at "127\.0\.0\.1:1"/);
});
