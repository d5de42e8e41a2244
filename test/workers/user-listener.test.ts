/** What users can and cannot do through the zone proxy. No Temporal worker runs, so started workflows stay open. */
import { STSClient } from '@aws-sdk/client-sts';
import { status } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import protos from '@temporalio/proto';
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { serveTemporalUi } from '../../clients/access/temporal-ui.ts';
import { followRun } from '../../clients/library/follow.ts';
import { removeSchedule, triggerSchedule } from '../../clients/schedules/control-schedule.ts';
import { setUpTemporalNamespace } from '../../clients/setup/temporal.ts';
import { describeError } from '../../clients/terminal/failures.ts';
import { EncryptionCodec } from '../../connections/payloads/codec.ts';
import { signStsRequest } from '../../connections/proofs.ts';
import { findZoneSchedules, upsertSchedule } from '../../connections/state/schedules.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { describeActorRequest } from '../../domain/access.ts';
import { MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { scheduleOf } from '../../domain/scheduled-operation.ts';
import { scheduleOptions } from '../../domain/schedules.ts';
import { CHALLENGE_HEADER, loginSignedText, TOKEN_HEADER } from '../../domain/users/protocol.ts';
import { QUERY_WORKFLOWS } from '../../domain/users/query-workflows.ts';
import { zoneWatchStartOptions } from '../../domain/zone/automation/watch.ts';
import { deleteQueryWorkflow, startQueryWorkflow } from '../../planning/zones/inspect.ts';
import { startZoneWatch, stopZoneWatch } from '../../planning/zones/watch.ts';
import { CHANGING_CALLS } from '../../workers/zone-proxy/users/calls.ts';
import { signIn } from '../activities/aws-sessions.ts';
import { deadlineMs, untilValue } from '../waiting.ts';
import { BUCKET, openFixedAddress, startListenerFixture } from './user-listener-fixture.ts';
import { byAddress } from '../connections/by-address.ts';

const namespace = 'default';
const approvals = {
  rules: [
    { who: ['alice'], start: ['*'], approve: ['*'] },
    { who: ['eddie'], start: [], approve: ['*'], zones: ['zone04'] },
    { who: ['pipeline'], start: ['*'], approve: ['*'], zones: ['zone03'], services: ['shop'] },
    { who: ['preview'], start: [], approve: [], zones: ['zone03'], services: ['shop'] },
  ],
  secondPerson: [{ operations: ['EtcdRestore', 'NodeRemove'], zones: ['zone04'] }],
  unsigned: ['pause', 'abort', 'roll-back'],
};

let fixture, direct, withoutPolicy, withPolicy, alice, vera, pipeline;

const start = (client, type, workflowId, input = {}, more = {}) =>
  client.workflow.start(type, {
    taskQueue: 'zonewright',
    workflowId,
    args: [{ zone: 'zone03', ...input }],
    searchAttributes: { ZonewrightZone: [input.zone ?? 'zone03'] },
    ...more,
  });

/** Asserts what the CLI would print, and its exit code. */
const refused = (call, reason) =>
  assert.rejects(call, (error) => {
    const { message, exitCode } = describeError(error);
    assert.match(message, reason);
    return exitCode === 3;
  });

const payloadOf = (value) => defaultPayloadConverter.toPayload(value);
const runOf = (handle) => ({ workflowId: handle.workflowId, runId: handle.firstExecutionRunId });

before(async () => {
  fixture = await startListenerFixture();
  ({ direct } = fixture);
  withoutPolicy = await fixture.listen();
  withPolicy = await fixture.listen({ approvals });
  alice = await fixture.logIn('alice', withoutPolicy);
  vera = await fixture.logIn('vera', withoutPolicy);
  pipeline = await fixture.logIn('pipeline', withPolicy);
  await start(direct, 'ZoneKeeper', 'keeper-zone03');
  await start(direct, 'DestroyZone', 'destroy-zone03', {}, { memo: { plan: 'delete everything' } });
});
after(() => fixture.stop());

/** A connection whose tokens the test makes itself. */
async function rawConnection(t, { address }) {
  const tls = { serverRootCACertificate: readFileSync(fixture.caFile) };
  const connection = Connection.lazy(
    byAddress({
      address,
      tls,
      interceptors: [],
      channelArgs: { 'grpc.enable_http_proxy': 0 },
    }),
  );
  t.after(() => connection.close());
  const call = () => connection.workflowService.describeNamespace({ namespace });
  const anonymous = await call().catch((error) => error);
  assert.equal(anonymous.code, status.UNAUTHENTICATED);
  const [challenge] = anonymous.metadata.get(CHALLENGE_HEADER);
  const sts = new STSClient({ ...fixture.aws, credentials: await signIn(fixture.cloud, 'alice') });
  const sign = async (audience = {}, signed = challenge) => ({
    challenge: signed,
    headers: await signStsRequest(sts, loginSignedText({ address, bucket: BUCKET, ...audience }, signed)),
  });
  const send = (token) =>
    connection.withMetadata({ [TOKEN_HEADER]: Buffer.from(JSON.stringify(token)) }, call);
  return { challenge, sign, send };
}

test('a token expires within five minutes, and its user cannot extend it', async (t) => {
  const proxy = await fixture.listen();
  const { challenge, sign, send } = await rawConnection(t, proxy);
  const token = await sign();
  await send(token);
  proxy.clockAheadMs = 5 * MINUTE;
  await refused(send(token), /has expired/);
  await refused(send(await sign({}, `9${challenge}`)), /another connection/);
});

test('a replayed token is refused on another connection and at another replica', async (t) => {
  const owner = await rawConnection(t, withoutPolicy);
  const token = await owner.sign();
  await owner.send(token);
  const replica = await fixture.listen({ address: withoutPolicy.address });
  for (const address of [withoutPolicy.address, `127.0.0.1:${replica.port}`]) {
    const { challenge, send } = await rawConnection(t, { address });
    await refused(send(token), /another connection/);
    await refused(send({ ...token, challenge }), /another control plane/);
  }
});

test('foreign, forged and malformed tokens are refused', async (t) => {
  const { sign, send } = await rawConnection(t, withoutPolicy);
  const foreign = await sign({ bucket: 'their-store' });
  await refused(send(foreign), /another control plane/);
  await refused(send(await sign({ address: 'staging.example.com:7235' })), /another control plane/);
  const forged = await sign();
  forged.headers.authorization = foreign.headers.authorization;
  await refused(send(forged), /STS rejected the signature \(SignatureDoesNotMatch\)/);
  await refused(send('alice'), /malformed/);
  await refused(fixture.logIn('mallory', withoutPolicy), /platform\/mallory" is not listed under "people"/);
});

test('a client logs in only to a proxy with a trusted certificate for its host', async () => {
  for (const tls of [{}, { caFile: fixture.caFile, serverName: '127.0.0.2' }])
    await assert.rejects(fixture.logIn('alice', withoutPolicy, { tls }), (error) =>
      describeError(error).causes.join().includes('certificate'),
    );
});

test('a client renews its token, and can still stop waiting', { timeout: deadlineMs(15) }, async () => {
  const proxy = await fixture.listen();
  const client = await fixture.logIn('alice', proxy);
  const handle = await start(client, 'CheckDrift', 'drift-renewed');
  proxy.clockAheadMs = 60 * MINUTE;
  assert.equal(
    (await followRun(client, runOf(handle), { signal: AbortSignal.timeout(1_000) })).state,
    'running',
  );
  await handle.describe();
});

test('a client follows an operation while the control plane vanishes and is replaced', async (t) => {
  const fixed = await openFixedAddress();
  t.after(() => fixed.close());
  fixed.moveTo((await fixture.listen(fixed)).port);
  const client = await fixture.logIn('alice', fixed);
  const handle = await start(client, 'CheckDrift', 'drift-outage');
  const outcome = followRun(client, runOf(handle), { signal: t.signal });
  await handle.describe();
  fixed.moveTo(undefined);
  await direct.workflow.getHandle('drift-outage').terminate('ended meanwhile');
  await untilValue(fixed.missedConnections, (count) => count >= 2, 60);
  fixed.moveTo((await fixture.listen(fixed)).port);
  assert.match((await outcome).error.message, /ended meanwhile/);
});

const CLIENT_CALLS = `DescribeNamespace ListSearchAttributes DescribeTaskQueue DescribeWorkerDeployment
  ListWorkflowExecutions CountWorkflowExecutions DescribeWorkflowExecution GetWorkflowExecutionHistory QueryWorkflow
  StartWorkflowExecution SignalWorkflowExecution UpdateWorkflowExecution PollWorkflowExecutionUpdate
  DeleteWorkflowExecution TerminateWorkflowExecution
  ListSchedules DescribeSchedule CreateSchedule UpdateSchedule PatchSchedule DeleteSchedule`.split(/\s+/);

test("an administrator is refused every other call of Temporal's API, and every call in another namespace", async () => {
  const lowerFirst = (name) => name[0].toLowerCase() + name.slice(1);
  let count = 0;
  for (const service of ['WorkflowService', 'OperatorService'])
    for (const method of Object.keys(protos.lookupService(service).methods)) {
      const call = (request) => alice.connection[lowerFirst(service)][lowerFirst(method)](request);
      if (method === 'GetSystemInfo') await call({});
      else if (CLIENT_CALLS.includes(method))
        await refused(call({ namespace: 'other' }), /namespace is "other"/);
      else await refused(call({ namespace }), new RegExp(`refused ${method}: users cannot make this call`));
      count += 1;
    }
  assert.ok(count > 120, `${count}`);
  assert.deepEqual((await setUpTemporalNamespace(vera)).addedSearchAttributes, []);
});

const startRequest = (more) => ({
  namespace,
  requestId: randomUUID(),
  workflowId: 'backup-zone03',
  workflowType: { name: 'EtcdBackupRestore' },
  taskQueue: { name: 'zonewright' },
  input: { payloads: [payloadOf({ zone: 'zone03' })] },
  ...more,
});
const NOT_JSON = { ...payloadOf(1), data: Buffer.from('{') };

test('a start can have only what a client sets, and records the verified user', async () => {
  const send = (more) => alice.workflowService.startWorkflowExecution(startRequest(more));
  const fields = {
    requestEagerExecution: true,
    versioningOverride: { autoUpgrade: true },
    cronSchedule: '* * * * *',
    retryPolicy: {},
    workflowExecutionTimeout: { seconds: 5 },
    workflowRunTimeout: { seconds: 5 },
    workflowTaskTimeout: { nanos: 1 },
    workflowStartDelay: { seconds: 5 },
    workflowIdReusePolicy: 4,
    completionCallbacks: [{ internal: {} }],
    onConflictOptions: {},
    lastCompletionResult: {},
    priority: { priorityKey: 1 },
  };
  for (const [field, value] of Object.entries(fields))
    await refused(send({ [field]: value }), new RegExp(`cannot set "${field}"`));
  for (const name of ['ZoneKeeper', 'PoolWatch', 'SpotWatch', 'SpotInterruption', 'constructor'])
    await refused(send({ workflowType: { name } }), /cannot start a workflow of type/);
  for (const workflowId of [
    'keeper-zone09',
    'watch-zone09',
    'spot-watch-zone09',
    'look-1',
    'temporal-sys-scheduler:x',
  ])
    await refused(send({ workflowId }), /is reserved/);
  for (const actor of ['schedule:backup-zone03', 'watch:zone03'])
    await refused(send({ input: { payloads: [payloadOf({ actor })] } }), /cannot act as/);
  for (const field of ['proxyUser', 'standardId', 'explain'])
    await refused(send({ memo: { fields: { [field]: payloadOf('vera') } } }), /cannot set/);
  await refused(
    send({ searchAttributes: { indexedFields: { TemporalNamespaceDivision: payloadOf('x') } } }),
    /cannot set/,
  );
  await refused(send({ taskQueue: { name: 'zonewright-pki' } }), /task queue is "zonewright-pki"/);
  await refused(send({ workflowId: 'destroy-zone03', workflowIdConflictPolicy: 3 }), /cannot terminate/);
  await refused(send({ input: { payloads: [NOT_JSON] } }), /not valid JSON/);
  await refused(send({ input: {} }), /must be one object/);

  await send({ identity: 'vera' });
  const { events } = await vera.workflow.getHandle('backup-zone03').fetchHistory();
  assert.equal(events[0].workflowExecutionStartedEventAttributes.identity, 'alice');
});

test('a field that only a newer Temporal knows is not forwarded', async () => {
  const { StartWorkflowExecutionRequest } = protos.temporal.api.workflowservice.v1;
  const field1000 = Buffer.from([0xc2, 0x3e, 5, ...Buffer.from('newer')]);
  const bytes = Buffer.concat([StartWorkflowExecutionRequest.encode(startRequest()).finish(), field1000]);
  const rights = { person: 'alice', mayStart: () => true, mayUseId: () => true };
  const forwarded = await CHANGING_CALLS.StartWorkflowExecution(bytes, {
    namespace,
    rights,
    codec: new EncryptionCodec(''),
  });
  assert.ok(!forwarded.includes('newer'));
});

test('encrypted inputs are checked too', async () => {
  const codec = new EncryptionCodec(
    'prod',
    new Map([['key-0123456789ab', randomBytes(32)]]),
    'key-0123456789ab',
  );
  const client = await fixture.logIn('alice', await fixture.listen({ codec }), { codec });
  await refused(start(client, 'CheckDrift', 'drift-encrypted', { actor: 'schedule:x' }), /cannot act as/);
  await (await start(client, 'CheckDrift', 'drift-encrypted')).describe();
  const stranger = await fixture.logIn('alice', withoutPolicy, { codec });
  await refused(stranger.workflow.getHandle('destroy-zone03').signal('pause', 'why'), /Cannot decrypt/);
});

test('no user can disturb the lock manager, or end an operation without its undo', async () => {
  const [keeper, operation] = ['keeper-zone03', 'destroy-zone03'].map((id) => alice.workflow.getHandle(id));
  await refused(keeper.signal('abort'), /is not an operation/);
  await refused(keeper.executeUpdate('abort'), /is not an operation/);
  await refused(keeper.query('explain'), /is not an operation/);
  for (const handle of [keeper, operation]) {
    for (const name of ['ask', 'release', 'answer']) await refused(handle.signal(name, {}), /cannot send/);
    await refused(handle.query('standing'), /cannot send/);
    await refused(handle.terminate(), /only a zone watch/);
    await refused(deleteQueryWorkflow(alice, handle.workflowId), /only their own queries/);
    const impostor = { workflowIdConflictPolicy: 'TERMINATE_EXISTING' };
    await refused(start(alice, 'ZoneWatch', handle.workflowId, {}, impostor), /expected "watch-zone03"/);
    const query = { searchAttributes: {}, workflowExecutionTimeout: MINUTE };
    await refused(start(alice, 'LookAtZone', handle.workflowId, {}, query), /begins with "look-"/);
    assert.equal((await handle.describe()).historyLength, 2);
  }
});

const schedule = (id, type = 'CheckDrift', zone = 'zone03') =>
  scheduleOf(id, { type, zone, cadence: { everyMs: 10 * MINUTE }, input: { zone } });
const startWatch = (client, zone) => client.workflow.start('ZoneWatch', zoneWatchStartOptions({ zone }));
const query = (client, type, zone = 'zone03') => startQueryWorkflow(client, type, { zone }, MINUTE);

test('without a policy, only a cluster-admin changes anything', async () => {
  await upsertSchedule(alice.schedule, schedule('drift-zone03'));
  await startWatch(alice, 'zone03');
  for (const client of [vera, await fixture.logIn('eddie', withoutPolicy)]) {
    const changes = [
      ...Object.keys(operations).map((type) => () => start(client, type, 'services-zone03')),
      () => client.workflow.getHandle('destroy-zone03').signal('approve'),
      () => client.workflow.getHandle('destroy-zone03').executeUpdate('abort'),
      () => upsertSchedule(client.schedule, schedule('drift-zone03')),
      () => client.schedule.getHandle('drift-zone03').pause(),
      () => removeSchedule(client, 'drift-zone03'),
      () => startWatch(client, 'zone03'),
      () => client.workflow.getHandle('watch-zone03').terminate(),
      () => query(client, 'LookAtApplication'),
      () => query(client, 'PlanObjectRestore'),
    ];
    for (const change of changes) await refused(change, /without an approval policy only cluster-admin/);
    await query(client, 'LookAtHealth');
    assert.equal((await findZoneSchedules(client.schedule, 'zone03')).length, 1);
  }
  assert.equal((await upsertSchedule(alice.schedule, schedule('drift-zone03'))).created, false);
  await alice.schedule.getHandle('drift-zone03').pause();
  await triggerSchedule(alice, 'drift-zone03');
  await removeSchedule(alice, 'drift-zone03');
  await startWatch(alice, 'zone03');
  await alice.workflow.getHandle('watch-zone03').terminate();
});

test('a schedule or zone watch cannot do what its creator may not', async () => {
  const client = await fixture.logIn('alice', withPolicy);
  const usual = scheduleOptions(schedule('nightly'));
  const existing = await client.schedule.create({ ...usual, state: { paused: true } });
  const withAction = (more) => ({ ...usual, action: { ...usual.action, ...more } });
  for (const [options, reason] of [
    [withAction({ workflowType: 'ZoneKeeper' }), /cannot start "ZoneKeeper"/],
    [withAction({ workflowType: 'DestroyZone' }), /cannot start "DestroyZone"/],
    [withAction({ taskQueue: 'zonewright-aws' }), /task queue/],
    [withAction({ workflowId: 'keeper-zone09' }), /is reserved/],
    [withAction({ args: [{ actor: 'schedule:another' }] }), /its actor "schedule:nightly"/],
    [withAction({ workflowRunTimeout: 1_000 }), /run timeout/],
    [withAction({ retry: {} }), /"retryPolicy"/],
    [{ ...usual, policies: { overlap: 'TERMINATE_OTHER' } }, /overlap policy/],
    [scheduleOptions(schedule('nightly', 'RestoreObjects', 'zone04')), /RestoreObjects in zone04 unattended/],
  ]) {
    await refused(client.schedule.create(options), reason);
    await refused(
      existing.update(() => options),
      reason,
    );
  }
  await refused(existing.trigger('TERMINATE_OTHER'), /overlap policy/);
  await refused(existing.backfill({ start: new Date(0), end: new Date(1) }), /"backfillRequest"/);
  await refused(startWatch(client, 'zone04'), /NodeReplace in zone04 unattended/);
  await startWatch(client, 'zone05');
});

test('a refused change of the zone watch leaves its stored settings as they were', async () => {
  const { cloud } = fixture;
  await cloud.bucket(BUCKET);
  const watch = { bucket: BUCKET, zone: 'zone06', most: 1 };
  const stored = () => readObjectText(cloud.clients, BUCKET, 'watches/zone06.json');
  await refused(startZoneWatch(vera, cloud.clients, watch), /only cluster-admin/);
  assert.equal(await stored(), undefined);
  await startZoneWatch(alice, cloud.clients, watch);
  await refused(startZoneWatch(vera, cloud.clients, { ...watch, most: 9 }), /only cluster-admin/);
  await refused(stopZoneWatch(vera, cloud.clients, watch, ''), /only cluster-admin/);
  assert.equal(JSON.parse(await stored()).most, 1);
});

test('only its starter can read or delete a query', async () => {
  const { workflowId } = await query(vera, 'LookAtZone');
  await refused(alice.workflow.getHandle(workflowId).fetchHistory(), /another user's query/);
  await refused(deleteQueryWorkflow(alice, workflowId), /another user's query/);
  await vera.workflow.getHandle(workflowId).fetchHistory();
  await deleteQueryWorkflow(vera, workflowId);
});

test('every workflow is an operation, a listed query, or known to be internal', () => {
  const index = readFileSync(new URL('../../workflows/index.ts', import.meta.url), 'utf8');
  const types = [...index.matchAll(/ as ([A-Z]\w+)/g)].map(([, type]) => type);
  const others = types.filter((type) => !(type in operations) && !(type in QUERY_WORKFLOWS));
  assert.deepEqual(
    others.toSorted((a, b) => a.localeCompare(b)),
    [
      'LaunchControlPlane',
      'PoolWatch',
      'RemoveControlPlane',
      'SpotInterruption',
      'SpotWatch',
      'ZoneKeeper',
      'ZoneWatch',
    ],
  );
});

test('a pipeline reads and controls only the operations on its own service', async () => {
  await start(pipeline, 'ApplyServices', 'services-zone03', {}, { memo: { plan: 'its own' } });
  await start(direct, 'RollingServiceUpdate', 'roll-zone03-shop');
  await start(direct, 'RollingServiceUpdate', 'roll-zone03-shop-db');
  await start(direct, 'RollingServiceUpdate', 'roll-zone04-shop', { zone: 'zone04' });
  for (const id of ['services-zone03', 'roll-zone03-shop']) {
    await pipeline.workflow.getHandle(id).fetchHistory();
    await pipeline.workflow.getHandle(id).signal('abort');
  }
  for (const id of ['destroy-zone03', 'roll-zone03-shop-db', 'roll-zone04-shop']) {
    const handle = pipeline.workflow.getHandle(id);
    await refused(handle.fetchHistory(), /does not let pipeline read/);
    await refused(handle.query('explain'), /does not let pipeline read/);
    await refused(handle.signal('abort'), /does not let pipeline send "abort"/);
    await refused(handle.executeUpdate('pause'), /does not let pipeline send "pause"/);
    assert.equal((await handle.describe()).memo?.plan, undefined);
    await refused(start(pipeline, 'RollingServiceUpdate', id, { service: 'shop' }), /expected "roll-<zone>/);
  }
  const [listed] = await Array.fromAsync(pipeline.workflow.list({ query: "WorkflowId = 'destroy-zone03'" }));
  assert.equal(listed.memo?.plan, undefined);
  assert.equal((await pipeline.workflow.getHandle('services-zone03').describe()).memo.plan, 'its own');
  await refused(start(pipeline, 'DestroyZone', 'destroy-zone04'), /does not let pipeline start DestroyZone/);
  await refused(findZoneSchedules(pipeline.schedule, 'zone03'), /read schedules/);
});

test('a starter cannot record the services of a release', async () => {
  const memo = { release: { services: [{ service: 'bank' }], staysWithinServices: true } };
  await refused(start(pipeline, 'ApplyServices', 'services-zone03_shop', {}, { memo }), /release/);
});

test('a pipeline queries only services, in its own zone', async () => {
  for (const client of [pipeline, await fixture.logIn('preview', withPolicy)]) {
    await query(client, 'LookAtApplication');
    await startQueryWorkflow(client, 'LetIn', describeActorRequest(''), MINUTE);
    for (const type of ['LookAtApplication', 'LookAtService', 'LetIn'])
      await refused(query(client, type, 'zone04'), /run the query/);
    for (const type of ['ListUserObjects', 'PlanObjectRestore', 'LookAtNode'])
      await refused(query(client, type), /run the query/);
  }
});

test('under a policy, even an unsigned control needs a rule for the zone', async () => {
  const eddie = await fixture.logIn('eddie', withPolicy);
  await start(direct, 'UpdateZone', 'update-zone04', { zone: 'zone04' });
  await eddie.workflow.getHandle('update-zone04').signal('pause');
  await refused(eddie.workflow.getHandle('destroy-zone03').signal('pause'), /does not let eddie/);
});

test('the Temporal UI gives a user no more than the API does', async (t) => {
  const { server, url } = await serveTemporalUi(vera.connection, 0);
  t.after(() => server.close().closeAllConnections());
  const text = async (path, init) => (await fetch(`${url}${path}`, init)).text();
  const post = (path, origin = new URL(url).origin) =>
    text(path, { method: 'POST', body: '{}', headers: { origin } });
  const workflows = 'api/v1/namespaces/default/workflows';
  assert.match(await text(''), /<html/);
  assert.match(await text(`${workflows}/destroy-zone03/history`), /DestroyZone/);
  for (const path of [
    'api/v1/namespaces/other/workflows',
    '%61pi/v1/namespaces/other/workflows',
    `${workflows}/look-1/history`,
    `${workflows}/%6Cook-1/history`,
    `${workflows}/destroy-zone03/history?execution.workflowId=look-1`,
    `/${new URL(fixture.aws.endpoint).host}/`,
  ])
    assert.match(await text(path), /users cannot read/, path);
  assert.match(await post(`${workflows}/destroy-zone03/signal/abort`), /only cluster-admin/);
  assert.match(await post(`${workflows}/destroy-zone03/terminate`), /can only start, query/);
  assert.match(
    await post(`${workflows}/destroy-zone03/signal/abort`, 'https://example.com'),
    /Only pages of this/,
  );
  await refused(serveTemporalUi(pipeline.connection, 0), /use the Temporal UI/);
});

test('a context that names a former namespace reaches the present one, with the same rights', async () => {
  const former = ({ connection }) => new Client({ connection, namespace: 'former' });
  await start(former(alice), 'CheckDrift', 'drift-after-a-move', { zone: 'zone03' });
  assert.equal((await direct.workflow.getHandle('drift-after-a-move').describe()).type, 'CheckDrift');
  await alice.connection.operatorService.listSearchAttributes({ namespace: 'former' });
  await assert.rejects(
    start(former(vera), 'DestroyZone', 'destroy-after-a-move', { zone: 'zone03' }),
    (error) => /vera/.test(error.cause?.details),
  );
});
