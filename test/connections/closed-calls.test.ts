import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import { connectTemporal } from '../../connections/temporal.ts';
import { skippingServer } from '../workflows/toy-runtime.ts';
import { deadlineMs } from '../waiting.ts';

/** Defines methods of Temporal's gRPC service with raw, unparsed messages. */
const service = (...names: readonly string[]) =>
  Object.fromEntries(
    names.map((name) => [
      name,
      {
        path: `/temporal.api.workflowservice.v1.WorkflowService/${name}`,
        requestStream: false,
        responseStream: false,
        requestSerialize: identity,
        requestDeserialize: identity,
        responseSerialize: identity,
        responseDeserialize: identity,
      },
    ]),
  );
const identity = (message: Buffer): Buffer => message;

test(
  'closing a connection cancels a call that is waiting to be retried',
  { timeout: deadlineMs(10) },
  async (t) => {
    const server = new Server();
    t.after(() => server.forceShutdown());
    const refused = Promise.withResolvers<void>();
    server.addService(service('GetSystemInfo', 'DescribeNamespace'), {
      GetSystemInfo: (_call: unknown, answer: (error: null, value: Buffer) => void) =>
        answer(null, Buffer.alloc(0)),
      DescribeNamespace: (_call: unknown, answer: (error: object) => void) => {
        answer({ code: status.UNAVAILABLE, details: 'busy' });
        refused.resolve();
      },
    });
    const address = await new Promise<string>((resolve, reject) =>
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
        error === null ? resolve(`127.0.0.1:${port}`) : reject(error),
      ),
    );
    const client = await connectTemporal({ name: 'test', temporal: { address, namespace: 'none' } } as never);
    const call = client.workflowService.describeNamespace({ namespace: 'none' });
    const ended = assert.rejects(call, { code: status.CANCELLED });
    await refused.promise;
    // The error arrives in the next event loop iteration, and the retry is due 170 ms later.
    await pause(50);
    await client.connection.close();
    await ended;
  },
);

test(
  'teardown completes even if time skipping is locked in the test server',
  { timeout: deadlineMs(60) },
  async () => {
    const env = await skippingServer();
    // Leftover tasks have the same effect: the server skips time only when no lock is held.
    const { testService } = env.connection;
    for (let holders = 0; holders < 2; holders++) await testService?.lockTimeSkipping({});
    const passing = assert.rejects(env.sleep('30 days'), { code: status.CANCELLED });
    await pause(500);
    await env.teardown();
    await passing;
  },
);
