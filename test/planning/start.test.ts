/** Tests the workflow input that a request sends to Temporal. No worker runs these workflows. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { defaultPayloadConverter } from '@temporalio/common';
import type { Client, WorkflowHandle } from '@temporalio/client';
import { startOperation } from '../../clients/runs/start.ts';
import { ClientError } from '../../connections/errors.ts';
import { startAndFollowOperation, type CliInvocation } from '../../clients/cli/shared/run-operation.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';
import { startRequest } from '../../clients/library/start-request.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { parseStartOptions } from '../../clients/runs/start-options.ts';
import { putSchedule } from '../../clients/schedules/put-schedule.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { ToyRuntime } from '../workflows/toy-runtime.ts';

let frame: ToyRuntime;
let client: Client;
before(async () => {
  frame = await ToyRuntime.openReal();
  client = frame.env.client;
});
after(() => frame.close());

const shown = { question: 'Do it?', plan: 'a plan', document: {}, hash: 'hash-of-it', done: () => 'done' };
const zone = { environment: 'prod', bucket: 'store', zone: 'zone03' };
const remove = (id: string) => ({
  ...shown,
  type: 'NodeRemove',
  id,
  input: { ...zone, machine: 'worker-1' },
});
const prove = (id: string) => ({ ...shown, type: 'ProveBackup', id, input: { ...zone, backup: 'one' } });

/** Returns the workflow's input after checking it against the operation's schema. */
async function inputOf(type: OperationType, handle: WorkflowHandle): Promise<Record<string, unknown>> {
  const { events } = await handle.fetchHistory();
  const [payload] = events?.[0]?.workflowExecutionStartedEventAttributes?.input?.payloads ?? [];
  assert.ok(payload);
  const input: unknown = defaultPayloadConverter.fromPayload(payload);
  parse(operations[type].input, input, 'the workflow input');
  return input as Record<string, unknown>;
}
const optionsOf = (given: Record<string, string>) => parseStartOptions((name) => given[name]);
const refused = (message: RegExp) => (error: unknown) =>
  error instanceof ClientError && message.test(error.message);

test('starting an operation approves its plan and passes on every start option', async () => {
  const fields = optionsOf({
    reason: 'too small',
    'if-free': 'true',
    'on-failure': 'keep',
    'question-deadline': '2h',
  });
  const handle = await startOperation(client, remove('remove-1'), { actor: 'alice', ...fields });
  assert.deepEqual(await inputOf('NodeRemove', handle), {
    ...zone,
    machine: 'worker-1',
    approvedPlan: 'hash-of-it',
    actor: 'alice',
    reason: 'too small',
    whenHeld: 'refuse',
    onFailure: 'keep',
    questionDeadlineMs: 7_200_000,
  });
});

test('with --ask, the operation starts without an approved plan', async () => {
  const handle = await startOperation(client, remove('remove-2'), {
    actor: 'alice',
    ...optionsOf({ ask: 'true' }),
  });
  assert.equal('approvedPlan' in (await inputOf('NodeRemove', handle)), false);
  const asking = startOperation(client, prove('prove-1'), { actor: 'alice', ...optionsOf({ ask: 'true' }) });
  await assert.rejects(asking, refused(/Cannot use --ask with "prove-1": ProveBackup needs no approval/));
});

test("a second start with the same id is refused or joins the run, depending on the operation's definition", async () => {
  await startOperation(client, remove('remove-3'), { actor: 'alice' });
  const second = startOperation(client, remove('remove-3'), { actor: 'bob' });
  await assert.rejects(
    second,
    refused(/Cannot start "remove-3": an operation with this id is already running/),
  );
  const first = await startOperation(client, prove('prove-2'), { actor: 'alice' });
  const shared = await startOperation(client, prove('prove-2'), { actor: 'bob' });
  assert.equal((await shared.describe()).runId, (await first.describe()).runId);
});

test('a request that is delivered twice starts one operation', async () => {
  const once = () =>
    startRequest({ client } as TemporalSession, remove('remove-4'), { actor: 'alice' }, 'request-1');
  await once();
  await once();
  const other = startRequest(
    { client } as TemporalSession,
    remove('remove-4'),
    { actor: 'alice' },
    'request-2',
  );
  await assert.rejects(other, refused(/an operation with this id is already running/));
});

test('only schedulable operations can be scheduled, and the schedule passes valid input', async () => {
  await assert.rejects(
    putSchedule(client, remove('remove-5'), 3_600_000, {}),
    refused(/NodeRemove can only be started by a user/),
  );
  await assert.rejects(
    putSchedule(client, prove('prove-3'), 60_000, {}),
    refused(/Cannot start "prove-3" every/),
  );
  await putSchedule(client, prove('prove-3'), 3_600_000, { reason: 'bits rot' });
  const { action } = await client.schedule.getHandle('prove-3').describe();
  const [input] = action.args ?? [];
  const { actor, reason, limitMs } = parse(operations.ProveBackup.input, input, 'the scheduled input');
  assert.deepEqual([actor, reason, limitMs], ['schedule:prove-3', 'bits rot', 3_120_000]);
});

test('backups cannot be scheduled more often than every ten minutes', async () => {
  const backup = { ...shown, type: 'EtcdBackupRestore', id: 'backup-9m', input: zone };
  await assert.rejects(putSchedule(client, backup, 540_000, {}), refused(/Cannot start "backup-9m" every/));
});

test('invalid option values are reported with the expected values', () => {
  assert.throws(
    () => optionsOf({ 'on-failure': 'pray', 'question-deadline': 'soon', 'if-free': 'zone03' }),
    /--if-free: "zone03" — expected no value, because it is a flag\n.*--on-failure: "pray" — expected one of ask, roll-back, keep\n.*--question-deadline: "soon" — expected a duration/,
  );
});

test('a workflow id that ends like a run suffix is not mistaken for a run of another operation', async () => {
  const request = await planOperation({ context: { environment: { name: 'a.842081f8' } } }, 'CleanUp', {});
  const handle = await startOperation(client, request, { actor: 'alice' });
  assert.equal((await describeWorkflow(client, handle.workflowId)).workflowId, handle.workflowId);
});

test('--ask is not passed to the bake that an operation needs first', async () => {
  const requesters: unknown[] = [];
  const start = (_client: Client, requester: unknown) => {
    requesters.push(requester);
    return Promise.reject(new Error('stop here'));
  };
  const request = { ...remove('after-bake'), needs: { bake: { start } } } as never;
  const invocation = {
    sources: { temporal: async () => client },
    asker: { actor: 'alice', approvedPlan: undefined },
    options: {},
  } as CliInvocation;
  await assert.rejects(startAndFollowOperation(invocation, request), /stop here/);
  assert.deepEqual(requesters, [{ actor: 'alice' }]);
});

test('a start that waits for an approval passes on its plan, with what it destroys first', async () => {
  const request = { ...remove('shown-plan'), destroys: ['worker-1'] };
  const { memo } = await (
    await startOperation(client, request, { actor: 'alice', approvedPlan: undefined })
  ).describe();
  assert.equal(memo?.['plan'], 'This destroys:\n  worker-1\n\na plan');
  const approved = await (
    await startOperation(client, remove('approved-plan'), { actor: 'alice' })
  ).describe();
  assert.equal(approved.memo?.['plan'], undefined);
});
