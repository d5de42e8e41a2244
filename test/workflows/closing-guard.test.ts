import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadlineMs } from '../waiting.ts';
import { toyBundle } from './toy-bundle.ts';
import { realServer } from './toy-runtime.ts';

test('a workflow closes, and replays, although a cancelled activity makes it start another', async (t) => {
  const env = await realServer();
  t.after(() => env.teardown());
  const workflowBundle = await toyBundle('test/workflows/toys-closing.ts');
  const worker = await Worker.create({ connection: env.nativeConnection, taskQueue: 'toys', workflowBundle });
  const options = { taskQueue: 'toys', workflowId: 'poller', workflowExecutionTimeout: deadlineMs(20) };
  const handle = await env.client.workflow.start('ToyPoller', { ...options, args: [false] });
  assert.equal(await worker.runUntil(handle.result()), 'closed');
  await Worker.runReplayHistory({ workflowBundle }, await handle.fetchHistory());
});
