import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { AlreadyExistsException, KMSServiceException, NotFoundException } from '@aws-sdk/client-kms';
import { sealCreatingFirstKey } from '../../activities/cloud/store/sealing.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { memoryCloud } from '../releases/memory-cloud.ts';

test('a worker that loses the race for the KMS alias, and may not delete its own key, names that key', async () => {
  const details = { message: '', $metadata: { httpStatusCode: 400 } };
  const refusals = {
    CreateAliasCommand: new AlreadyExistsException(details),
    ScheduleKeyDeletionCommand: new KMSServiceException({
      ...details,
      name: 'AccessDeniedException',
      $fault: 'client',
    }),
  };
  const send = async ({ constructor: { name } }) =>
    refusals[name] ? Promise.reject(refusals[name]) : { KeyMetadata: { KeyId: 'key-2' } };
  const seal = test.mock.fn(async () => 'sealed');
  const missing = new ZonewrightError('CloudRefused', 'no key', { cause: new NotFoundException(details) });
  seal.mock.mockImplementationOnce(() => Promise.reject(missing));
  const warned = once(process, 'warning');
  const clients = { s3: memoryCloud().clients.s3, kms: { send } };
  assert.equal(await sealCreatingFirstKey(clients, 'store', seal, new AbortController().signal), 'sealed');
  assert.match((await warned)[0].message, /aws kms schedule-key-deletion --key-id key-2/);
});
