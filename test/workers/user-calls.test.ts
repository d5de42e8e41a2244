/** The table "What the proxy forwards" of docs/control-plane/users.md, with a Temporal that is held in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defaultPayloadConverter } from '@temporalio/common';
import protos from '@temporalio/proto';
import { describeActorRequest } from '../../domain/access.ts';
import { approvalPolicySchema } from '../../domain/approvals/policy.ts';
import { poolWatchWorkflowId } from '../../domain/autoscaling/watch.ts';
import { lockManagerWorkflowId } from '../../domain/lock/leases.ts';
import { UserRights } from '../../domain/users/rights.ts';
import { spotWatchWorkflowId } from '../../domain/zone/automation/spot.ts';
import { zoneWatchWorkflowId } from '../../domain/zone/automation/watch.ts';
import {
  CHANGING_CALLS,
  READING_CALLS,
  RESPONSES_TO_CONFINED_USERS,
} from '../../workers/zone-proxy/users/calls.ts';
import { isAllowedUiUrl } from '../../workers/zone-proxy/users/ui.ts';

const { workflowservice, operatorservice, enums } = protos.temporal.api;
const messages = { ...operatorservice.v1, ...workflowservice.v1 };
const { SCHEDULE_OVERLAP_POLICY_SKIP: SKIP, SCHEDULE_OVERLAP_POLICY_TERMINATE_OTHER: TERMINATE_OTHER } =
  enums.v1.ScheduleOverlapPolicy;
const {
  WORKFLOW_ID_CONFLICT_POLICY_FAIL: FAIL,
  WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING: TERMINATE_EXISTING,
} = enums.v1.WorkflowIdConflictPolicy;

/** The user `viewer` has no rule. */
const POLICY = approvalPolicySchema.parse({
  rules: [
    { who: ['operator'], start: ['*'], approve: ['*'], zones: ['zone01'] },
    { who: ['starter'], start: ['*'] },
    { who: ['pipeline'], start: ['*'], services: ['web'], zones: ['zone01'] },
  ],
});

const payload = (value) => defaultPayloadConverter.toPayload(value);
const payloads = (values) =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, payload(value)]));
const UNREADABLE = { ...payload(''), data: Buffer.from('{') };
const indexed = (values) => ({ searchAttributes: { indexedFields: payloads(values) } });

const workflow = (name, workflowId, input = {}) => ({
  workflowId,
  workflowType: { name },
  taskQueue: { name: 'zonewright', kind: 1 },
  input: { payloads: [payload({ zone: 'zone01', ...input })] },
});
const schedule = ({ type = 'MaintainEtcd', id = 'nightly', input, action, policies } = {}) => ({
  action: {
    startWorkflow: {
      ...workflow(type, id, { actor: `schedule:${id}`, ...input }),
      workflowRunTimeout: { seconds: 570 },
      memo: { fields: payloads({ zonewright: {} }) },
      ...action,
    },
  },
  policies: { overlapPolicy: SKIP, catchupWindow: { seconds: 60 }, ...policies },
});

const RUNS = {
  'roll-zone01-web': { name: 'RollingServiceUpdate' },
  'destroy-zone01': { name: 'DestroyZone' },
  'keeper-zone01': { name: 'ZoneKeeper' },
  'look-1': { name: 'LookAtZone' },
  child: { name: 'RollingServiceUpdate', parent: 'roll-zone01-web' },
  'foreign-child': { name: 'EtcdBackupRestore', parent: 'destroy-zone01' },
};

function infoOf(workflowId) {
  const { name, parent } = RUNS[workflowId];
  return {
    execution: { workflowId, runId: 'checked' },
    firstRunId: 'first',
    type: { name },
    parentExecution: parent && { workflowId: parent },
    memo: { fields: payloads({ proxyUser: 'starter', plan: 'text' }) },
    ...indexed({ ZonewrightZone: ['zone01'] }),
  };
}

function send(method, bytes) {
  const { execution, scheduleId } = messages[`${method}Request`].decode(bytes);
  const response = scheduleId
    ? { schedule: schedule({ input: { zone: scheduleId === 'foreign' ? 'zone02' : 'zone01' } }) }
    : { workflowExecutionInfo: infoOf(execution.workflowId) };
  return messages[`${method}Response`].encode(response).finish();
}

async function filtered(filter, type, message, user) {
  const call = {
    rights: new UserRights(user, 'view', POLICY),
    namespace: 'prod',
    codec: { decode: (plain) => plain },
    send,
  };
  return type.decode(await filter(type.encode(message).finish(), call));
}

const forward = (method, request = {}, user = 'operator') =>
  filtered(
    READING_CALLS[method] ?? CHANGING_CALLS[method],
    messages[`${method}Request`],
    { namespace: 'prod', ...request },
    user,
  );
const start = (request, user) => forward('StartWorkflowExecution', request, user);

test("every user can list and describe, but only in the control plane's namespace", async () => {
  await forward('GetSystemInfo');
  for (const method of [
    'DescribeNamespace',
    'ListSearchAttributes',
    'DescribeTaskQueue',
    'DescribeWorkerDeployment',
    'ListWorkflowExecutions',
    'CountWorkflowExecutions',
    'DescribeWorkflowExecution',
  ]) {
    await forward(method, {}, 'pipeline');
    await assert.rejects(forward(method, { namespace: 'other' }), /the namespace is "other"/);
  }
  await assert.rejects(forward('DescribeNamespace', { id: 'other' }), /cannot set "id"/);
});

test('a confined user sees no schedules, and only the plans of their own services', async () => {
  for (const method of ['ListSchedules', 'DescribeSchedule']) {
    await forward(method, {}, 'viewer');
    await assert.rejects(forward(method, {}, 'pipeline'), /read schedules/);
  }
  const seen = (method, response) =>
    filtered(RESPONSES_TO_CONFINED_USERS[method], messages[`${method}Response`], response, 'pipeline');
  const { executions } = await seen('ListWorkflowExecutions', {
    executions: [infoOf('roll-zone01-web'), infoOf('destroy-zone01'), {}],
  });
  const { workflowExecutionInfo } = await seen('DescribeWorkflowExecution', {
    workflowExecutionInfo: infoOf('destroy-zone01'),
  });
  assert.deepEqual(
    [...executions, workflowExecutionInfo].map(({ memo }) => Boolean(memo?.fields.plan)),
    [true, false, false, false],
  );
});

const JOIN = workflow('NodeJoin', 'join-zone01');
const WATCH = workflow('ZoneWatch', 'watch-zone01');
const query = (type, input) => ({
  ...workflow(type, 'look-1', input),
  workflowExecutionTimeout: { seconds: 60 },
});

test('a start keeps the options of a client, and records the verified user', async () => {
  const { identity, memo } = await start({
    ...JOIN,
    ...indexed({ ZonewrightZone: 'zone01', ZonewrightActor: 'operator' }),
    identity: 'other',
    requestId: '1',
    header: {},
    userMetadata: {},
    workflowIdConflictPolicy: FAIL,
    memo: { fields: payloads({ plan: '', request: '' }) },
  });
  assert.deepEqual(
    [identity, defaultPayloadConverter.fromPayload(memo.fields.proxyUser)],
    ['operator', 'operator'],
  );
  assert.deepEqual(Object.keys(memo.fields), ['plan', 'request', 'proxyUser']);
});

test('no start can have an option that clients do not set, or a payload that a worker cannot read', async () => {
  for (const request of [JOIN, WATCH, query('LookAtZone')])
    for (const [change, reason] of [
      [{ requestEagerExecution: true }, /cannot set "requestEagerExecution"/],
      [{ completionCallbacks: [{}] }, /cannot set "completionCallbacks"/],
      [indexed({ ZonewrightState: 'done' }), /cannot set "ZonewrightState"/],
      [{ memo: { fields: payloads({ proxyUser: 'other' }) } }, /cannot set "proxyUser"/],
      [{ taskQueue: { name: 'zonewright-pki' } }, /the task queue is/],
      [{ taskQueue: { name: 'zonewright', normalName: 'other' } }, /cannot set "normalName"/],
      [{ input: {} }, /must be one object/],
      [{ memo: { fields: { plan: UNREADABLE } } }, /not valid JSON/],
      [{ header: { fields: { trace: UNREADABLE } } }, /not valid JSON/],
    ])
      await assert.rejects(start(Object.assign({}, request, change)), reason);
});

test('an operation cannot take the id of an internal workflow', async () => {
  const ofZone = [lockManagerWorkflowId, zoneWatchWorkflowId, spotWatchWorkflowId, poolWatchWorkflowId].map(
    (idOf) => idOf('zone01'),
  );
  for (const workflowId of [...ofZone, 'look-1', 'temporal-sys-scheduler:nightly'])
    await assert.rejects(start({ ...JOIN, workflowId }), /is reserved/, workflowId);
});

test('an operation needs a rule, and cannot replace a running workflow or pose as automation', async () => {
  await assert.rejects(start(JOIN, 'viewer'), /not let viewer start NodeJoin/);
  await assert.rejects(start({ ...JOIN, workflowIdConflictPolicy: TERMINATE_EXISTING }), /cannot terminate/);
  for (const actor of ['schedule:nightly', 'watch:zone01'])
    await assert.rejects(start(workflow('NodeJoin', 'join', { actor })), /cannot act as/);
});

test('a release has the id of a service that it names', async () => {
  const roll = (name) => start(workflow('RollingServiceUpdate', `roll-zone01-${name}`, { service: 'web' }));
  await roll('web');
  for (const name of ['bank', 'undefined']) await assert.rejects(roll(name), /the id is/);
});

test('only a user who may replace nodes alone starts the zone watch, and nothing else can be terminated', async () => {
  await start({ ...WATCH, workflowIdConflictPolicy: TERMINATE_EXISTING });
  await assert.rejects(start(WATCH, 'starter'), /unattended/);
  await assert.rejects(start({ ...WATCH, workflowId: 'watch-zone02' }), /expected "watch-zone01"/);
  const terminate = (workflowId) =>
    forward('TerminateWorkflowExecution', { workflowExecution: { workflowId } });
  await terminate('watch-zone01');
  await assert.rejects(terminate('watch-zone02'), /stop the zone watch of zone02/);
  await assert.rejects(terminate('destroy-zone01'), /only a zone watch/);
});

test('a query workflow has a known type, the id of a query and a timeout', async () => {
  await start({ ...query('LookAtZone'), ...indexed({ TemporalNamespaceDivision: 'queries' }) });
  await assert.rejects(start(query('ZoneKeeper')), /cannot start a workflow of type/);
  await assert.rejects(start({ ...query('LookAtZone'), workflowId: 'keeper-zone01' }), /begins with "look-"/);
  await assert.rejects(start(workflow('LookAtZone', 'look-1')), /needs an execution timeout/);
});

test('outside their zones a confined user can only log in', async () => {
  const login = describeActorRequest('arn');
  await start(query('LetIn', login), 'pipeline');
  for (const request of [
    query('LookAtZone', login),
    query('LetIn', { ...login, proof: {} }),
    query('LetIn', { zone: 'zone02' }),
  ])
    await assert.rejects(start(request, 'pipeline'), /run the query/);
});

test('a confined user reads only their releases with their children, and only its starter reads a query', async () => {
  const read = (workflowId, user) =>
    forward('GetWorkflowExecutionHistory', { execution: { workflowId } }, user);
  await read('destroy-zone01', 'viewer');
  await read('look-1', 'starter');
  await assert.rejects(read('look-1', 'operator'), /another user's query/);
  for (const id of ['roll-zone01-web', 'child'])
    assert.equal((await read(id, 'pipeline')).execution.runId, 'checked');
  for (const workflowId of ['destroy-zone01', 'foreign-child']) {
    await assert.rejects(read(workflowId, 'pipeline'), /not let pipeline read/);
    await assert.rejects(
      forward(
        'PollWorkflowExecutionUpdate',
        { updateRef: { workflowExecution: { workflowId } } },
        'pipeline',
      ),
      /not let pipeline read/,
    );
  }
});

test('a user can delete only their own query', async () => {
  const remove = (workflowId, user) =>
    forward('DeleteWorkflowExecution', { workflowExecution: { workflowId } }, user);
  await remove('look-1', 'starter');
  await assert.rejects(remove('look-1', 'operator'), /another user's query/);
  await assert.rejects(remove('destroy-zone01', 'starter'), /only their own queries/);
});

const MESSAGES = {
  SignalWorkflowExecution: (workflowExecution, { name, args, header }) => ({
    workflowExecution,
    signalName: name,
    input: args,
    header,
  }),
  UpdateWorkflowExecution: (workflowExecution, input) => ({ workflowExecution, request: { input } }),
  QueryWorkflow: (execution, { name, args, header }) => ({
    execution,
    query: { queryType: name, queryArgs: args, header },
  }),
};

for (const [method, requestOf] of Object.entries(MESSAGES))
  test(`${method} carries only known, readable messages to an operation of the user`, async () => {
    const names =
      method === 'QueryWorkflow'
        ? ['explain', 'progress', '__stack_trace', '__temporal_workflow_metadata']
        : ['abort', 'approve'];
    const deliver = (message, workflowId = 'roll-zone01-web') =>
      forward(method, requestOf({ workflowId }, { name: names[0], ...message }), 'pipeline');
    for (const name of names) await deliver({ name });
    await assert.rejects(deliver({ name: 'granted' }), /users cannot send/);
    await assert.rejects(deliver({ args: { payloads: [UNREADABLE] } }), /not valid JSON/);
    await assert.rejects(deliver({ header: { fields: { trace: UNREADABLE } } }), /not valid JSON/);
    await assert.rejects(deliver({}, 'keeper-zone01'), /is not an operation/);
    await assert.rejects(deliver({}, 'destroy-zone01'), /not let pipeline/);
  });

test('an update names the verified user and the checked operation, and has no callback', async () => {
  const update = (more) =>
    forward('UpdateWorkflowExecution', {
      workflowExecution: { workflowId: 'destroy-zone01' },
      request: { input: { name: 'abort' }, ...more },
    });
  const { request, firstExecutionRunId } = await update({ meta: { identity: 'other' }, requestId: '1' });
  assert.deepEqual([request.meta.identity, firstExecutionRunId], ['operator', 'first']);
  await assert.rejects(update({ completionCallbacks: [{}] }), /cannot set/);
});

for (const method of ['CreateSchedule', 'UpdateSchedule'])
  test(`${method} needs an operation that the user may run alone, and that can finish`, async () => {
    const put = (change) => forward(method, { scheduleId: 'nightly', schedule: schedule(change) });
    await put({});
    for (const [change, reason] of [
      [{ type: 'DestroyZone' }, /a schedule cannot start/],
      [{ input: { zone: 'zone02' } }, /unattended/],
      [{ action: { retryPolicy: {} } }, /cannot set "retryPolicy"/],
      [{ action: { memo: { fields: payloads({ proxyUser: 'other' }) } } }, /cannot set "proxyUser"/],
      [{ policies: { keepOriginalWorkflowId: true } }, /cannot set "keepOriginalWorkflowId"/],
      [{ policies: { overlapPolicy: TERMINATE_OTHER } }, /must be SKIP/],
      [{ id: 'keeper-zone01' }, /is reserved/],
      [{ id: 'other' }, /id must be "nightly"/],
      [{ input: { actor: 'alice' } }, /its actor "schedule:nightly"/],
      [{ action: { workflowRunTimeout: { seconds: 569 } } }, /run timeout/],
    ])
      await assert.rejects(put(change), reason);
  });

test('a new schedule has no initial patch and no unreadable memo', async () => {
  const create = (more) =>
    forward('CreateSchedule', { scheduleId: 'nightly', schedule: schedule(), ...more });
  await assert.rejects(create({ initialPatch: { triggerImmediately: {} } }), /cannot set/);
  await assert.rejects(create({ memo: { fields: { zonewright: UNREADABLE } } }), /not valid JSON/);
});

test("a user cannot change another zone's schedule", async () => {
  for (const method of ['UpdateSchedule', 'PatchSchedule', 'DeleteSchedule'])
    await assert.rejects(
      forward(method, { scheduleId: 'foreign', schedule: schedule({ id: 'foreign' }) }),
      /change a schedule of MaintainEtcd in zone02/,
    );
});

test('pausing a schedule needs the right to start its operation, and triggering it also the right to approve', async () => {
  const change = (patch, user) => forward('PatchSchedule', { scheduleId: 'nightly', patch }, user);
  for (const patch of [{ pause: 'why' }, { unpause: 'why' }]) await change(patch, 'starter');
  await change({ triggerImmediately: { overlapPolicy: SKIP } });
  await assert.rejects(change({ triggerImmediately: { overlapPolicy: SKIP } }, 'starter'), /unattended/);
  await assert.rejects(change({ triggerImmediately: { overlapPolicy: TERMINATE_OTHER } }), /must be SKIP/);
  await assert.rejects(change({ backfillRequest: [{}] }), /cannot set/);
});

test('the UI shows neither another namespace nor a query workflow', () => {
  const isShown = (path) => isAllowedUiUrl(new URL(path, 'http://ui.example.com/api/v1/'), 'prod');
  for (const path of [
    '/app.js',
    'settings',
    'cluster-info',
    'system-info',
    'namespaces',
    'namespaces/prod/workflows/a%3Ab?query=x',
  ])
    assert.ok(isShown(path), path);
  const overrides = ['id', 'namespace', 'execution.workflowId'].map((name) => `prod?query=x&${name}=other`);
  for (const path of [
    'production',
    'prod/workflows/look-1',
    'prod/workflows/%6Cook-1',
    'prod/workflows//look-1',
    ...overrides,
  ])
    assert.ok(!isShown(`namespaces/${path}`), path);
});
