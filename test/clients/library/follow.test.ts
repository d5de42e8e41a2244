import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Metadata, status } from '@grpc/grpc-js';
import { NamespaceNotFoundError, type Client } from '@temporalio/client';
import { followRun } from '../../../clients/library/follow.ts';

const RUN = {
  workflowId: 'backup-zone03',
  runId: 'run',
  operation: 'backup-zone03.af69db25',
  type: 'EtcdBackupRestore',
  isOpen: true,
};

test('the result is returned if Temporal becomes unavailable right after the operation ended', async () => {
  const unavailable = Object.assign(new Error('no database'), {
    code: status.UNAVAILABLE,
    details: 'no database',
    metadata: new Metadata(),
  });
  const handle = { result: () => Promise.resolve('proven'), describe: () => Promise.reject(unavailable) };
  const client = {
    workflow: { getHandle: () => handle },
    withAbortSignal: (_signal: AbortSignal, call: () => unknown) => call(),
  } as unknown as Client;
  assert.deepEqual(await followRun(client, RUN, { onState: () => undefined }), {
    operation: RUN.workflowId,
    state: 'done',
    result: 'proven',
  });
});

test('an operation is still followed if an overloaded Temporal does not find the namespace', async (t) => {
  const result = t.mock.fn(async () => 'proven');
  result.mock.mockImplementationOnce(() => Promise.reject(new NamespaceNotFoundError('dev')));
  const client = { workflow: { getHandle: () => ({ result }) }, withAbortSignal: (_signal, call) => call() };
  assert.equal((await followRun(client, RUN, {})).result, 'proven');
});
