/** Run with `node --test`. It needs no zone. It downloads the Temporal CLI, unless `TEMPORAL_CLI` has its path. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ApplicationFailure } from '@temporalio/common';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { bundleWorkflowCode, Worker } from '@temporalio/worker';
import { TASK_QUEUE } from 'zonewright/workflow';

const path = process.env['TEMPORAL_CLI'];
const env = await TestWorkflowEnvironment.createLocal({
  server: { startupTimeout: '1 minute', ...(path && { executable: { type: 'existing-path', path } }) },
});
after(() => env.teardown());
const bundle = (file: string) => bundleWorkflowCode({ workflowsPath: `${import.meta.dirname}/${file}` });
const workflows = await bundle('workflows.ts');
const stubs = await bundle('stubs.ts');

/** Runs the workflow with these activities, beside a stub of zonewright. */
async function run(activities: object): Promise<unknown> {
  const common = { connection: env.nativeConnection, activities };
  const team = await Worker.create({ ...common, taskQueue: 'databases', workflowBundle: workflows });
  const zonewright = await Worker.create({ ...common, taskQueue: TASK_QUEUE, workflowBundle: stubs });
  const options = { taskQueue: 'databases', workflowId: crypto.randomUUID(), args: ['zone03', 'worker-2'] };
  return zonewright.runUntil(team.runUntil(env.client.workflow.execute('removeDatabaseNode', options)));
}

test('the database steps down before its node is removed', async () => {
  const calls: string[] = [];
  const result = await run({
    stepDown: async (node: string) => calls.push(`step down ${node}`),
    remove: async (node: string) => calls.push(`remove ${node}`),
  });
  assert.deepEqual(calls, ['step down worker-2', 'remove worker-2']);
  assert.equal(result, 'removed worker-2; pods evicted: 1');
});

test('the node stays if the database cannot step down', async () => {
  const removed: string[] = [];
  const stepDown = () => Promise.reject(ApplicationFailure.nonRetryable('no other member'));
  await assert.rejects(run({ stepDown, remove: async (node: string) => removed.push(node) }));
  assert.deepEqual(removed, []);
});
