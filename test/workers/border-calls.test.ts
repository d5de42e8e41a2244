/** The zone proxy forwards a border's calls only for that zone's task queue and tasks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import protos from '@temporalio/proto';
import { ALLOWED_TEMPORAL_CALLS } from '../../workers/zone-proxy/calls.ts';

const service = protos.temporal.api.workflowservice.v1;
const secret = Buffer.from('current');
const CALLER = { zone: 'zone01', namespace: 'prod', secret, accepted: [Buffer.from('earlier'), secret] };
const OWN = 'zonewright-zone-zone01';
const FOREIGN = 'zonewright-pki';

function forwarded(method, request = {}) {
  const type = service[`${method}Request`];
  const bytes = ALLOWED_TEMPORAL_CALLS[method].request(
    type.encode({ namespace: 'prod', ...request }).finish(),
    CALLER,
  );
  return bytes && type.decode(bytes);
}

function issuedToken(text, caller = {}) {
  const type = service.PollActivityTaskQueueResponse;
  const response = type.encode({ taskToken: Buffer.from(text) }).finish();
  return type.decode(
    ALLOWED_TEMPORAL_CALLS.PollActivityTaskQueue.response(response, { ...CALLER, ...caller }),
  ).taskToken;
}

test('a border can name no other task queue or namespace than its own', () => {
  for (const [method, naming] of [
    ['PollActivityTaskQueue', (name) => ({ taskQueue: { name } })],
    ['ShutdownWorker', (taskQueue) => ({ taskQueue })],
    ['ShutdownWorker', (stickyTaskQueue) => ({ taskQueue: OWN, stickyTaskQueue })],
    ['RecordWorkerHeartbeat', (taskQueue) => ({ workerHeartbeat: [{ taskQueue: OWN }, { taskQueue }] })],
  ]) {
    assert.ok(forwarded(method, naming(OWN)), method);
    assert.ok(!forwarded(method, naming(FOREIGN)), method);
    assert.ok(!forwarded(method, { ...naming(OWN), namespace: 'other' }), method);
  }
  assert.ok(!forwarded('PollActivityTaskQueue'));
  assert.ok(forwarded('GetSystemInfo') && forwarded('DescribeNamespace'));
});

test('a border can report only on a task that the proxy gave to its zone', () => {
  for (const method of [
    'RecordActivityTaskHeartbeat',
    'RespondActivityTaskCompleted',
    'RespondActivityTaskFailed',
    'RespondActivityTaskCanceled',
  ]) {
    assert.equal(String(forwarded(method, { taskToken: issuedToken('task') }).taskToken), 'task');
    assert.ok(!forwarded(method, { taskToken: issuedToken('task'), namespace: 'other' }));
    for (const taskToken of [
      Buffer.from('task'),
      issuedToken('task', { zone: 'zone02' }),
      issuedToken('task', { secret: Buffer.from('unknown') }),
    ])
      assert.ok(!forwarded(method, { taskToken }), method);
  }
});

test('a poll that found no task returns no token', () => assert.equal(issuedToken('').length, 0));
