import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import {
  decryptIfEncrypted,
  DecryptionFailed,
  encryptStream,
  NoMatchingKey,
} from '../../connections/backups/age.ts';
import { readSnapshotKeys, snapshotKeyOf } from '../../connections/backups/snapshot-keys.ts';

/** A key made for this test, and a file that age 1.1.1 encrypted with it. */
const IDENTITY = 'AGE-SECRET-KEY-16WQR06WK8YNRGGWUKUU4NURDUD4K7VVR9S90WVWTTFXHPCR98MESHR3HKZ';
const FROM_AGE =
  'YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBNeXMvbUErQ3dHQUQrV0tFeUVET0JWazNZdnlaNHpWOEREN0JsT0ZEK1M4CmFGYU9vaENBSDVMYUUwZlZ1NjFNand1WDhjbW5NMC9XTFMraDZ1S3JYQm8KLS0tIHprb0FDWGJZMmc2WEdNYlFnNnFvcnhOSmRhZHFhOHR2Z3NwV3VtRjAvTkUKDCBkMg69/xJWhjK17DyX30rQMJl3iicigW+J6L4OVQaMFMd7C0sCTYS+';
const [HEADER, CHUNK] = [184, 65_552];

const folder = mkdtempSync(join(tmpdir(), 'zw-keys-'));
after(() => rmSync(folder, { recursive: true }));
function keysIn(text) {
  writeFileSync(join(folder, 'key'), text);
  return readSnapshotKeys(join(folder, 'key'));
}
const key = snapshotKeyOf(randomBytes(32));
const inPieces = (data) =>
  Readable.from(
    Array.from({ length: Math.ceil(data.length / 7_001) }, (_, at) =>
      data.subarray(at * 7_001, (at + 1) * 7_001),
    ),
  );
const encrypt = (data) => buffer(encryptStream(inPieces(data), key));
const decrypt = (data, keys = [key]) => buffer(decryptIfEncrypted(inPieces(data), keys));

test('decrypts what age encrypted, with any key of the file', async () => {
  const keys = await keysIn(`${randomBytes(32).toString('hex')}\r\n\n# the old key\n${IDENTITY}\n`);
  assert.equal(String(await decrypt(Buffer.from(FROM_AGE, 'base64'), keys)), 'a snapshot');
});

test('round-trips sizes around a chunk boundary, and passes plain data through', async () => {
  for (const size of [0, 1, 65_535, 65_536, 65_537, 131_072]) {
    const data = randomBytes(size);
    assert.deepEqual(await decrypt(await encrypt(data)), data);
    assert.deepEqual(await decrypt(data), data);
  }
});

test('detects a wrong key, and changed, reordered, missing or added data', async () => {
  const sealed = await encrypt(randomBytes(200_000));
  await assert.rejects(decrypt(sealed, [snapshotKeyOf(randomBytes(32))]), NoMatchingKey);
  const [second, third] = [HEADER + CHUNK, HEADER + 2 * CHUNK];
  for (const damaged of [
    ...[40, 90, 130, 170, 100_000, sealed.length - 1].map((at) => sealed.with(at, sealed[at] ^ 1)),
    ...[50, 170, HEADER, second, second + 3, -1].map((end) => sealed.subarray(0, end)),
    Buffer.concat(
      [[0, HEADER], [second, third], [HEADER, second], [third]].map((range) => sealed.subarray(...range)),
    ),
    Buffer.concat([sealed, Buffer.alloc(1)]),
  ])
    await assert.rejects(decrypt(damaged), DecryptionFailed);
});

test('refuses a bad key file without quoting it', async () => {
  await assert.rejects(keysIn('# none\n'), /has no key; expected the output of "age-keygen"/);
  await assert.rejects(readSnapshotKeys(join(folder, 'missing')), /key file ".*missing": ENOENT/);
  for (const line of ['a password', IDENTITY.replace('WQR', 'WRQ')])
    await assert.rejects(
      keysIn(line),
      ({ message }) => message.includes('line 1 is not a key') && !message.includes(line),
    );
});
