import assert from 'node:assert/strict';
import { test } from 'node:test';
import { uploadBakeRecipe } from '../../planning/images/request-bake.ts';
import { EXIT } from '../../connections/errors.ts';

test('names the endpoint and the context if the zone store is unreachable', async () => {
  const endpoint = 'http://127.0.0.1:1';
  const context = {
    name: 'away',
    temporal: { address: '127.0.0.1:1', namespace: 'default' },
    aws: { region: 'eu-central-1', endpoint, credentials: { accessKeyId: 'a', secretAccessKey: 'b' } },
    store: { bucket: 'zones' },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  const packed = { digest: 'ab'.repeat(32), archivePath: '/dev/null', archiveSha256: '', bytes: 0 };
  const expected = { exitCode: EXIT.usage, message: `Cannot reach "${endpoint}" (context "away")` };
  await assert.rejects(uploadBakeRecipe(context, { packed } as never), expected);
});
