/** Queries that reach a real worker while it evicts an operation that has just been aborted. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import { type Client, Connection, type ServiceError } from '@temporalio/client';
import { modulePath } from '../../bin/installation.ts';
import { explainOperation, queryFinalProgress } from '../../clients/runs/explain.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { connectTemporal, GRPC_INTERCEPTORS } from '../../connections/temporal.ts';
import { control, ToyRuntime, waitForQuestion } from '../workflows/toy-runtime.ts';
import { deadlineMs } from '../waiting.ts';

let runtime: ToyRuntime;
let client: Client;
before(async () => {
  runtime = await ToyRuntime.openReal([modulePath('test/workflows/slow-eviction-interceptor.ts')]);
  const temporal = { address: runtime.env.address, namespace: 'default' };
  client = await connectTemporal({ name: 'toy', temporal } as ZonewrightContext);
});
after(async () => {
  await client.connection.close();
  await runtime.close();
});

async function justAborted(): Promise<string> {
  const run = await runtime.start('ToyZone', { approval: true });
  await waitForQuestion(run);
  await control(run, 'abort');
  await assert.rejects(run.handle.result());
  // Nothing shows when the eviction starts. It follows the end within milliseconds.
  await sleep(300);
  return run.workflowId;
}

const codeOf = (query: Promise<unknown>): Promise<status> =>
  query.then(
    () => status.OK,
    (error: ServiceError) => (error.cause as { code: status }).code,
  );

test('a query that the worker has dropped is sent again', async (t) => {
  let received = 0;
  const server = new Server();
  t.after(() => server.forceShutdown());
  const dropFirst = (_call, reply) => ++received > 1 && reply(null, Buffer.alloc(0));
  const asIs = (bytes: Buffer) => bytes;
  server.register(
    '/temporal.api.workflowservice.v1.WorkflowService/QueryWorkflow',
    dropFirst,
    asIs,
    asIs,
    'unary',
  );
  const port = await promisify(server.bindAsync.bind(server))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  );
  const connection = Connection.lazy({ address: `127.0.0.1:${port}`, interceptors: GRPC_INTERCEPTORS });
  t.after(() => connection.close());
  await connection.withDeadline(Date.now() + deadlineMs(4), () =>
    connection.workflowService.queryWorkflow({}),
  );
  assert.equal(received, 2);
});

test('"op show" gets the steps and the status from the worker', async () => {
  const id = await justAborted();
  const [progress, { from }] = await Promise.all([
    queryFinalProgress(client, id),
    explainOperation(client, id),
  ]);
  assert.deepEqual([progress !== undefined, from], [true, 'operation']);
});

test("queries without a deadline, such as an activity's, are answered", async () => {
  const handle = client.workflow.getHandle(await justAborted());
  const codes = await Promise.all([codeOf(handle.query('progress')), codeOf(handle.query('explain'))]);
  assert.deepEqual(codes, [status.OK, status.OK]);
});

test('a query still fails, times out and can be cancelled', async () => {
  await assert.rejects(client.workflow.getHandle('none').query('explain'), { name: 'WorkflowNotFoundError' });
  const handle = await client.workflow.start('ToyZone', { taskQueue: 'without-workers', workflowId: 'idle' });
  const query = (): Promise<status> => codeOf(handle.query('explain'));
  assert.equal(await client.withAbortSignal(AbortSignal.timeout(200), query), status.CANCELLED);
  assert.notEqual(await client.withDeadline(Date.now() + 1_000, query), status.OK);
});
