/** Each text that is sealed for a recipient has a key of its own. With a fixed key, it would still decrypt. */
import assert from 'node:assert/strict';
import { constants, privateDecrypt } from 'node:crypto';
import { test } from 'node:test';
import { encryptWithKmsDataKey } from '../../activities/cloud/store/sealing.ts';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { createSigningRequest, generateKey, publicKeyPemOf } from '../../agents/host/key-pairs.ts';
import { sealHeaders } from '../../connections/proofs.ts';
import { uploadSealed } from '../../planning/secrets/resource-secrets.ts';
import { memoryCloud } from '../releases/memory-cloud.ts';

const key = await generateKey();
const { clients, objects } = memoryCloud();

const SEALERS = {
  "a machine's secrets": () => encryptForMachine(createSigningRequest(key, 'web'), 'web', 'text'),
  "a user's signed request": () => sealHeaders(publicKeyPemOf(key), { authorization: 'text' }),
  'the key of a CA': () => encryptWithKmsDataKey(clients.kms, 'text', 'place', new AbortController().signal),
  'the Secrets of manifests': async () => {
    await uploadSealed(clients, 'bucket', 'sealed', 'text');
    return JSON.parse(objects.get('sealed').text);
  },
};

/** The KMS in memory wraps a data key as itself. */
const keyOf = ({ dataKey, wrappedKey }) =>
  dataKey ??
  privateDecrypt(
    { key, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
    Buffer.from(wrappedKey, 'base64'),
  ).toString('base64');

for (const [what, seal] of Object.entries(SEALERS))
  test(`each encryption of ${what} has a new key and nonce`, async () => {
    const one = await seal();
    const other = await seal();
    assert.notEqual(keyOf(one), keyOf(other));
    assert.notEqual(one.nonce, other.nonce);
  });
