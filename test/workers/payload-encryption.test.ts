import { parseWorkflowCode } from '@temporalio/worker/internal';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { workflowBundle } from '../../workers/bundle.ts';
import { payloadEncryptionOptions } from '../../workers/payload-encryption.ts';

test('the SDK accepts the bundle of a worker that encrypts payloads', async () => {
  const codec = { encryptWith: 'key', keyIds: ['key'] };
  const { code } = payloadEncryptionOptions(codec, await workflowBundle()).workflowBundle;
  assert.match(parseWorkflowCode(code).code, /^globalThis\.\w+ = true; /m);
});
