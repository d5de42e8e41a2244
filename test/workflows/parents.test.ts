/** An operation as the child of a team's workflow and of zonewright's own, on a real Temporal server that holds encrypted payloads. */
import assert from 'node:assert/strict';
import { reset, resetPoints } from '../temporal-buttons.ts';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { Client, type WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { loadPayloadCodec } from '../../clients/library/index.ts';
import { resetQueries } from '../../activities/lock/reset-queries.ts';
import { EncryptionCodec } from '../../connections/payloads/codec.ts';
import { createFilePayloadKey } from '../../connections/payloads/keys.ts';
import { approvalPolicySchema, type ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import { LOCK_MANAGER_MESSAGES } from '../../domain/lock/messages.ts';
import type { PlanInputRequest, PlannedInput } from '../../domain/operations/hand-written-inputs.ts';
import type { DescribeParentInput } from '../../domain/approvals/parents.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { untilValue } from '../waiting.ts';
import { toyBundle } from './toy-bundle.ts';
import { ToyCloud } from './toy-cloud.ts';
import { realServer, waitForQuestion } from './toy-runtime.ts';

/** The example of docs/reference/inputs.md. */
const DOCUMENTED = { zone: 'zone03', node: 'worker-2', drainDeadline: '30m' };
const FULL = { actor: 'alice', environment: 'prod', zone: 'zone03', bucket: 'store', machine: 'worker-2' };
const ACTORS = { verified: true, approvedBy: { actor: 'bob', verified: true } };
const SAFE = { parentClosePolicy: 'ABANDON' };
const POLICY = approvalPolicySchema.parse({
  rules: [
    { who: ['alice'], start: ['*'] },
    { who: ['bob'], approve: ['*'] },
  ],
});

const home = mkdtempSync(join(tmpdir(), 'zonewright-parents-'));
let server: TestWorkflowEnvironment;
let client: Client;
let workers: Worker[];
let running: Promise<unknown>;
let started = 0;
let cloud: ToyCloud;
let policy: ApprovalPolicy | null;
let lockRequests: LockRequest[];
/** Delays or redirects a child's lookup of its parent. */
let beforeLookup: (input: DescribeParentInput) => Promise<DescribeParentInput>;

const plan = async ({ input }: PlanInputRequest): Promise<PlannedInput> => ({
  standardId: 'remove-zone03-worker-2',
  input: { ...FULL, actor: input.actor ?? 'anonymous' },
  plan: 'worker-2 leaves zone03',
  hash: 'toy-hash',
  question: 'Remove worker-2 from zone03?',
  hasUploads: false,
});

async function grantLock(request: LockRequest): Promise<void> {
  const { operation, zone, workflowId } = request;
  lockRequests.push(request);
  const answer = { kind: 'granted', operation, fence: { zone, epoch: 1, number: 1, operation } };
  await client.workflow.getHandle(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
}

const WITH_FINAL_RECORD = { send: async () => ({ LastModified: new Date() }) };
const CLOUD_CALLS = ['vpc', 'subnet']
  .flatMap((kind) => [`${kind}.create`, `${kind}.ready`, `${kind}.delete`])
  .concat('sweep', 'record.write', 'page.write', 'page.read');
const activities = {
  ...Object.fromEntries(CLOUD_CALLS.map((name) => [name, (input: unknown) => cloud.perform(name, input)])),
  'input.plan': plan,
  'keeper.ask': grantLock,
  'keeper.checkReset': (input) =>
    resetQueries({ s3: WITH_FINAL_RECORD }, client, { bucket: 'store', quietMs: 0 })['keeper.checkReset'](
      input,
    ),
  'keeper.yield': async () => undefined,
  'keeper.release': async () => undefined,
  // test/activities/proofs.test.ts checks real signatures.
  'actor.verify': async ({ proof }: { proof: string }) => ({ verified: true, person: proof, aws: 'arn' }),
};

/** Makes a context with a payload key the current one. */
async function useEncryptedContext(): Promise<void> {
  const key = await createFilePayloadKey(join(home, 'payload.key'));
  const context = {
    temporal: { address: server.address, namespace: 'default' },
    aws: { region: 'us-east-1' },
    store: { bucket: 'store' },
    environment: { name: 'prod', domain: 'prod.example.com' },
    zoneProxy: {
      address: '127.0.0.1:1',
      listen: '127.0.0.1:1',
      certFile: 'none',
      keyFile: 'none',
      caFile: 'none',
    },
    payloadEncryption: { keys: [key], encryptWith: key.id },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/prod.yaml'), JSON.stringify(context));
  Object.assign(process.env, { ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod' });
}

before(async () => {
  server = await realServer();
  await useEncryptedContext();
  const dataConverter = { payloadCodecs: [await loadPayloadCodec()] };
  client = new Client({ connection: server.connection, dataConverter });
  const common = { connection: server.nativeConnection, dataConverter, maxHeartbeatThrottleInterval: 50 };
  const describeParent = workflowWorkerActivities().activities['parent.describe'];
  const { workflows, ...activityQueues } = TASK_QUEUES;
  const bundle = await toyBundle('test/workflows/toys-team.ts', []);
  const otherBundle = await toyBundle('test/workflows/toys-children.ts');
  workers = await Promise.all([
    Worker.create({
      ...common,
      taskQueue: 'team',
      workflowBundle: bundle,
    }),
    Worker.create({
      ...common,
      ...workflowWorkerActivities(),
      taskQueue: workflows,
      workflowBundle: otherBundle,
      activities: {
        'policy.read': async () => policy,
        'parent.describe': (input) => beforeLookup(input).then(describeParent),
      },
    }),
    ...Object.values(activityQueues).map((taskQueue) => Worker.create({ ...common, taskQueue, activities })),
  ]);
  running = Promise.all(workers.map((worker) => worker.run()));
});
beforeEach(() => {
  [policy, lockRequests, beforeLookup] = [null, [], async (input) => input];
  cloud = new ToyCloud(async () => Date.now());
  cloud.sweepAgainMs = 20;
  cloud.open();
});
after(async () => {
  for (const worker of workers) worker.shutdown();
  await running;
  await server.teardown();
  rmSync(home, { recursive: true });
});

interface Family {
  readonly parent: WorkflowHandle;
  readonly child: WorkflowHandle;
}

async function start(
  type: string,
  args: unknown[],
  taskQueue = 'team',
  id = `parent-${++started}`,
): Promise<Family> {
  const parent = await client.workflow.start(type, { taskQueue, workflowId: id, args });
  const child = client.workflow.getHandle(`${id}-child`);
  await untilValue(() => child.describe().catch(() => undefined), Boolean);
  return { parent, child };
}

const failureOf = (handle: WorkflowHandle): Promise<string> =>
  handle.result().then(
    (result) => assert.fail(`expected a failure, got ${JSON.stringify(result)}`),
    (error: Error) => reasonOf(error.cause),
  );

async function assertRefused(family: Promise<Family>, reason: RegExp): Promise<void> {
  assert.match(await failureOf((await family).parent), reason);
  assert.deepEqual([lockRequests, cloud.steps('create')], [[], []]);
}

const record = (): Record<string, unknown> | undefined => cloud.records.at(-1)?.content;

test('the documented input is planned, and the parent sees the plan and approves it', async () => {
  const { parent, child } = await start('WithHelper', [DOCUMENTED, 'approve']);
  assert.deepEqual(await parent.result(), { result: 'removed worker-2', plan: 'worker-2 leaves zone03' });
  const actor = 'workflow:WithHelper';
  assert.partialDeepStrictEqual(record(), {
    input: { actor },
    verified: false,
    approvedBy: { actor, verified: false },
  });
  assert.equal(record()?.['operation'], `${child.workflowId}.${(await child.describe()).runId.slice(-8)}`);
  assert.deepEqual(
    lockRequests.map(({ under }) => under),
    [undefined],
    'it waits in the queue like any other',
  );
  const keyless = new Client({
    connection: server.connection,
    dataConverter: { payloadCodecs: [new EncryptionCodec('')] },
  });
  await assert.rejects(keyless.workflow.getHandle(child.workflowId).result(), /Cannot decrypt/);
});

test('a plan that the parent rejects changes nothing', () =>
  assertRefused(start('WithHelper', [DOCUMENTED, 'reject']), /was not approved/));

test('a parent that does not answer leaves the approval to a user', async () => {
  const { parent, child } = await start('WithHelper', [DOCUMENTED]);
  await waitForQuestion({ handle: child });
  assert.deepEqual([lockRequests, cloud.calls], [[], []]);
  await child.executeUpdate('approve', { args: [{ actor: 'bob' }] });
  await parent.result();
  assert.partialDeepStrictEqual(record(), { approvedBy: { actor: 'bob' } });
});

test('cancelling the parent rolls the child back, and the parent waits for that', async () => {
  const creation = cloud.hold('subnet.create subnet-a', { heedsCancel: true });
  const undo = cloud.hold('vpc.delete vpc');
  const { parent } = await start('WithHelper', [DOCUMENTED, 'approve']);
  await creation.began;
  await parent.cancel();
  await undo.began;
  assert.equal((await parent.describe()).status.name, 'RUNNING');
  undo.release();
  assert.match(await failureOf(parent), /Cancel|everything was undone/i);
  assert.equal((await parent.describe()).status.name, 'CANCELLED');
  assert.equal(cloud.things.size, 0);
});

test('cancelling a parent that has been reset rolls the child back too', async () => {
  const creation = cloud.hold('subnet.create subnet-a', { heedsCancel: true });
  const { parent, child } = await start('WithHelper', [DOCUMENTED, 'approve']);
  await creation.began;
  await (await reset(client, await parent.describe(), (await resetPoints(parent)).at(-1))).cancel();
  assert.match(await failureOf(child), /^Aborted; everything was undone/);
});

test('the reset of an ended operation ends the wait for a later child with the same workflow id', async () => {
  const first = await start('WithHelper', [DOCUMENTED, 'reject']);
  await failureOf(first.parent);
  const ended = await first.child.describe();
  const points = await resetPoints(first.child);
  const { parent, child } = await start('WithHelper', [DOCUMENTED], 'team', first.parent.workflowId);
  await untilValue(
    () => client.workflow.count(`WorkflowId = '${child.workflowId}'`),
    ({ count }) => count === 2,
  );
  await reset(client, ended, points.at(-1));
  assert.match(await failureOf(parent), /terminated by the reset of an earlier run/);
});

test('a cancelled parent can still run an operation as its compensation', async () => {
  const options = { taskQueue: 'team', workflowId: 'compensates', args: [DOCUMENTED] };
  const parent = await client.workflow.start('Compensates', options);
  await parent.cancel();
  await parent.result();
  assert.notEqual(cloud.things.size, 0);
});

test('terminating the parent rolls the child back', async () => {
  const creation = cloud.hold('subnet.create subnet-a', { heedsCancel: true });
  const { parent, child } = await start('WithHelper', [DOCUMENTED, 'approve']);
  await creation.began;
  await parent.terminate();
  assert.match(await failureOf(child), /^Aborted; everything was undone/);
  assert.equal(cloud.things.size, 0);
});

test("Temporal's default parent close policy and a timeout are refused, with the fix", async () => {
  await assertRefused(
    start('Plain', [DOCUMENTED, {}]),
    /set the parent close policy to REQUEST_CANCEL or ABANDON/,
  );
  for (const timeout of ['workflowRunTimeout', 'workflowExecutionTimeout'])
    await assertRefused(start('Plain', [DOCUMENTED, { ...SAFE, [timeout]: '1h' }]), /remove the timeout/);
});

test('a retry policy does not repeat an operation that has failed', async () => {
  const { parent, child } = await start('Plain', [DOCUMENTED, { ...SAFE, retry: { initialInterval: 1 } }]);
  await waitForQuestion({ handle: child });
  await child.signal('reject');
  assert.match(await failureOf(parent), /was not approved/);
  assert.equal(cloud.records.length, 1);
});

test("a team's workflow cannot act as a schedule that the type does not allow", () =>
  assertRefused(
    start('WithHelper', [{ ...DOCUMENTED, actor: 'schedule:x' }, 'approve']),
    /cannot be started by a schedule/,
  ));

test('without a policy, a full input runs unasked with any options, but inherits nothing', async () => {
  const { parent } = await start('Plain', [FULL, { memo: { parentActors: ACTORS } }]);
  assert.equal(await parent.result(), 'removed worker-2');
  assert.deepEqual([record()?.['verified'], record()?.['approvedBy']], [false, undefined]);
  assert.equal(lockRequests[0]?.under, undefined);
});

test('a policy refuses an unsigned child, whatever its input and memo, and whatever the type and id of its parent', async () => {
  policy = POLICY;
  const refusal = /requires a signed request, .* from an activity, with the client library/;
  const options = { ...SAFE, memo: { parentActors: ACTORS } };
  await assertRefused(start('WithHelper', [DOCUMENTED, 'approve']), refusal);
  await assertRefused(start('Plain', [{ ...FULL, approvedPlan: 'toy-hash' }, options]), refusal);
  await assertRefused(start('UpdateZone', [FULL, options], 'team', 'update-zone03'), refusal);
  await assertRefused(
    start('Plain', [{ ...FULL, actor: 'watch:zone03' }, options], 'team', 'watch-zone03'),
    refusal,
  );
  assert.ok(cloud.records.every(({ content }) => content['verified'] === false && !content['approvedBy']));
});

test("under a policy, a signed child has only its signer's rights", async () => {
  policy = POLICY;
  const signed = { ...FULL, proof: 'alice', approvedPlan: 'toy-hash' };
  await assertRefused(start('Plain', [{ ...signed, proof: 'bob' }, SAFE]), /does not let bob start/);
  await assertRefused(start('Plain', [{ ...signed, scaleDown: true }, SAFE]), /only the pool watch/);
  await assertRefused(start('Plain', [{ ...signed, reason: 'x'.repeat(10_001) }, SAFE]), /10,000 characters/);
  await assertRefused(start('Plain', [signed, {}]), /parent close policy/);
  const { parent, child } = await start('Plain', [signed, SAFE]);
  assert.match((await waitForQuestion({ handle: child })).text, /May approve: bob\.$/);
  await child.executeUpdate('approve', { args: [{ proof: 'bob' }] });
  await parent.result();
  assert.partialDeepStrictEqual(record(), { input: { actor: 'alice' }, ...ACTORS });
});

test("under a policy, zonewright's own parent covers its child after it has closed, and after continue-as-new", async () => {
  policy = POLICY;
  beforeLookup = (input) =>
    client.workflow
      .getHandle('own')
      .result()
      .then(() => input);
  const args = [{ ...FULL, machine: 'long' }, { parentActors: ACTORS }];
  const { child } = await start('UpdateZone', args, TASK_QUEUES.workflows, 'own');
  assert.equal(await child.result(), 'resumed');
  assert.partialDeepStrictEqual(record(), ACTORS);
  assert.deepEqual([...new Set(lockRequests.map(({ under }) => under))], ['own']);
  assert.ok(lockRequests.length >= 2);
});

test('a parent that Temporal no longer has covers no new child, but a child that has continued as new goes on', async () => {
  policy = POLICY;
  let lookups = 0;
  beforeLookup = async (input) => (++lookups === 1 ? input : { ...input, runId: randomUUID() });
  const args = [{ ...FULL, machine: 'long' }, { parentActors: ACTORS }];
  const { child } = await start('UpdateZone', args, TASK_QUEUES.workflows);
  assert.equal(await child.result(), 'resumed');
  assert.partialDeepStrictEqual(record(), ACTORS);
  const late = await start('UpdateZone', args, TASK_QUEUES.workflows);
  assert.match(await failureOf(late.child), /requires a signed request/);
});

// A Temporal worker replays the open operations of an earlier version before it takes them over.
test("the child of zonewright's own parent replays on a worker with another task queue and namespace", async () => {
  const { child } = await start('UpdateZone', [FULL, { parentActors: ACTORS }], TASK_QUEUES.workflows);
  await child.result();
  const history = await child.fetchHistory();
  const options = {
    workflowBundle: await toyBundle('test/workflows/toys-children.ts'),
    dataConverter: { payloadCodecs: [await loadPayloadCodec()] },
  };
  for (const namespace of ['default', 'prod']) {
    history.events[0].workflowExecutionStartedEventAttributes.parentWorkflowNamespace = namespace;
    await Worker.runReplayHistory(options, history, child.workflowId);
  }
});
