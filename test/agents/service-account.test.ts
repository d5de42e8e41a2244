/** All directors of a zone sign service account tokens with the same key, which only they can read. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { statSync } from 'node:fs';
import { test } from 'node:test';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { ensureKey, publicKeyPemOf, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { ensureServiceAccountKey } from '../../agents/join/certificates.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { DOMAIN, machineConfig, makeRoot, memoryStore, nodeFacts, SERVICE_CIDR } from './machine-fixture.ts';

const { path, sealedFor, id } = SERVICE_ACCOUNT_KEY;
const { privateKey } = generateKeyPairSync('rsa', {
  modulusLength: 3072,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});

async function director() {
  const machine = makeRoot(machineConfig('director'));
  const facts = {
    ...nodeFacts(),
    domain: DOMAIN,
    role: 'director' as const,
    slot: 0,
    serviceCidr: SERVICE_CIDR,
  };
  const profile = certificateProfiles(facts).find((each) => each.id === sealedFor);
  assert.ok(profile);
  const keyPem = await ensureKey(machine.files, profile.path, 'root');
  return { ...machine, profile, keyPem, csrPem: createSigningRequest(keyPem, profile.id) };
}

const signerResponse = (csrPem: string): string =>
  JSON.stringify({
    certificates: {},
    authorities: Object.fromEntries(AUTHORITY_IDS.map((authority) => [authority, ''])),
    ssh: { certificate: '', people: '' },
    serviceAccountKey: encryptForMachine(csrPem, id, privateKey),
  });

test('two directors get the same key with mode 0600 and publish its public key', async () => {
  for (const machine of [await director(), await director()]) {
    const store = memoryStore();
    const text = signerResponse(machine.csrPem);
    assert.ok(!text.includes('PRIVATE KEY'));
    store.objects.set(store.keys.certificates, text);
    await ensureServiceAccountKey(machine.files, store, machine.profile);
    assert.equal(machine.files.read(`${path}.key`), privateKey);
    assert.equal(machine.files.read(`${path}.pub`), publicKeyPemOf(privateKey));
    assert.equal(statSync(machine.files.at(`${path}.key`)).mode & 0o777, 0o600);
    assert.equal(store.objects.get(store.keys.serviceAccountPublicKey), publicKeyPemOf(privateKey));
    // The next boot keeps the key, regardless of what is in the store.
    store.objects.delete(store.keys.certificates);
    await ensureServiceAccountKey(machine.files, store, machine.profile);
    assert.equal(machine.files.read(`${path}.key`), privateKey);
    machine.remove();
  }
});

test('a key that was sealed for another machine or purpose does not open', async () => {
  const mine = await director();
  const other = await director();
  const sealed = encryptForMachine(mine.csrPem, id, privateKey);
  assert.equal(decryptForMachine(sealed, id, mine.keyPem), privateKey);
  assert.throws(() => decryptForMachine(sealed, id, other.keyPem), /Cannot decrypt "service-account"/);
  assert.throws(() => decryptForMachine(sealed, 'another', mine.keyPem), /Cannot decrypt "another"/);
  const store = memoryStore();
  store.objects.set(store.keys.certificates, signerResponse(other.csrPem));
  await assert.rejects(
    ensureServiceAccountKey(mine.files, store, mine.profile),
    /it was not sealed for this machine/,
  );
  for (const machine of [mine, other]) machine.remove();
});

test('the only director generates the key if the zone’s CA store has none', async () => {
  const machine = await director();
  const store = memoryStore();
  await ensureServiceAccountKey(machine.files, store, machine.profile);
  const generated = machine.files.read(`${path}.key`) ?? '';
  assert.equal(store.objects.get(store.keys.serviceAccountPublicKey), publicKeyPemOf(generated));
  machine.remove();
});
