import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { S3Client } from '@aws-sdk/client-s3';
import { withReloadedCredentials } from '../../connections/roles.ts';

test('a client uses renewed credentials from the file after a minute', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-credentials-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'credentials');
  Object.assign(process.env, { AWS_SHARED_CREDENTIALS_FILE: file, AWS_EC2_METADATA_DISABLED: 'true' });
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  const { config } = new S3Client(withReloadedCredentials({ region: 'us-east-1', profile: 'ops' }));
  for (const key of ['FIRST', 'SECOND']) {
    writeFileSync(file, `[ops]\naws_access_key_id=${key}\naws_secret_access_key=s\naws_session_token=t\n`);
    assert.equal((await config.credentials()).accessKeyId, key);
    t.mock.timers.tick(61_000);
  }
});
