/** The approval policy, with the product's workers and CLI, a real Temporal server and the AWS emulator's STS. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateVpcCommand, DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { STSClient } from '@aws-sdk/client-sts';
import { WorkflowFailedError, type WorkflowHandle, type WorkflowStartOptions } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { findOperationRecord } from '../../../clients/runs/records.ts';
import { newClaim, readProofPublicKey, signClaim } from '../../../connections/proofs.ts';
import { writeObjectText } from '../../../connections/zone-store.ts';
import { approvalPolicySchema } from '../../../domain/approvals/policy.ts';
import {
  controlSubject,
  startSubject,
  type Proof,
  type ProofClaim,
  type ProofSubject,
} from '../../../domain/approvals/proof.ts';
import { HOUR } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { firstRunIdOf } from '../../../domain/operations/operation-id.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { TAG_PREFIX } from '../../../domain/resources/resource.ts';
import { scheduleOf } from '../../../domain/scheduled-operation.ts';
import { scheduleKey, scheduleOptions } from '../../../domain/schedules.ts';
import { serializeZoneWatch, zoneWatchStoreKey } from '../../../domain/zone/automation/watch.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import {
  sessionArn,
  signIn,
  trustSessionName,
  type SessionCredentials,
} from '../../activities/aws-sessions.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { toyBundle } from '../../workflows/toy-bundle.ts';
import {
  explain,
  realServer,
  refusal,
  waitForExplanation,
  waitForQuestion,
} from '../../workflows/toy-runtime.ts';
import { zonewright } from './cli.ts';
import { untilValue } from '../../waiting.ts';

const NAMES = ['alice', 'bob', 'carol', 'bot'] as const;
/** `eve` has AWS credentials, but is not one of the people. */
type User = (typeof NAMES)[number] | 'eve';

const people = Object.fromEntries(NAMES.map((name) => [name, { aws: sessionArn(name), may: 'view' }]));
const approvals = {
  rules: [
    { who: ['alice', 'bob'], start: ['*'], approve: ['*'] },
    { who: ['carol'], start: ['WipeZone'], zones: ['zone05'] },
  ],
  secondPerson: [{ operations: ['DestroyZone', 'CleanUp'], zones: ['zone03'] }],
  slack: { bots: ['bot'], users: { UALICE: 'alice', UBOB: 'bob' } },
};
const bucket = 'approvals-store';
const common = { environment: 'prod.example.com', bucket };
const TOYS = 'toys';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-approvals-'));
const home = { ZONEWRIGHT_HOME: folder, ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox') };

let cloud: Cloud;
let temporal: TestWorkflowEnvironment;
let workers: ChildProcess[] = [];
let toys: Worker;
let toysRunning: Promise<void>;
let publicKey: string;
const credentials = {} as Record<User, SessionCredentials>;

function writeContext(name: string, more: object = {}, aws: object = {}): void {
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: { region: REGION, endpoint: cloud.front.url, ...aws },
    store: { bucket },
    environment: { name: 'prod', domain: common.environment },
    ...more,
  };
  mkdirSync(join(folder, 'contexts'), { recursive: true });
  writeFileSync(join(folder, 'contexts', `${name}.yaml`), JSON.stringify(context));
}

async function startWorker(hosts: string): Promise<void> {
  const timings = { ZONEWRIGHT_POLL_MS: '100', ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100' };
  const env = { ...process.env, ...home, ...timings, ZONEWRIGHT_CONTEXT: 'workers' };
  const main = join(import.meta.dirname, '../../../workers/main.ts');
  const worker = spawn(process.execPath, [main, '--host', hosts], { env });
  workers = [...workers, worker];
  let log = '';
  for (const stream of [worker.stdout, worker.stderr]) stream.on('data', (chunk) => (log += chunk));
  await untilValue(
    () => log,
    (text) => text.includes('worker ready') || worker.exitCode !== null,
    120,
  );
  assert.equal(worker.exitCode, null, log);
}

async function kill(worker: ChildProcess | undefined): Promise<void> {
  if (worker?.kill('SIGKILL')) await once(worker, 'exit');
}

before(async () => {
  [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(bucket);
  for (const name of [...NAMES, 'eve'] as const) credentials[name] = await signIn(cloud, name);
  await trustSessionName(cloud);
  const Statement = [{ Effect: 'Allow', Action: '*', Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await cloud.clients.iam.send(
    new PutRolePolicyCommand({ RoleName: 'platform', PolicyName: 'all', PolicyDocument }),
  );
  // The users' context has a policy that would let alice do everything alone. It must have no effect.
  writeContext('prod', { people, approvals: { rules: [{ who: ['alice'], start: ['*'], approve: ['*'] }] } });
  writeContext('workers', { people, approvals }, cloud.aws);
  const [workflowBundle] = await Promise.all([
    toyBundle('test/workflows/toys-approvals.ts'),
    startWorker('pki'),
    startWorker('workflows,aws,keeper'),
  ]);
  toys = await Worker.create({
    connection: temporal.nativeConnection,
    taskQueue: TOYS,
    workflowBundle,
    ...workflowWorkerActivities(approvalPolicySchema.parse(approvals)),
  });
  toysRunning = toys.run();
  publicKey = (await readProofPublicKey(cloud.clients, bucket)) ?? '';
});
after(async () => {
  await Promise.all(workers.map(kill));
  toys.shutdown();
  await toysRunning;
  await Promise.all([cloud.stop(), temporal.teardown()]);
  rmSync(folder, { recursive: true, force: true });
});

function cli(user: User, ...args: string[]) {
  const { accessKeyId, secretAccessKey, sessionToken } = credentials[user];
  const env = {
    ...home,
    ZONEWRIGHT_CONTEXT: 'prod',
    ZONEWRIGHT_ACTOR: 'claimed-name',
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  };
  return zonewright(args, { env });
}

function sign(user: User, subject: ProofSubject, claim: Partial<ProofClaim> = {}): Promise<Proof> {
  const sts = new STSClient({ region: REGION, endpoint: cloud.front.url, credentials: credentials[user] });
  return signClaim(sts, publicKey, { ...newClaim('prod', subject), ...claim });
}

interface StartOptions extends Partial<Pick<WorkflowStartOptions, 'workflowId' | 'taskQueue' | 'retry'>> {
  /** The signer (default: none). */
  readonly by?: User;
  readonly claim?: Partial<ProofClaim>;
}

async function start(type: string, fields: object, { by, claim, ...options }: StartOptions = {}) {
  const { workflowId = `${type}-${randomUUID()}` } = options;
  const input = { actor: 'claimed-name', ...fields };
  const proof = by && (await sign(by, startSubject({ workflowId, type }, input), claim));
  const args = [{ ...input, proof }];
  return temporal.client.workflow.start(type, {
    taskQueue: TASK_QUEUES.workflows,
    ...options,
    workflowId,
    args,
  });
}

const wipe = (zone: string, fields: object, options?: StartOptions) =>
  start('WipeZone', { ...common, zone, ...fields }, options);

async function failure(started: Promise<WorkflowHandle> | WorkflowHandle): Promise<string> {
  const error: unknown = await (await started).result().then(
    () => assert.fail('expected a failure'),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof WorkflowFailedError, String(error));
  return reasonOf(error.cause);
}

/** Builds the signed arguments of a control. An answer goes to the open question. */
async function signed(handle: WorkflowHandle, by: User, action: string, actor = 'claimed-name', claim = {}) {
  const description = await handle.describe();
  const operation = { workflowId: handle.workflowId, run: firstRunIdOf(description), type: description.type };
  const control = (['pause', 'resume', 'abort'] as const).find((name) => name === action) ?? 'decide';
  const answer =
    control === 'decide' ? { question: (await waitForQuestion({ handle })).id, choice: action } : {};
  const fields = { actor, ...answer };
  return {
    control,
    args: { ...fields, proof: await sign(by, controlSubject(operation, control, fields), claim) },
  };
}

const send = (
  handle: WorkflowHandle,
  { control, args }: { control: string; args: object },
): Promise<string> => handle.executeUpdate<string, [object]>(control, { args: [args] });

const sendAs = async (...args: Parameters<typeof signed>): Promise<string> =>
  send(args[0], await signed(...args));

const recordOf = ({ workflowId }: Pick<WorkflowHandle, 'workflowId'>) =>
  findOperationRecord(cloud.clients, bucket, workflowId);

async function createVpc(zone: string): Promise<void> {
  const tags = { environment: common.environment, zone, operation: `create-${zone}.1`, step: 'vpc' };
  const Tags = Object.entries(tags).map(([key, Value]) => ({ Key: `${TAG_PREFIX}${key}`, Value }));
  const TagSpecifications = [{ ResourceType: 'vpc' as const, Tags }];
  await cloud.clients.ec2.send(new CreateVpcCommand({ CidrBlock: '10.3.0.0/16', TagSpecifications }));
}

async function countVpcs(zone: string): Promise<number | undefined> {
  const Filters = [{ Name: `tag:${TAG_PREFIX}zone`, Values: [zone] }];
  return (await cloud.clients.ec2.send(new DescribeVpcsCommand({ Filters }))).Vpcs?.length;
}

async function scheduledActivities(handle: WorkflowHandle): Promise<string[]> {
  const { events } = await handle.fetchHistory();
  return (events ?? []).flatMap(
    (event) => event.activityTaskScheduledEventAttributes?.activityType?.name ?? [],
  );
}

test('two sessions of a role whose users choose their session names are one person', async (t) => {
  await createVpc('zone03');
  const handle = await wipe('zone03', {}, { by: 'alice' });
  await trustSessionName(cloud, '*');
  t.after(() => trustSessionName(cloud));
  const expected = /does not count as a second person beside alice: .*can choose their session name/;
  assert.match(await refusal(sendAs(handle, 'bob', 'approve')), expected);
  assert.match(await refusal(sendAs(handle, 'bot', 'approve', 'slack:UBOB')), expected);
  await trustSessionName(cloud);
  await sendAs(handle, 'bob', 'approve');
  await handle.result();
});

test('only a second person can approve; forged, expired, replayed and own approvals are refused', async () => {
  await createVpc('zone03');
  const earlier = await wipe('zone03', {}, { by: 'alice', workflowId: 'wipe-zone03' });
  const earlierApproval = await signed(earlier, 'bob', 'approve');
  await sendAs(earlier, 'alice', 'reject');
  assert.match(await failure(earlier), /was not approved/);

  const started = await cli('alice', 'zone', 'wipe', 'zone03', '--yes', '--detach');
  assert.equal(started.code, 0, started.stderr);
  const handle = temporal.client.workflow.getHandle('wipe-zone03');
  const question = await waitForQuestion({ handle });
  assert.match(question.text, /It needs a second person\. May approve: bob\.$/);
  assert.ok(!(await scheduledActivities(handle)).includes('keeper.ask'), 'it asks before it takes the lock');
  const shown = await cli('bob', 'op', 'explain', 'wipe-zone03');
  assert.match(shown.stdout, /As sent by the starter's client:[^]*vpc-/);

  const own = await cli('alice', 'op', 'approve', 'wipe-zone03');
  assert.equal(own.code, 3);
  assert.match(own.stderr, /alice started this operation, and WipeZone in zone03 needs a second person/);
  const refusedAs = (by: User, actor?: string, claim?: object) =>
    refusal(sendAs(handle, by, 'approve', actor, claim));
  assert.match(await refusedAs('alice', 'bob'), /alice started this operation/);
  assert.match(await refusedAs('bot', 'slack:UALICE'), /slack:UALICE started this operation/);
  assert.match(await refusedAs('alice', 'slack:UBOB'), /alice is not listed under "approvals.slack.bots"/);
  assert.match(await refusedAs('bot'), /does not let bot approve/);
  assert.match(await refusedAs('carol'), /does not let carol approve WipeZone in zone03 \(allowed: bob\)/);
  assert.match(await refusedAs('eve'), /is not listed under "people"/);
  assert.match(
    await refusedAs('bob', 'bob', { expiresAt: new Date(Date.now() - 1_000).toISOString() }),
    /expired/,
  );

  const approve = (args: object) => refusal(send(handle, { control: 'decide', args }));
  const { args } = await signed(handle, 'bob', 'approve');
  assert.match(await approve({ ...args, proof: undefined }), /requires a signed request/);
  const { proof: rejection } = (await signed(handle, 'bob', 'reject')).args;
  assert.match(await approve({ ...args, proof: rejection }), /signed for another answer/);
  const forged = { claim: args.proof.claim, sealed: rejection.sealed };
  assert.match(await approve({ ...args, proof: forged }), /signature does not cover the claim/);
  assert.match(await approve({ ...args, proof: earlierApproval.args.proof }), /signed for another run/);
  assert.deepEqual((await explain({ handle })).question, question, 'the question is still open');
  assert.equal(await countVpcs('zone03'), 1);

  const approved = await cli('bob', 'op', 'approve', 'wipe-zone03');
  assert.equal(approved.code, 0, approved.stderr);
  await handle.result();
  assert.equal(await countVpcs('zone03'), 0);
  const record = await recordOf(handle);
  assert.partialDeepStrictEqual(record, {
    input: { actor: 'alice' },
    verified: true,
    approvedBy: { actor: 'bob', verified: true },
    decisions: [{ choice: 'approve', actor: 'bob', verified: true }],
  });
  assert.doesNotMatch(JSON.stringify(record), /claimed-name|ciphertext/);
});

test('unsigned signals and updates can pause and abort, but not resume or approve', async () => {
  const handle = await wipe('zone03', {}, { by: 'alice' });
  const question = await waitForQuestion({ handle });
  await handle.signal('approve', { actor: 'bob' });
  await handle.signal('pause');
  await handle.signal('resume');
  await untilValue(
    () => handle.query<{ currentDetails: string }>('__temporal_workflow_metadata'),
    ({ currentDetails }) => currentDetails.match(/requires a signed request/g)?.length === 2,
  );
  assert.deepEqual(
    (await waitForExplanation({ handle }, ({ paused }) => paused !== undefined)).question,
    question,
  );
  assert.match(await refusal(sendAs(handle, 'carol', 'resume')), /does not let carol start or approve/);
  const resume = await signed(handle, 'alice', 'resume');
  assert.equal(await send(handle, resume), 'resumed');
  await send(handle, { control: 'pause', args: {} });
  assert.match(await refusal(send(handle, resume)), /already been used/);
  await handle.signal('abort', { actor: 'bob' });
  assert.match(await failure(handle), /^Aborted/);
  const { decisions, approvedBy } = (await recordOf(handle)) ?? {};
  assert.deepEqual(
    [decisions?.map(({ actor, verified }) => [actor, verified]), approvedBy],
    [[['bob', undefined]], undefined],
  );
});

test('a start that is not proven or not permitted is refused before anything is read or locked', async () => {
  const cases: readonly [RegExp, object, StartOptions][] = [
    [/requires a signed request/, { actor: 'alice', approvedPlan: 'abc' }, {}],
    [/expired/, {}, { by: 'alice', claim: { expiresAt: new Date(Date.now() - 1_000).toISOString() } }],
    [/signed for another operation/, {}, { by: 'alice', claim: { workflowId: 'another' } }],
    [
      /does not let carol start WipeZone in zone04 \(allowed: alice, bob\)/,
      { actor: 'bob' },
      { by: 'carol' },
    ],
    [/does not let slack:UEVE start/, { actor: 'slack:UEVE' }, { by: 'bot' }],
    [/cannot have a cron schedule or a retry policy/, {}, { by: 'alice', retry: { maximumAttempts: 2 } }],
  ];
  for (const [reason, fields, options] of cases) {
    const handle = await wipe('zone04', fields, options);
    assert.match(await failure(handle), reason);
    assert.deepEqual(
      (await scheduledActivities(handle)).filter((name) => name !== 'actor.verify'),
      ['record.write'],
    );
  }
  assert.match(
    await failure(start('WipeZone', { zone: 'zone04' })),
    /requires a signed request/,
    'a hand-written input',
  );
  const asWatch = start('CheckDrift', { ...common, zone: 'zone04', actor: 'watch:zone04' });
  assert.match(await failure(asWatch), /requires a signed request/);
});

test("a starter's approval counts only if they may approve, but always fixes the plan", async () => {
  await createVpc('zone05');
  assert.match(
    await failure(wipe('zone05', { approvedPlan: 'other' }, { by: 'carol' })),
    /review the plan again/,
  );
  assert.equal((await cli('carol', 'zone', 'wipe', 'zone05', '--yes', '--detach')).code, 0);
  const handle = temporal.client.workflow.getHandle('wipe-zone05');
  assert.match((await waitForQuestion({ handle })).text, /\? May approve: alice, bob\.$/);
  await sendAs(handle, 'bot', 'approve', 'slack:UBOB');
  await handle.result();
  assert.deepEqual((await recordOf(handle))?.approvedBy, { actor: 'slack:UBOB', verified: true });
  const { approvedPlan } = (await recordOf(handle))?.input ?? {};
  assert.equal(typeof approvedPlan, 'string');

  const alone = await start(
    'DestroyZone',
    { ...common, zone: 'zone05', approvedPlan: 'destroy' },
    { by: 'alice', taskQueue: TOYS },
  );
  await alone.result();
  assert.deepEqual((await recordOf(alone))?.approvedBy, { actor: 'alice', verified: true });
});

test('a type without a plan waits for its second person, and the default answer rejects it', async () => {
  const input = { environment: common.environment, remove: true };
  const hasty = start('CleanUp', { ...input, questionDeadlineMs: 1 }, { by: 'alice' });
  assert.match(await failure(hasty), /run CleanUp in all zones with .*"remove":true.* was not approved/);
  const handle = await start('CleanUp', input, { by: 'alice' });
  assert.match(await refusal(sendAs(handle, 'alice', 'approve')), /needs a second person/);
  assert.deepEqual(await scheduledActivities(handle), ['actor.verify', 'actor.verify']);
  await sendAs(handle, 'bob', 'approve');
  await handle.result();
});

test('one approval covers the next run and the child, and the policy holds in the next run', async () => {
  const input = { ...common, zone: 'zone03', approvedPlan: 'upgrade' };
  const handle = await start('UpgradeZone', input, { by: 'alice', taskQueue: TOYS });
  await sendAs(handle, 'bob', 'approve');
  await waitForExplanation({ handle }, ({ question }) => question?.id === 'soaked');
  assert.match(
    await refusal(send(handle, { control: 'continue', args: { question: 'soaked' } })),
    /requires a signed request/,
  );
  await sendAs(handle, 'alice', 'continue');
  await handle.result();
  const actors = { input: { actor: 'alice' }, verified: true, approvedBy: { actor: 'bob', verified: true } };
  for (const workflowId of [handle.workflowId, `${handle.workflowId}-child`])
    assert.partialDeepStrictEqual(await recordOf({ workflowId }), actors);
});

test("planning a restore from another zone's backup needs permission in both zones", async () => {
  const plan = async (by?: User): Promise<string> => {
    const type = 'PlanObjectRestore';
    const workflowId = randomUUID();
    const input = { bucket, zone: 'zone05', sourceZone: 'zone03', backup: 'backup-zone03.12345678' };
    const proof = by && (await sign(by, startSubject({ workflowId, type }, input)));
    const options = { workflowId, taskQueue: TASK_QUEUES.workflows, args: [{ ...input, proof }] };
    return failure(temporal.client.workflow.start(type, options));
  };
  assert.match(await plan(), /requires a signed request/);
  assert.match(
    await plan('carol'),
    /does not let carol start or approve RestoreObjects in zone05 and zone03/,
  );
  assert.match(
    await plan('alice'),
    /^Cannot check the backup|manifest/,
    'it gets as far as the missing zone',
  );
});

// The remaining tests run without the pki worker.
test('without the pki worker, a signed abort still applies, unverified', async () => {
  const handle = await wipe('zone03', {}, { by: 'alice', workflowId: 'wipe-zone03' });
  await waitForQuestion({ handle });
  await kill(workers[0]);
  const approved = await cli('bob', 'op', 'approve', 'wipe-zone03');
  assert.equal(approved.code, 3, approved.stderr);
  assert.match(approved.stderr, /the pki worker did not verify the signed request within 15 seconds/);
  const aborted = await cli('bob', 'op', 'abort', 'wipe-zone03', '--yes');
  assert.match(await failure(handle), /^Aborted/, aborted.stderr);
  const { decisions } = (await recordOf(handle)) ?? {};
  assert.deepEqual(
    decisions?.map(({ actor, verified }) => [actor, verified]),
    [['claimed-name', undefined]],
  );

  const waiting = await wipe('zone04', {}, { by: 'alice' });
  await waitForExplanation({ handle: waiting }, ({ headline }) => headline.includes('the pki worker'));
  await waiting.signal('abort');
  assert.match(await failure(waiting), /^Aborted/);
});

test('without a policy, a proof is ignored and every actor is recorded as unverified', async () => {
  const taskQueue = 'toys-without-policy';
  const workflowBundle = await toyBundle('test/workflows/toys-approvals.ts');
  const connection = temporal.nativeConnection;
  const worker = await Worker.create({
    connection,
    taskQueue,
    workflowBundle,
    ...workflowWorkerActivities(),
  });
  await worker.runUntil(async () => {
    const handle = await start('DestroyZone', { ...common, zone: 'zone03' }, { by: 'alice', taskQueue });
    await sendAs(handle, 'alice', 'approve', 'bob');
    await handle.result();
    assert.partialDeepStrictEqual(await recordOf(handle), {
      input: { actor: 'claimed-name' },
      verified: false,
      approvedBy: { actor: 'bob', verified: false },
    });
    assert.deepEqual(await scheduledActivities(handle), ['record.write']);
  });
});

/** Starts a schedule's operation now, and returns its handle. */
async function trigger(id: string): Promise<WorkflowHandle> {
  const schedule = temporal.client.schedule.getHandle(id);
  await schedule.trigger();
  const { info } = await untilValue(
    () => schedule.describe(),
    (seen) => seen.info.recentActions.length > 0,
  );
  return temporal.client.workflow.getHandle(info.recentActions[0]?.action.workflow.workflowId ?? '');
}

test('a schedule runs without a proof or a second person, but only as the zone store has it', async () => {
  const cadence = { everyMs: 1_000 * HOUR };
  const input = { environment: common.environment };
  const stored = scheduleOf('clean-up', { type: 'CleanUp', zone: 'prod', cadence, input });
  const unknown = /the zone store has no schedule "clean-up" that starts this operation with this input/;
  assert.match(await failure(start('CleanUp', stored.input)), unknown);
  await writeObjectText(cloud.clients, bucket, scheduleKey('clean-up'), JSON.stringify(stored));
  await temporal.client.schedule.create(scheduleOptions(stored));
  const run = await trigger('clean-up');
  await run.result();
  assert.partialDeepStrictEqual(await recordOf(run), {
    input: { actor: 'schedule:clean-up' },
    verified: true,
  });
  assert.match(await failure(start('CleanUp', { ...stored.input, remove: true })), unknown);

  // Release 0.1.0 stored no copy of a backup schedule.
  const backup = { ...common, zone: 'zone03', retention: {} };
  const old = scheduleOf('backup-zone03', {
    type: 'EtcdBackupRestore',
    zone: 'zone03',
    cadence,
    input: backup,
  });
  assert.match(await failure(start('EtcdBackupRestore', old.input)), /has no schedule "backup-zone03"/);
  await temporal.client.schedule.create(scheduleOptions(old));
  assert.match(await failure(trigger('backup-zone03')), /manifest/, 'it gets as far as the missing zone');
});

test('a client cannot claim a spot interruption', async () => {
  const input = {
    ...common,
    zone: 'zone03',
    actor: 'watch:zone03',
    machine: 'worker-0',
    terminatesAt: new Date().toISOString(),
  };
  assert.match(await failure(start('NodeRemove', input)), /only the spot watch may set/);
});

test('a zone watch replaces machines only if the zone store has it, and its doubts need an approver', async () => {
  const watch = (workflowId: string, more: object = {}) =>
    start('ZoneWatch', { ...common, zone: 'zone03', ...more }, { workflowId, taskQueue: TOYS });
  const child = temporal.client.workflow.getHandle('replace-zone03');
  const refused = async (workflowId: string): Promise<void> => {
    await failure(watch(workflowId));
    assert.match(await failure(child), /is not the zone watch that is enabled for zone03/);
  };
  await refused('watch-zone03');
  const settings = { ...common, zone: 'zone03', approvedBy: 'alice', afterMs: 1, most: 1 };
  const text = serializeZoneWatch({ ...settings, createdAt: new Date().toISOString() });
  await writeObjectText(cloud.clients, bucket, zoneWatchStoreKey('zone03'), text);
  await refused('another-watch');
  await (await watch('watch-zone03')).result();
  assert.partialDeepStrictEqual(await explain({ handle: child }), { actor: 'watch:zone03', verified: true });

  await watch('watch-zone03', { doubt: 'two machines are down' });
  assert.match((await waitForQuestion({ handle: child })).text, /May approve: alice, bob\.$/);
  assert.match(await refusal(send(child, { control: 'approve', args: {} })), /requires a signed request/);
});
