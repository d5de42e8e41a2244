/**
 * Follows a backup's encryption key from the zone store, through the recovery set and the pki worker, to an API server
 * on the restored snapshot. etcd and the API servers are real, and the workers have their real IAM policies.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateKeyCommand, DecryptCommand, EncryptCommand } from '@aws-sdk/client-kms';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { Agent, fetch } from 'undici';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import {
  apiServerConnectionPool,
  connectKubernetes,
  sendApiServerGetRequest,
  type KubernetesAccess,
} from '../../activities/cloud/kubernetes/client.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import {
  deletePrefixes,
  listObjectVersions,
  putObject,
  readObject,
} from '../../activities/cloud/store/objects.ts';
import { readRecoverySet } from '../../activities/cloud/store/recovery-sets.ts';
import { decryptWithKmsDataKey, encryptWithKmsDataKey } from '../../activities/cloud/store/sealing.ts';
import { withBackupApiServer } from '../../activities/etcd/backup-api-server.ts';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { recoverySetMutations } from '../../activities/etcd/recovery-set-mutations.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { backupKeyMutations } from '../../activities/pki/backup-key-mutations.ts';
import { deriveSecretboxKey, encryptionConfigurationFor } from '../../activities/pki/secrets-encryption.ts';
import type { BackupAccess } from '../../activities/zone-access.ts';
import { createSigningRequest, generateKey } from '../../agents/host/key-pairs.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import {
  backupFolder,
  CANARY_SECRET,
  type ProofRecord,
  type SnapshotRecord,
} from '../../domain/etcd/backup.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';
import { failedChecksText } from '../../domain/etcd/proof.ts';
import { rewrapRecoverySet } from '../../connections/backups/rewrap.ts';
import {
  findRecoveryDocument,
  manifestOfRecoverySet,
  recoverySetKey,
  servicesOfRecoverySet,
  type RecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { secretKey, storedSecretSchema } from '../../domain/services/state/secret-versions.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { backupKeyReader, deliveryReader } from '../../workers/backup-keys.ts';
import { activeZone, zoneFacts } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startApiServer, type TestApiServer } from './api-server-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { startEtcd, type TestEtcd } from './etcd-fixture.ts';
import { recordServices } from './known-machine.ts';
import { handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';
import { application, read as readManifests } from '../services/manifest-fixtures.ts';
import { bundleMutations } from '../../activities/pki/bundle-mutations.ts';
import { uploadSealed } from '../../planning/secrets/resource-secrets.ts';
import { bundleKey, bundlesDeliveryId } from '../../domain/services/spec/deployment.ts';
import { deliveryName } from '../../domain/applications/release.ts';
import { sharedDocuments } from '../../domain/backups/import-documents.ts';
import { useStore } from './snapshot-fixture.ts';
import { createTestUser, zonewright } from '../clients/cli/cli.ts';

const bucket = 'recovery-sets';
const zone = 'zone03';
const { signal } = new AbortController();
const PASSWORD = 'correct-horse-battery';
const DIGEST = 'ab'.repeat(32);
const KEY = `zones/${zone}/pki/secrets-encryption/key.sealed`;
const CLIENT = `secrets/clients/${zone}/web/0123456789ab.json`;
const RESOURCE_SECRETS = `secrets/resources/${zone}/objects.sealed`;

let cloud: Cloud;
let etcd: TestEtcd;
let live: TestApiServer;
let aws: WorkerAwsClients;
let pki: WorkerAwsClients;
let borders: BackupAccess[];
const deliveries = [];
let keyPem: string;
let good: SnapshotRecord;

/** Stands in for the zone's webhooks and aggregated API, and counts the connections to it. */
let calls = 0;
const extension = createServer((socket) => {
  calls += 1;
  socket.destroy();
});

const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;
const put = async (key: string, text: string) =>
  void (await putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal }));
const border = (): BackupAccess => borders[0] ?? assert.fail();
const inputOf = (backup: string) => ({ bucket, zone, backup, folder: backupFolder(zone, backup) });
const setOf = async (backup: string): Promise<RecoverySet> =>
  (await readRecoverySet(cloud.clients.s3, inputOf(backup), signal)) ?? assert.fail('no recovery set');
const collect = (backup: string) =>
  inActivity(() => recoverySetMutations(aws)['backup.collect'](inputOf(backup)));
const deliver = (backup: string) =>
  inActivity(() => backupKeyMutations(pki, { bucket })['backup.deliverKey'](inputOf(backup)));
const settle = (record: SnapshotRecord) =>
  inActivity(() => retentionMutations(aws)['backup.settle']({ ...inputOf(record.backup), record }));
const snapshot = (backup: string, access = border()) =>
  inActivity(() => backupMutations(etcd.access, access, live.access)['etcd.snapshot'](inputOf(backup)));

async function takeBackup(backup: string): Promise<SnapshotRecord> {
  const record = await snapshot(backup);
  await collect(backup);
  await settle(record);
  return record;
}

/** Proves a backup as the workflow does. */
async function prove(backup: string, access = border()): Promise<ProofRecord> {
  const settings = await deliver(backup);
  const input = {
    ...inputOf(backup),
    operation: 'prove',
    ...(settings.serviceCidr && { apiServer: settings }),
  };
  return inActivity(() => backupMutations(etcd.access, access)['etcd.prove'](input));
}

const secretCheck = ({ checks }: ProofRecord) => checks.find(({ check }) => check === 'Secret');

async function createKey(owner: string, profile: string): Promise<ManifestEntry> {
  const plan = { bucket, prefix: `zones/${owner}/pki`, zone: `${owner}.example.com`, profile };
  const input = { owner: uniqueOwner(`pki/${profile}`), plan };
  const ref = await handlerRunner('authority', authorityHandler(cloud.clients, { bucket })).create(input);
  return { step: `pki/${profile}`, kind: 'authority', ...input, ref };
}

async function createBorder(instanceId: string) {
  const keys = zoneStoreKeysOfMachine(`AROA1:${instanceId}`);
  const key = await generateKey();
  const keyFile = join(etcd.folder, `${instanceId}.key`);
  writeFileSync(keyFile, key);
  await put(keys.request('operator'), createSigningRequest(key, 'operator'));
  const plan = {
    bucket,
    authorities: `zones/${zone}/pki`,
    roleId: 'AROA1',
    instanceId,
    role: 'border',
    facts: {},
  };
  const step = `machines/${instanceId}/certificates`;
  const ref = { id: keys.certificates };
  const entry: ManifestEntry = { step, kind: 'machine-certificates', owner: uniqueOwner(step), plan, ref };
  deliveries.push(deliveryReader(async () => ({ keys, get: read }), keyFile));
  return { entry, readKey: backupKeyReader(async () => ({ keys, get: read }), keyFile) };
}

async function storeServicesAndSecrets(): Promise<void> {
  const secrets = [{ name: 'token', version: 'a1b2c3d4e5f6' }];
  await recordServices(cloud, bucket, zone, { web: 'i-9' }, { secrets }, {});
  await put(`zones/${zone}/revisions/web.json`, '{"format":1,"zoneCreatedAt":"","revisions":[]}');
  await put(`resources/${DIGEST}.json`, '{"objects":[{"big":12345678901234567890}]}');
  for (const key of [CLIENT, RESOURCE_SECRETS, 'secrets/clients/zone04/web/0123456789ab.json'])
    await put(
      key,
      JSON.stringify(await encryptWithKmsDataKey(pki.kms, PASSWORD, `${bucket}/${key}`, signal)),
    );
  for (const name of ['token', 'unused']) {
    const sealed = await kmsEncrypt(
      SECRETS_KMS_KEY_ALIAS,
      Buffer.from(PASSWORD),
      `${bucket}/${secretKey(name)}`,
    );
    const value = { version: 'a1b2c3d4e5f6', setAt: new Date().toISOString(), setBy: 'alice', sealed };
    await put(secretKey(name), JSON.stringify({ format: 1, values: [value] }));
  }
}

async function kmsEncrypt(KeyId: string, Plaintext: Uint8Array | undefined, place: string): Promise<string> {
  const command = new EncryptCommand({ KeyId, Plaintext, EncryptionContext: { place } });
  return Buffer.from((await cloud.clients.kms.send(command)).CiphertextBlob ?? []).toString('base64');
}

const kmsDecrypt = (ciphertext: string, place: string) =>
  cloud.clients.kms.send(
    new DecryptCommand({ CiphertextBlob: Buffer.from(ciphertext, 'base64'), EncryptionContext: { place } }),
  );

async function post(api: KubernetesAccess, path: string, object: object): Promise<void> {
  const response = await fetch(new URL(path, api.server), {
    method: 'POST',
    body: JSON.stringify(object),
    headers: { 'content-type': 'application/json' },
    dispatcher: apiServerConnectionPool(api),
  });
  assert.equal(response.status, 201, await response.text());
}

/** Adds an admission webhook, a conversion webhook and an aggregated API, which all point at `extension`. */
async function addExtensions(api: KubernetesAccess): Promise<void> {
  const { port } = extension.address() as AddressInfo;
  const clientConfig = { url: `https://127.0.0.1:${port}/` };
  const schema = { openAPIV3Schema: { type: 'object' } };
  await post(api, '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'carts.shop.test' },
    spec: {
      group: 'shop.test',
      scope: 'Cluster',
      names: { plural: 'carts', kind: 'Cart' },
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
      conversion: { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } },
    },
  });
  while ((await sendApiServerGetRequest(api, '/apis/shop.test/v1/carts', signal)).status !== 200)
    await sleep(100);
  await post(api, '/apis/shop.test/v1/carts', {
    apiVersion: 'shop.test/v1',
    kind: 'Cart',
    metadata: { name: 'mine' },
  });
  await post(api, '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: 'policy' },
    webhooks: [
      {
        name: 'policy.shop.test',
        clientConfig,
        rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*'] }],
        failurePolicy: 'Ignore',
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  });
  await post(api, '/api/v1/namespaces/default/services', {
    metadata: { name: 'metrics' },
    spec: { type: 'ExternalName', externalName: 'localhost' },
  });
  await post(api, '/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: 'v1.metrics.test' },
    spec: {
      group: 'metrics.test',
      version: 'v1',
      groupPriorityMinimum: 100,
      versionPriority: 100,
      insecureSkipTLSVerify: true,
      service: { namespace: 'default', name: 'metrics', port },
    },
  });
}

before(async () => {
  [cloud, etcd] = await Promise.all([
    startCloud(),
    startEtcd(),
    once(extension.listen(0, '127.0.0.1'), 'listening'),
  ]);
  await cloud.bucket(bucket);
  const place = { region: REGION, accountId: ACCOUNT, bucket };
  const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  await createIamRolesForTemporalWorkers(own, place);
  const context = { aws: { ...own, roles: workerRoleArns(place) } };
  aws = createAwsClients({ ...awsConnectionOf(context, 'aws'), requestTimeoutMs: 60_000 });
  pki = createAwsClients({ ...awsConnectionOf(context, 'pki'), requestTimeoutMs: 60_000 });

  const keys = await Promise.all(['etcd', 'secrets-encryption'].map((profile) => createKey(zone, profile)));
  const machines = await Promise.all(['i-1', 'i-2'].map(createBorder));
  const resources = [{ name: 'db', digest: DIGEST, kinds: { Secret: 1 } }];
  const made = [...keys, ...machines.map(({ entry }) => entry)];
  await put(
    manifestKey(zone),
    JSON.stringify({ ...activeZone(), facts: { ...zoneFacts(), resources }, made }),
  );
  await storeServicesAndSecrets();

  const location = { bucket, prefix: `zones/${zone}/pki`, profile: 'secrets-encryption' };
  ({ keyPem } = await loadCaKeyPair(pki, location, signal));
  live = await startApiServer(etcd, encryptionConfigurationFor(keyPem));
  borders = machines.map(({ readKey }) => ({
    s3: cloud.clients.s3,
    scratch: etcd.scratch,
    apiServer: { path: live.path, readKey },
  }));
  await post(live.access, '/api/v1/namespaces/default/secrets', {
    metadata: { name: 'db' },
    stringData: { PASSWORD },
  });
  await addExtensions(live.access);
  good = await takeBackup('good');
});

after(async () => {
  await live?.stop();
  extension.close();
  for (const client of [...Object.values(aws ?? {}), ...Object.values(pki ?? {})]) client.destroy();
  await Promise.all([cloud?.stop(), etcd?.stop()]);
});

suite('the recovery set', () => {
  test('lets etcd open read Secrets without an encryption configuration', async (t) => {
    const { env } = createTestUser(t);
    useStore(env, cloud.aws, bucket);
    const { code, stdout, stderr } = await zonewright(
      ['etcd', 'open', 'good', '--zone', zone, '--export', 'default'],
      { env },
    );
    assert.equal(code, 0, stderr);
    assert.ok(stdout.includes(btoa(PASSWORD)));
  });

  test("holds the zone's documents and the secrets in use, and nothing of other zones", async () => {
    const set = await setOf('good');
    assert.deepEqual(
      set.documents.map(({ key, sealed }) => [key, sealed?.place]),
      [
        [`resources/${DIGEST}.json`, undefined],
        [CLIENT, `${bucket}/${CLIENT}`],
        [RESOURCE_SECRETS, `${bucket}/${RESOURCE_SECRETS}`],
        ['secrets/token.json', `${bucket}/secrets/token.json`],
        ['zones/zone03/manifest.json', undefined],
        ['zones/zone03/pki/etcd/certificate.pem', undefined],
        ['zones/zone03/pki/etcd/key.sealed', `${bucket}/zones/zone03/pki/etcd/key.sealed`],
        ['zones/zone03/pki/secrets-encryption/certificate.pem', undefined],
        [KEY, `${bucket}/${KEY}`],
        ['zones/zone03/revisions/web.json', undefined],
        ['zones/zone03/services.json', undefined],
      ],
    );
    for (const { key, text } of set.documents.filter((one) => one.key !== manifestKey(zone)))
      assert.equal(text, await read(key), key);
    const { manifest } = await readManifestOrThrow(aws.s3, { bucket, key: manifestKey(zone) }, signal);
    assert.deepEqual(manifestOfRecoverySet(set), manifest);
    assert.deepEqual(Object.keys(servicesOfRecoverySet(set).services), ['web']);
    assert.deepEqual([set.kubernetesVersion, set.missing], [manifest.spec.kubernetes.version, []]);
  });

  test('is written once, and no key or Secret is readable in the backup or on its way to a border', async () => {
    await collect('good');
    assert.deepEqual(await deliver('good'), await deliver('good'));
    const backup = await listObjectVersions(aws.s3, bucket, inputOf('good').folder, signal);
    const delivered = await listObjectVersions(aws.s3, bucket, 'machines/AROA1:i-1/secrets/', signal);
    assert.deepEqual([backup.length, delivered.length], [3, 1]);
    const forms = [PASSWORD, btoa(PASSWORD), 'PRIVATE KEY', deriveSecretboxKey(keyPem).secret];
    for (const { key: Key } of [...backup, ...delivered]) {
      const { Body } = await aws.s3.send(new GetObjectCommand({ Bucket: bucket, Key }));
      const text = (await Body?.transformToString('latin1')) ?? '';
      for (const form of forms) assert.ok(!text.includes(form), `${Key} has ${form}`);
    }
  });

  test('can be re-wrapped under another KMS key without opening the documents', async () => {
    const { KeyMetadata: { Arn = '' } = {} } = await cloud.clients.kms.send(new CreateKeyCommand({}));
    const set = await rewrapRecoverySet(await setOf('good'), async (ciphertext, place) =>
      kmsEncrypt(Arn, (await kmsDecrypt(ciphertext, place)).Plaintext, place),
    );
    const open = async (ciphertext: string, key: string) => {
      const { KeyId, Plaintext = [] } = await kmsDecrypt(ciphertext, `${bucket}/${key}`);
      assert.equal(KeyId, Arn, key);
      return Buffer.from(Plaintext).toString();
    };
    const documentOf = (key: string) => JSON.parse(findRecoveryDocument(set, key)?.text ?? '');
    const [token] = storedSecretSchema.parse(documentOf(secretKey('token'))).values;
    assert.equal(await open(token?.sealed ?? '', secretKey('token')), PASSWORD);
    const sealedTexts = [
      [KEY, documentOf(KEY).key, keyPem],
      [CLIENT, documentOf(CLIENT), PASSWORD],
      [RESOURCE_SECRETS, documentOf(RESOURCE_SECRETS), PASSWORD],
    ];
    for (const [key, sealed, text] of sealedTexts) {
      await open(sealed.dataKey, key);
      assert.equal(await decryptWithKmsDataKey(cloud.clients.kms, sealed, `${bucket}/${key}`, signal), text);
    }
  });

  test('names missing and unreadable documents, and a missing key stops the delivery', async () => {
    const key = (await read(KEY)) ?? '';
    const token = (await read(secretKey('token'))) ?? '';
    await deletePrefixes(cloud.clients.s3, bucket, [KEY], signal);
    await put(secretKey('token'), '{"format":2}');
    try {
      assert.deepEqual(await collect('incomplete'), { missing: [secretKey('token'), KEY] });
      assert.match((await setOf('incomplete')).missing[0]?.because ?? '', /upgrade zonewright/);
      await assert.rejects(deliver('incomplete'), /key\.sealed" in the recovery set .*not in the zone store/);
      // The key of an earlier backup comes from its own set.
      assert.ok((await deliver('good')).keyId);
    } finally {
      await Promise.all([put(KEY, key), put(secretKey('token'), token)]);
    }
  });

  test("delivers no key from another zone's backups folder", async () => {
    const input = { zone: 'zone04', folder: inputOf('good').folder };
    await assert.rejects(
      inActivity(() => backupKeyMutations(pki, { bucket })['backup.deliverKey'](input)),
      /expected a folder in "zones\/zone04\/backups\/"/,
    );
  });

  test('says so if the sealed key is damaged', async () => {
    const set = await setOf('good');
    const { certificate, key } = JSON.parse((await read(KEY)) ?? '');
    const text = JSON.stringify({ certificate, key: { ...key, authTag: btoa('0123456789abcdef') } });
    const documents = set.documents.map((one) => (one.key === KEY ? { ...one, text } : one));
    await put(recoverySetKey(inputOf('flipped').folder), JSON.stringify({ ...set, documents }));
    await assert.rejects(deliver('flipped'), { nonRetryable: true, message: /key\.sealed.*damaged/ });
  });
});

suite('the proof', () => {
  test("reads the canary with the set's key on any border, and leaves nothing behind", async () => {
    const proof = await prove('good', borders[1]);
    assert.deepEqual(
      proof.checks.map(({ check, outcome }) => [check.split(' ')[0], outcome]),
      ['size', 'SHA-256', 'revision', 'nonce', 'keys', 'HashKV', 'Secret'].map((check) => [check, 'same']),
    );
    assert.match(secretCheck(proof)?.text ?? '', /decrypted with the recovery set's key/);
    assert.deepEqual([proof.verdict, proof.secretNotRead], ['proven', undefined]);
    assert.deepEqual(readdirSync(etcd.scratch.folder), []);
  });

  test("fails if the set has another zone's key", async () => {
    await settle(await snapshot('wrong-key'));
    await createKey('zone04', 'secrets-encryption');
    const key = KEY.replace(zone, 'zone04');
    const foreign = {
      key,
      text: (await read(key)) ?? '',
      sealed: { place: `${bucket}/${key}`, kmsCiphertexts: [] },
    };
    const set = await setOf('good');
    const documents = set.documents.map((one) => (one.key === KEY ? foreign : one));
    await put(recoverySetKey(inputOf('wrong-key').folder), JSON.stringify({ ...set, documents }));
    const { verdict, checks } = await prove('wrong-key');
    assert.equal(verdict, 'not proven');
    assert.match(failedChecksText(checks), /^Secret: the recovery set has no key that decrypts it/);
  });

  test('fails if the canary is not in the snapshot', async () => {
    await connectKubernetes(live.access, signal).core.deleteNamespacedSecret(CANARY_SECRET);
    const record = await snapshot('no-canary', { s3: aws.s3, scratch: etcd.scratch });
    await collect('no-canary');
    await settle({ ...record, canary: good.canary });
    const { verdict, checks } = await prove('no-canary');
    assert.equal(verdict, 'not proven');
    assert.match(
      failedChecksText(checks),
      /^Secret: "kube-system\/zonewright-backup-canary" is not in the snapshot$/,
    );
  });

  test('of a backup from an earlier release makes the etcd checks only', async () => {
    await settle(await snapshot('old', { s3: aws.s3, scratch: etcd.scratch }));
    const proof = await prove('old');
    assert.deepEqual(
      [proof.verdict, secretCheck(proof), proof.secretNotRead],
      ['proven', undefined, undefined],
    );
    const backups = await readBackups(s3BackupStore(aws.s3, bucket, signal), zone, Date.now());
    const hasSet = (name: string) => backups.find(({ backup }) => backup === name)?.hasRecoverySet;
    assert.deepEqual([hasSet('old'), hasSet('good')], [false, true]);
  });

  test('does not blame the backup if the API server cannot start, or this border lacks the key', async () => {
    const { readKey } = border().apiServer ?? assert.fail();
    await assert.rejects(prove('good', { ...border(), apiServer: { path: '/bin/false', readKey } }), {
      message: /Cannot start an API server on the backup/,
    });
    const apiServer = { path: live.path, readKey: async () => undefined };
    await assert.rejects(prove('good', { ...border(), apiServer }), { type: 'NotYet' });
  });

  test('finds that the disk is too small before it downloads anything', async () => {
    // The object does not exist, so a download would give the verdict "not proven".
    await settle({ ...good, backup: 'huge', key: `${inputOf('huge').folder}1/snapshot.db`, bytes: 2 ** 50 });
    await assert.rejects(prove('huge'), /bytes of disk space are needed/);
  });
});

suite('a zone in trouble', () => {
  let alarmed: SnapshotRecord;

  test('is backed up while etcd has an alarm', async () => {
    const memberID = good.source.memberId;
    await etcd.client.maintenance.alarm({ action: 'Activate', alarm: 'Nospace', memberID });
    alarmed = await takeBackup('alarm');
    await etcd.client.maintenance.alarm({ action: 'Deactivate', alarm: 'Nospace', memberID });
    const { verdict, secretNotRead = '' } = await prove('alarm');
    assert.equal(verdict, 'partly proven');
    assert.match(secretNotRead, /did not accept the canary Secret: status 500: .*space exceeded/);
  });

  test('gets a proven backup while its API server is down', async () => {
    await live.stop();
    await takeBackup('api-down');
    const { verdict, secretNotRead = '' } = await prove('api-down');
    assert.equal(verdict, 'proven');
    assert.match(secretNotRead, /did not accept the canary Secret: .*ECONNREFUSED/);
  });

  test('has its objects served from that backup, only to the caller, without calls to its extensions', async () => {
    assert.ok(calls > 0, "the zone's own API server calls the extensions");
    calls = 0;
    const backup = { bucket, snapshot: alarmed, settings: await deliver('alarm') };
    const serve = async (api: KubernetesAccess): Promise<void> => {
      const { core } = connectKubernetes(api, signal);
      const { data } = await core.readNamespacedSecret({ namespace: 'default', name: 'db' });
      assert.deepEqual(data, { PASSWORD: btoa(PASSWORD) });
      const get = (path: string, access = api) => sendApiServerGetRequest(access, path, signal);
      assert.match((await get('/apis/shop.test/v1/carts')).body, /"name":"mine"/);
      assert.match((await get('/apis/shop.test/v2/carts')).body, /conversion webhook.*no-egress\.sock/);
      assert.equal((await get('/apis/metrics.test/v1')).status, 503);
      const { certFile, keyFile } = live.access;
      assert.equal((await get('/api/v1/secrets', { ...api, certFile, keyFile })).status, 401);
      const anonymous = new Agent({ connect: { ca: readFileSync(api.caFile) } });
      assert.equal((await fetch(`${api.server}/version`, { dispatcher: anonymous })).status, 401);
      await anonymous.destroy();
    };
    await inActivity(() => withBackupApiServer(border(), backup, signal, serve));
    assert.equal(calls, 0);
    assert.deepEqual(readdirSync(etcd.scratch.folder), []);
  });

  test('has no objects served from a snapshot with another checksum', async () => {
    const backup = { bucket, snapshot: { ...good, sha256: DIGEST }, settings: {} };
    await assert.rejects(
      inActivity(() => withBackupApiServer(border(), backup, signal, () => assert.fail())),
      /Cannot read the backup .*its SHA-256 is/,
    );
  });
});

test('the manifests of a service reach a border sealed, and a backup holds them', async () => {
  const texts = new Map();
  const {
    web: { from },
  } = await readManifests(application('web', { password: PASSWORD }), { texts });
  const send = () =>
    inActivity(() =>
      bundleMutations(pki, { bucket })['manifests.deliver']({
        zone,
        service: 'web',
        purpose: 'release',
        wanted: from.bundle,
      }),
    );
  await assert.rejects(send(), /apply their file again/);
  await uploadSealed(cloud.clients, bucket, bundleKey(from.bundle), texts.get(from.bundle));
  await send();
  const delivered = await deliveries[0](bundlesDeliveryId(deliveryName('web', 'release')));
  assert.deepEqual(JSON.parse(delivered), [texts.get(from.bundle)]);

  await recordServices(cloud, bucket, zone, { web: 'i-9' }, { from }, {});
  await collect('with-manifests');
  const copy = sharedDocuments(await setOf('with-manifests')).find(
    ({ key }) => key === bundleKey(from.bundle),
  );
  assert.ok(copy.sealed && !copy.text.includes(JSON.parse(texts.get(from.bundle)).packed));
});
