import assert from 'node:assert/strict';
import { randomBytes, hash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { execFileSync } from 'node:child_process';
import { inflateSync } from 'node:zlib';
import * as vectors from 'cctv-age';
import {
  decryptIfEncrypted,
  DecryptionFailed,
  encryptStream,
  NoMatchingKey,
} from '../../connections/backups/age.ts';
import { readSnapshotKeys, snapshotKeyOf } from '../../connections/backups/snapshot-keys.ts';
import { obtainToolByName } from '../../toolchain/index.ts';

/** A key made for this test, and a file that age 1.1.1 encrypted with it. */
const IDENTITY = 'AGE-SECRET-KEY-16WQR06WK8YNRGGWUKUU4NURDUD4K7VVR9S90WVWTTFXHPCR98MESHR3HKZ';
const FROM_AGE =
  'YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBNeXMvbUErQ3dHQUQrV0tFeUVET0JWazNZdnlaNHpWOEREN0JsT0ZEK1M4CmFGYU9vaENBSDVMYUUwZlZ1NjFNand1WDhjbW5NMC9XTFMraDZ1S3JYQm8KLS0tIHprb0FDWGJZMmc2WEdNYlFnNnFvcnhOSmRhZHFhOHR2Z3NwV3VtRjAvTkUKDCBkMg69/xJWhjK17DyX30rQMJl3iicigW+J6L4OVQaMFMd7C0sCTYS+';
const HEADER = 184;
const CHUNK = 65_552;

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

test('age decrypts what zonewright encrypts, and the reverse, at every size around a chunk boundary', async () => {
  const program = await obtainToolByName('age');
  const keys = await keysIn(IDENTITY);
  const age = (mode, input) =>
    execFileSync(program, [mode, '--identity', join(folder, 'key')], { input, maxBuffer: Infinity });
  // The last size has over 256 chunks, so their counter needs a second byte.
  for (const size of [0, 1, 65_535, 65_536, 65_537, 131_072, 200_000, 257 * 65_536 + 1]) {
    const data = randomBytes(size);
    const ours = await buffer(encryptStream(inPieces(data), keys[0]));
    assert.ok(data.equals(age('--decrypt', ours)), `age decrypts ${size} bytes`);
    assert.ok(data.equals(await decrypt(age('--encrypt', data), keys)), `age encrypts ${size} bytes`);
  }
});

test('each encryption has a new ephemeral key, file key and salt', async () => {
  const one = await encrypt(Buffer.alloc(32));
  const other = await encrypt(Buffer.alloc(32));
  const share = (sealed) => Buffer.from(/X25519 (\S+)/.exec(sealed.toString('latin1'))[1], 'base64');
  assert.notDeepEqual(share(one), share(other));
  assert.notDeepEqual(one.subarray(HEADER - 16, HEADER), other.subarray(HEADER - 16, HEADER));
  // With the same file key, the header of one would open the salt and payload of the other.
  await assert.rejects(
    decrypt(Buffer.concat([one.subarray(0, HEADER - 16), other.subarray(HEADER - 16)])),
    DecryptionFailed,
  );
});

test("agrees with the C2SP project's test vectors for X25519 keys", async () => {
  const expected = {};
  const actual = {};
  for (const [name, bytes] of Object.entries(vectors)) {
    const vector = Buffer.from(bytes);
    const end = vector.indexOf('\n\n');
    const field = (label) => new RegExp(`^${label}: (.*)`, 'm').exec(vector.toString('utf8', 0, end))?.[1];
    const file = field('compressed') ? inflateSync(vector.subarray(end + 2)) : vector.subarray(end + 2);
    // An empty file counts as unencrypted.
    if (field('armored') || !field('identity')?.startsWith('AGE-SECRET-KEY-1') || file.length === 0) continue;
    expected[name] = field('expect') === 'success' ? field('payload') : 'refused';
    actual[name] = await decrypt(file, await keysIn(field('identity'))).then(
      (plain) => hash('sha256', plain),
      (error) => (error instanceof DecryptionFailed ? 'refused' : error),
    );
  }
  assert.ok(Object.keys(expected).length >= 60);
  assert.deepEqual(actual, expected);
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
  const second = HEADER + CHUNK;
  const third = HEADER + 2 * CHUNK;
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
