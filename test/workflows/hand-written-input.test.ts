/** Hand-written inputs that need a bake first, or meet an approval policy. The activities are scripted. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { WorkflowFailedError, WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { approvalPolicySchema, type ApprovalPolicy } from '../../domain/approvals/policy.ts';
import type { Explanation } from '../../domain/explain.ts';
import type { PlanInputRequest, PlannedInput } from '../../domain/operations/hand-written-inputs.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { realServer } from './toy-runtime.ts';
import { untilValue } from '../waiting.ts';

const common = { actor: 'anonymous', environment: 'prod' };
const recipe = {
  name: 'zone',
  digest: 'a'.repeat(64),
  archiveSha256: 'b'.repeat(64),
  architecture: 'x86_64',
  instanceType: 'm6i.large',
  options: { encrypted: true, imdsV2Only: true },
};
const content = { accountId: '123456789012', region: 'us-east-1', sourceImageId: 'ami-0', recipe };
const bake = {
  id: 'bake-1',
  input: { environment: 'prod', content, bucket: 'store', availabilityZone: 'a' },
};

let calls: string[] = [];
let policy: ApprovalPolicy | undefined;
/** The first free zone once the image is baked. */
let freeAfterBake = 'zone03';

function plan({ baked }: PlanInputRequest): PlannedInput {
  const imageId = (baked as { imageId: string } | undefined)?.imageId;
  const input = { ...common, zone: imageId ? freeAfterBake : 'zone03', spec: zoneSpec(), facts: zoneFacts() };
  const planned = { standardId: 'create-zone03', input, hasUploads: true };
  return imageId === undefined
    ? { ...planned, plan: 'no image yet', hash: 'first', question: 'Bake the image first?', bake }
    : { ...planned, plan: `image ${imageId}`, hash: 'final', question: 'Create zone03?' };
}

const noted = <I, R>(name: string, run: (input: I) => R) => ({
  [name]: async (input: I) => (calls.push(name), run(input)),
});

let server: TestWorkflowEnvironment;
let workers: Worker[];
let running: Promise<unknown>;
before(async () => {
  server = await realServer();
  const connection = server.nativeConnection;
  const activities = {
    ...noted('input.plan', plan),
    ...noted('input.upload', plan),
    ...noted('image.find', () => ({ id: 'ami-1', name: 'zone' })),
    'record.write': async () => undefined,
  };
  const bundle = await workflowBundle();
  workers = await Promise.all([
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.workflows,
      workflowBundle: bundle,
      ...workflowWorkerActivities(),
      activities: { ...workflowWorkerActivities().activities, 'policy.read': async () => policy ?? null },
    }),
    Worker.create({ connection, taskQueue: TASK_QUEUES.aws, activities }),
  ]);
  running = Promise.all(workers.map((worker) => worker.run()));
});
after(async () => {
  for (const worker of workers) worker.shutdown();
  await running;
  await server.teardown();
});

function start(workflowId: string): Promise<WorkflowHandle> {
  calls = [];
  const options = { taskQueue: TASK_QUEUES.workflows, workflowId, args: [{ spec: {} }] };
  return server.client.workflow.start('CreateZone', options);
}

/** Waits until the operation shows this plan, and answers its question. Returns the activities that ran before. */
async function answer(handle: WorkflowHandle, shown: string, choice: string): Promise<string[]> {
  const { question } = await untilValue(
    () => handle.query<Explanation>('explain'),
    (status) => status.plan === shown,
  );
  const before = [...calls];
  await handle.executeUpdate('decide', { args: [{ actor: 'bob', question: question?.id, choice }] });
  return before;
}

const failsWith = (handle: WorkflowHandle, message: RegExp) =>
  assert.rejects(handle.result(), (error: WorkflowFailedError) => message.test(error.cause?.message ?? ''));

test('the bake and the final plan each need an approval', async () => {
  const handle = await start('twice');
  assert.deepEqual(await answer(handle, 'no image yet', 'approve'), ['input.plan']);
  const untilFinalPlan = ['input.plan', 'input.upload', 'image.find', 'input.plan'];
  assert.deepEqual(await answer(handle, 'image ami-1', 'reject'), untilFinalPlan);
  await failsWith(handle, /Plan final to create zone03 was not approved/);
  assert.deepEqual(calls, untilFinalPlan);
});

test('the operation fails if its zone number was taken during the bake', async () => {
  freeAfterBake = 'zone04';
  const handle = await start('moved');
  await answer(handle, 'no image yet', 'approve');
  await failsWith(handle, /the plan was for zone03, but is now for zone04/);
});

test('an approval policy refuses a hand-written input before anything is planned or uploaded', async () => {
  policy = approvalPolicySchema.parse({ rules: [{ who: ['alice'], start: ['*'], approve: ['*'] }] });
  await failsWith(
    await start('unsigned'),
    /Cannot start "unsigned": the approval policy requires a signed request/,
  );
  assert.deepEqual(calls, []);
});
