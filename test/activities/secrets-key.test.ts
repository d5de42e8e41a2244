/** How directors get the key that encrypts Secrets, and when they may write with it. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { after, before, test } from 'node:test';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject, readObject } from '../../activities/cloud/store/objects.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import { machineStoreKeys } from '../../activities/pki/machine-document.ts';
import { deriveSecretboxKey } from '../../activities/pki/secrets-encryption.ts';
import { encryptionMutations } from '../../activities/zone/encryption-mutations.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { encryptedForMachineSchema } from '../../domain/machine-config.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { directorEncryptionKeys, SECRETS_ENCRYPTION_KEY } from '../../domain/pki/secrets-encryption.ts';
import { manifestKey, withManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { profileIds } from '../agents/machine-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { createRecordedMachines } from './known-machine.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner } from './run-handler.ts';

type Director = Awaited<ReturnType<typeof createRecordedMachines>>[number];

const { signal } = new AbortController();
const zone = 'zone08';
const prefix = `zones/${zone}/pki`;
let cloud: Cloud;
let bucket: string;
before(async () => {
  cloud = await startCloud();
  bucket = await cloud.bucket('zone-store');
});
after(() => cloud.stop());

const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;
const put = (key: string, text: string) =>
  putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal });
const objectsOf = ({ plan }: Director) => directorEncryptionKeys(machineStoreKeys(plan));
const certificates = () =>
  handlerRunner(
    'machine-certificates',
    machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs }),
  );
const switchWrites = () =>
  inActivity(() => encryptionMutations(cloud.clients)['secrets.switch']({ bucket, zone }));

/** Records and signs a director as a join does, and returns what the director can decrypt. */
async function sign(director: Director, hasSetting: boolean): Promise<unknown> {
  const { owner } = director;
  const plan = { ...director.plan, ...(hasSetting && { encryptSecrets: true as const }) };
  const { manifest } = await readManifestOrThrow(
    cloud.clients.s3,
    { bucket, key: manifestKey(zone) },
    signal,
  );
  const entry = { step: owner.step, kind: 'machine-certificates', owner, plan } as const;
  await put(manifestKey(zone), JSON.stringify(withManifestEntry(manifest, entry, manifest.updatedAt)));
  const pair = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const keyPem = String(pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  for (const id of profileIds('director'))
    await put(machineStoreKeys(plan).request(id), createSigningRequest(keyPem, id));
  await certificates().create({ owner, plan });
  const text = await read(objectsOf(director).sealed);
  if (text === undefined) return undefined;
  const sealed = encryptedForMachineSchema.parse(JSON.parse(text));
  return JSON.parse(decryptForMachine(sealed, SECRETS_ENCRYPTION_KEY.id, keyPem));
}

test('no director writes encrypted Secrets while another one lacks the key', async () => {
  const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
  for (const profile of [...AUTHORITY_IDS, SERVICE_ACCOUNT_KEY.id, SECRETS_ENCRYPTION_KEY.id])
    await authorities.create({
      owner: uniqueOwner(`pki/${profile}`),
      plan: { bucket, prefix, profile, zone },
    });
  const stored = await loadCaKeyPair(
    cloud.clients,
    { bucket, prefix, profile: SECRETS_ENCRYPTION_KEY.id },
    signal,
  );
  const keys = [deriveSecretboxKey(stored.keyPem)];
  const [first, second] = await createRecordedMachines(cloud, bucket, 8, 'director', 2);
  assert.ok(first && second);

  assert.equal(await sign(second, false), undefined);
  assert.deepEqual(await sign(first, true), { keys, write: 'plain' });
  await assert.rejects(switchWrites(), { type: 'Conflict', message: /director-1 could not read them/ });
  assert.equal(await read(objectsOf(first).writeEncrypted), undefined);

  await certificates().delete(second);
  assert.deepEqual(await sign(second, true), { keys, write: 'encrypted' });
  assert.deepEqual(await switchWrites(), [
    { machine: 'director-0', address: first.plan.facts.privateIp },
    { machine: 'director-1', address: second.plan.facts.privateIp },
  ]);
  assert.notEqual(await read(objectsOf(first).writeEncrypted), undefined);

  await certificates().delete(first);
  for (const key of Object.values(objectsOf(first))) assert.equal(await read(key), undefined);
});
