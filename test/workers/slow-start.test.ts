/** A workflow worker on a computer that is short of CPU. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import { createWorkers } from '../../workers/host.ts';
import { ToyOperations } from '../clients/cli/toy-operations.ts';

const PRELOAD = 'function preloadModules() {';
const SIX_SECOND_PAUSE = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6000);';

test("a worker starts although its shared modules load for longer than the SDK's five seconds", async (t) => {
  const toys = await ToyOperations.open();
  t.after(() => toys.close());
  Object.assign(process.env, toys.env);
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-slow-start-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const code = readFileSync((await workflowBundle()).codePath, 'utf8');
  assert.ok(code.includes(PRELOAD));
  const bundle = { codePath: join(folder, 'workflows.js') };
  writeFileSync(bundle.codePath, code.replace(PRELOAD, PRELOAD + SIX_SECOND_PAUSE));

  const { workers, connection } = await createWorkers({
    context: loadContext(),
    hosts: ['workflows'],
    bundle,
  });
  const state = await workers[0].runUntil(async () => workers[0].getState());
  await connection.close();
  assert.equal(state, 'RUNNING');
});
