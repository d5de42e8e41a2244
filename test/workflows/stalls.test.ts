import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Client } from '@temporalio/client';
import { DAY } from '../../domain/durations.ts';
import { deadlineMs } from '../waiting.ts';
import { skipTime, unlessStalled } from './stalls.ts';
import { skippingServer } from './toy-runtime.ts';

const env = await skippingServer();
after(() => env.teardown());

test(
  'time is skipped although the server counts a task that does not exist',
  { timeout: deadlineMs(60) },
  async () => {
    await env.connection.testService.lockTimeSkipping({});
    await skipTime(env, DAY, () => ({ started: 0, running: 0 }), 1);
    assert.ok((await env.currentTimeMs()) > Date.now() + DAY / 2);
  },
);

test('the wait for a workflow that makes no progress fails with its history', async () => {
  const options = { workflowId: 'stuck', taskQueue: 'without-a-worker' };
  const handle = await new Client({ connection: env.connection }).workflow.start('Stuck', options);
  await assert.rejects(
    unlessStalled(handle, new Promise(() => {}), { seconds: 0.4 }),
    /"stuck" made no progress for .*\n.*WORKFLOW_EXECUTION_STARTED/,
  );
});
