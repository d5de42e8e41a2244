import { DecryptCommand } from '@aws-sdk/client-kms';
import { GetObjectCommand, ListObjectVersionsCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSigningRequest as requestOf } from '../../agents/host/key-pairs.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { bakeMutations } from '../../activities/image/bake-mutations.ts';
import { storeMutations } from '../../activities/store/store-mutations.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { readObject } from '../../activities/cloud/store/objects.ts';
import { encryptWithKmsDataKey, sealCreatingFirstKey } from '../../activities/cloud/store/sealing.ts';
import { stepIdempotencyToken } from '../../activities/runtime/handler-context.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import { storeDocumentHandler } from '../../activities/store/document-handler.ts';
import { machineCertificatesSchema, zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY, SERVICES_AUTHORITY } from '../../domain/pki/authorities.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import { certificateProfilesOfService } from '../../domain/services/spec/credentials.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { splitIntoPages } from '../../domain/store/operation-text.ts';
import { profileIds } from '../agents/machine-fixture.ts';
import type { LoggedCall } from '../../sandbox/aws/proxy/call-log.ts';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { signCertificateRenewalRequests } from '../../workers/renewals.ts';
import {
  CREDENTIALS,
  FORMER_CREDENTIALS,
  createRecordedMachines,
  recordCertificates,
  recordServices,
} from './known-machine.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner } from './run-handler.ts';

const signal = new AbortController().signal;
const contextOf = (owner: Owner, attempt: number) => ({
  owner,
  token: stepIdempotencyToken(owner),
  tags: ownerTags(owner, attempt),
  signal,
});

suite('resource handlers for the zone store', () => {
  let cloud: Cloud;
  let bucket: string;

  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('zone-store');
  });
  after(() => cloud.stop());

  const versionCount = async (Prefix: string) => {
    const command = new ListObjectVersionsCommand({ Bucket: bucket, Prefix });
    const { Versions = [], DeleteMarkers = [] } = await cloud.clients.s3.send(command);
    return Versions.length + DeleteMarkers.length;
  };
  const put = (Key: string, Body: string) =>
    cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));

  const callsOf = async (action: string) =>
    ((await cloud.front.get('calls')) as LoggedCall[]).filter((call) => call.action === action).length;

  test('ends up with one KMS key per account when several workers first need it concurrently', async () => {
    const settings = {
      region: REGION,
      endpoint: cloud.front.url,
      credentials: ADMIN,
      requestTimeoutMs: 20_000,
    };
    const workers = [cloud.clients.kms, createAwsClients(settings).kms];
    const asked = workers.flatMap((kms) =>
      AUTHORITY_IDS.map((id) =>
        sealCreatingFirstKey(
          { s3: cloud.clients.s3, kms },
          bucket,
          () => encryptWithKmsDataKey(kms, 'a key', id, signal),
          signal,
        ),
      ),
    );
    await Promise.all(asked);
    assert.ok((await callsOf('CreateKey')) <= workers.length);
    const things = (await cloud.front.get('inventory')) as readonly InventoryItem[];
    const keys = things.filter(({ kind }) => kind === 'kms-key').map(({ id }) => id);
    assert.deepEqual(keys, ['alias/zonewright']);
  });

  test('reads each object once in a sweep, however many versions the lock record has', async () => {
    for (let n = 0; n < 30; n++) await put('zones/zone11/fence.json', String(n));
    const handler = storeDocumentHandler(cloud.clients, { bucket });
    const documents = handlerRunner('store-document', handler);
    const plan = { bucket, key: 'zones/zone11/claim.json', content: {} };
    const owner = { ...uniqueOwner('claim'), zone: 'zone11' };
    const { id } = await documents.create({ owner, plan });
    const before = await callsOf('HeadObject');
    assert.ok(handler.leftovers !== 'with its parent');
    const scope = { zone: 'zone11', environment: 'prod.example.com' };
    const left = await handler.leftovers(scope, { signal });
    assert.deepEqual(
      left.map((one) => one.id),
      [id],
    );
    assert.equal((await callsOf('HeadObject')) - before, 2);
  });

  test('writes a document once and deletes all its versions', async () => {
    const handler = storeDocumentHandler(cloud.clients, { bucket });
    const documents = handlerRunner('store-document', handler);
    const plan = { bucket, key: 'zones/zone03/claim.json', content: { zone: 'zone03', index: [3] } };
    const input = { owner: uniqueOwner('claim'), plan };
    const ref = await documents.create(input);
    assert.deepEqual(await documents.create(input, { attempt: 2 }), ref);
    await assert.rejects(
      documents.create({ owner: uniqueOwner('claim'), plan }),
      /not created by this operation/,
    );
    const other = { ...input, plan: { ...plan, content: {} } };
    await assert.rejects(documents.create(other), /its content differs from the plan/);
    await documents.delete(other);
    assert.equal((await documents.describe(input)).length, 1);
    assert.ok(handler.leftovers !== 'with its parent');
    const scope = { zone: 'zone03', environment: 'prod.example.com' };
    assert.deepEqual(
      (await handler.leftovers(scope, { signal })).map(({ id, operation }) => [id, operation]),
      [[plan.key, input.owner.operation]],
    );
    await documents.delete(input);
    await documents.delete(input);
    assert.equal(await versionCount('zones/zone03/claim'), 0);
  });

  test('creates a CA once, and completes it after a crash that followed its first write', async () => {
    const handler = authorityHandler(cloud.clients, { bucket });
    const authorities = handlerRunner('authority', handler);
    const plan = { bucket, prefix: 'zones/zone04/pki', profile: 'etcd', zone: 'zone04.prod.example.com' };
    const input = { owner: uniqueOwner('pki/etcd'), plan };
    const half = await handler.create(plan, contextOf(input.owner, 1));
    const key = 'zones/zone04/pki/etcd/certificate.pem';
    assert.equal(half.id, key);
    assert.deepEqual(await authorities.create(input, { attempt: 2 }), half);
    assert.deepEqual(await authorities.create(input), half);
    const { Body } = await cloud.clients.s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }));
    const certificate = new X509Certificate((await Body?.transformToString()) ?? '');
    assert.equal(certificate.fingerprint256, half.fingerprint);
    assert.match(certificate.subject, /O=zone04.prod.example.com\nCN=etcd-ca/);
    const sealedKey = new GetObjectCommand({ Bucket: bucket, Key: 'zones/zone04/pki/etcd/key.sealed' });
    const sealed = (await (await cloud.clients.s3.send(sealedKey)).Body?.transformToString()) ?? '';
    assert.doesNotMatch(sealed, /PRIVATE KEY/);
    const CiphertextBlob = Buffer.from(JSON.parse(sealed).key.dataKey, 'base64');
    const decrypt = new DecryptCommand({ CiphertextBlob, EncryptionContext: { place: 'elsewhere' } });
    await assert.rejects(cloud.clients.kms.send(decrypt));
    const scope = { operation: input.owner.operation };
    assert.ok(handler.leftovers !== 'with its parent');
    assert.deepEqual(
      (await handler.leftovers(scope, { signal })).map(({ id }) => id),
      [key],
    );
    await authorities.delete(input);
    await authorities.delete(input);
    assert.equal(await versionCount('zones/zone04/pki'), 0);
  });

  test('neither adopts nor deletes a CA certificate whose key is missing', async () => {
    const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
    const plan = { bucket, prefix: 'zones/zone05/pki', profile: 'etcd', zone: 'zone05.prod.example.com' };
    const input = { owner: uniqueOwner('pki/etcd'), plan };
    const { id } = await authorities.create(input);
    const { Body } = await cloud.clients.s3.send(new GetObjectCommand({ Bucket: bucket, Key: id }));
    const pem = (await Body?.transformToString()) ?? '';
    await authorities.delete(input);
    await put(id, pem);
    await assert.rejects(authorities.create(input), /its certificate exists, its key does not/);
    await authorities.delete(input);
    assert.equal(await versionCount(id), 1);
  });

  test("signs a machine's certificates once all its CSRs have arrived, idempotently, and renews them", async () => {
    const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
    const prefix = 'zones/zone06/pki';
    const createAuthority = (profile: string) => {
      const plan = { bucket, prefix, profile, zone: 'zone06.prod.example.com' };
      return authorities.create({ owner: uniqueOwner(`pki/${profile}`), plan });
    };
    for (const profile of AUTHORITY_IDS) await createAuthority(profile);
    const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs });
    const certificates = handlerRunner('machine-certificates', handler);
    const [input] = await createRecordedMachines(cloud, bucket, 6, 'worker', 1);
    assert.ok(input);
    const { plan } = input;
    const keys = zoneStoreKeysOfMachine(`${plan.roleId}:${plan.instanceId}`);
    const [first = '', ...others] = profileIds('worker');
    await put(keys.request(first), signingRequest());
    await assert.rejects(certificates.create(input), (error: Error & { type?: string }) => {
      assert.equal(error.type, 'NotYet');
      assert.match(error.message, new RegExp(`signing requests ${others.join(', ')} of instance`));
      return true;
    });
    for (const id of others) await put(keys.request(id), signingRequest());
    const ref = await certificates.create(input, { attempt: 2 });
    assert.equal(ref.id, keys.certificates);
    assert.deepEqual(await certificates.create(input), ref);
    assert.equal(new Set(ref.serials).size, profileIds('worker').length);
    const { Body } = await cloud.clients.s3.send(new GetObjectCommand({ Bucket: bucket, Key: ref.id }));
    const document = machineCertificatesSchema.parse(JSON.parse((await Body?.transformToString()) ?? ''));
    const kubelet = new X509Certificate(document.certificates['kubelet-client'] ?? '');
    assert.ok(kubelet.verify(new X509Certificate(document.authorities.kubernetes).publicKey));
    const name = `system:node:${plan.instanceId}.worker.zone.local`;
    assert.equal(kubelet.subject, `O=system:nodes\nCN=${name}`);
    // Renewal happens much later, after another operation has changed the zone.
    const renewals = () => signCertificateRenewalRequests(cloud.clients, bucket, signal);
    const serials = async () => (await certificates.describe(input))[0]?.ref.serials ?? [];
    await recordCertificates(cloud, input, ref);
    const before = await serials();
    assert.deepEqual([await renewals(), await serials()], [{ signed: 0, problems: [] }, before]);
    await sleep(1_000); // S3 timestamps have a resolution of one second
    await put(keys.request(first), signingRequest());
    assert.deepEqual(await renewals(), { signed: 1, problems: [] });
    const [renewed, ...same] = await serials();
    assert.notEqual(renewed, before[0]);
    assert.deepEqual(same, before.slice(1));
    // Zones of earlier releases have no services CA. With one, a machine gets credentials only for the services it runs.
    await createAuthority(SERVICES_AUTHORITY);
    await recordServices(cloud, bucket, 'zone06', { web: plan.instanceId, db: 'i-0' });
    const idOf = (service: string, credentials: typeof CREDENTIALS) =>
      certificateProfilesOfService({ ...plan.facts, role: 'worker' }, service, credentials)[0]?.id ??
      assert.fail();
    const web = idOf('web', CREDENTIALS);
    const older = idOf('web', FORMER_CREDENTIALS);
    const db = idOf('db', CREDENTIALS);
    await sleep(1_000);
    for (const id of [web, older, db]) await put(keys.request(id), signingRequest());
    assert.deepEqual(await renewals(), { signed: 1, problems: [] });
    const answered = await readObject(cloud.clients.s3, { bucket, key: keys.certificates }, signal);
    const all = machineCertificatesSchema.parse(JSON.parse(answered?.text ?? '')).certificates;
    assert.deepEqual(
      [web, older, db].map((id) => id in all),
      [true, true, false],
    );
    assert.equal((await certificates.describe(input)).length, 1);
    assert.equal(new X509Certificate(all[web] ?? '').subject, `CN=web@${plan.instanceId}`);
    // A machine can write into its own folder, but must not gain another identity that way.
    await put('machines/AROATEST:i-0/certificates.json', '{}');
    await sleep(1_000);
    await put('machines/AROATEST:i-0/csr/operator.pem', signingRequest());
    assert.match(
      (await renewals()).problems.join(),
      /^"machines\/AROATEST:i-0\/certificates.json": Cannot find zone/,
    );

    await certificates.delete(input);
    await certificates.delete(input);
    assert.equal(await versionCount(keys.prefix), 0);
    await assert.rejects(certificates.create(input, { attempt: 3 }), { type: 'NotYet' });
  });

  test('gives each director the service account key, sealed for that director', async () => {
    const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
    const prefix = 'zones/zone08/pki';
    const domain = 'zone08.prod.example.com';
    for (const profile of [...AUTHORITY_IDS, SERVICE_ACCOUNT_KEY.id])
      await authorities.create({
        owner: uniqueOwner(`pki/${profile}`),
        plan: { bucket, prefix, profile, zone: domain },
      });
    const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs });
    const certificates = handlerRunner('machine-certificates', handler);
    const opened: string[] = [];
    for (const input of await createRecordedMachines(cloud, bucket, 8, 'director', 2)) {
      const keys = zoneStoreKeysOfMachine(`${input.plan.roleId}:${input.plan.instanceId}`);
      const { privateKey } = generateKeyPairSync('rsa', {
        modulusLength: 2048,
        publicKeyEncoding: { type: 'spki', format: 'pem' },
        privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      });
      for (const id of profileIds('director')) await put(keys.request(id), requestOf(privateKey, id));
      const { id } = await certificates.create(input);
      const { Body } = await cloud.clients.s3.send(new GetObjectCommand({ Bucket: bucket, Key: id }));
      const text = (await Body?.transformToString()) ?? '';
      assert.ok(!text.includes('PRIVATE KEY'));
      const { serviceAccountKey } = machineCertificatesSchema.parse(JSON.parse(text));
      assert.ok(serviceAccountKey);
      opened.push(decryptForMachine(serviceAccountKey, SERVICE_ACCOUNT_KEY.id, privateKey));
    }
    assert.match(opened[0] ?? '', /BEGIN PRIVATE KEY/);
    assert.equal(opened[0], opened[1]);
  });

  test('refuses to sign for a machine whose details differ from EC2 or the manifest', async () => {
    const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs });
    const certificates = handlerRunner('machine-certificates', handler);
    const [worker, other] = await createRecordedMachines(cloud, bucket, 9, 'worker', 2);
    assert.ok(worker && other);
    const { owner, plan } = worker;
    const keys = zoneStoreKeysOfMachine(`${plan.roleId}:${plan.instanceId}`);
    const roles = [...profileIds('worker'), ...profileIds('border'), ...profileIds('director')];
    const csr = signingRequest();
    for (const id of new Set(roles)) await put(keys.request(id), csr);
    const asked = (facts: object, rest: object = {}) => ({
      ...plan,
      ...rest,
      facts: { ...plan.facts, ...facts },
    });
    const border = { ...owner, step: 'machines/border-0/certificates' };
    for (const [forged, by] of [
      [asked({ role: 'border' }, { role: 'border' }), owner],
      [asked({ role: 'border' }, { role: 'border' }), border],
      [asked({ role: 'director' }), owner],
      [asked({ privateIp: other.plan.facts.privateIp }), owner],
      [asked({ domain: 'zone03.prod.example.com' }), owner],
      [asked({ slot: 1 }), { ...owner, step: other.owner.step }],
      [asked({}, { authorities: 'zones/zone06/pki' }), owner],
      [plan, { ...owner, operation: 'another.operation' }],
    ] as const)
      await assert.rejects(
        certificates.create({ owner: by, plan: forged }),
        { type: 'ForeignResource' },
        JSON.stringify(forged),
      );
    const elsewhere = { owner: { ...owner, zone: 'zone99' }, plan };
    await assert.rejects(certificates.create(elsewhere), /there is no manifest/);
    // Any lock holder can write the manifest, so the machine's address is also verified with EC2.
    const known = manifestKey(owner.zone);
    const written = (await readObject(cloud.clients.s3, { bucket, key: known }, signal))?.text ?? '';
    await put(
      known,
      written.replaceAll(plan.instanceId, 'i-0').replaceAll(other.plan.instanceId, plan.instanceId),
    );
    const moved = asked({ slot: 1, privateIp: other.plan.facts.privateIp });
    await assert.rejects(
      certificates.create({ owner: { ...owner, step: other.owner.step }, plan: moved }),
      /EC2 reports address "172\.\d+\.\d+\.\d+"/,
    );
    await put(known, written);
    // The unmodified request passes verification, and fails only because this zone has no CA.
    await assert.rejects(certificates.create(worker), /Cannot sign with CA .* it does not exist/);
  });

  test("purges only the folders of the zone's own machines", async () => {
    const [machine] = await createRecordedMachines(cloud, bucket, 10, 'border', 1);
    const folder = `machines/${machine?.plan.roleId}:`;
    const keys = [`${folder}i-1/log`, 'zones/zone10/pki/etcd/key.sealed', 'machines/OTHER:i-2/log'];
    for (const key of [...keys, ...keys]) await put(key, 'text');
    const purge = (prefixes: readonly string[]) =>
      inActivity(() => mutations()['store.purge']({ zone: 'zone10', prefixes }));
    for (const prefix of [
      '',
      'machines/',
      'zones/',
      'zones/zone10/pki/',
      'zones/zone10/backups/',
      'machines/OTHER:',
    ])
      await assert.rejects(purge([folder, prefix]), { type: 'InvalidInput' }, prefix);
    assert.equal(await versionCount('machines/OTHER:'), 2);
    const before = await callsOf('DeleteObjects');
    assert.deepEqual(await purge([folder]), { deleted: 2 });
    assert.equal(await versionCount(folder), 0);
    assert.equal((await callsOf('DeleteObjects')) - before, 1);
  });

  const mutations = () => storeMutations(cloud.clients, { bucket });

  test("numbers an operation's records and writes each one idempotently", async () => {
    const write = (content: object) =>
      inActivity(() => mutations()['record.write']({ operation: 'create-zone03.0a1b2c3d', content }));
    const key = 'operations/create-zone03.0a1b2c3d/1.json';
    assert.deepEqual(await write({ outcome: 'done' }), { key });
    assert.deepEqual(await write({ outcome: 'done' }), { key });
    assert.deepEqual(await write({ outcome: 'kept' }), { key: key.replace('1.json', '2.json') });
  });

  test('an operation that has lost its lock writes its first record, and no other', async () => {
    const operation = 'roll-zone04.0a1b2c3d';
    const fence = { zone: 'zone04', operation, number: 1 };
    const write = (content) => inActivity(() => mutations()['record.write']({ operation, fence, content }));
    const key = `operations/${operation}/1.json`;
    assert.deepEqual(await write({ outcome: 'done' }), { key });
    assert.deepEqual(await write({ outcome: 'done' }), { key });
    await assert.rejects(write({ outcome: 'rolled back' }), /has lost its lock on zone "zone04"/);
  });

  test('writes a large record completely while keeping every payload small', async () => {
    const operation = 'create-zone09.0a1b2c3d';
    const steps = Array.from({ length: 500 }, (_, n) => ({ step: `machines/worker-${n}`, state: 'done' }));
    const pages = splitIntoPages(JSON.stringify(steps));
    assert.ok(pages.length > 1);
    for (const [page, text] of pages.entries()) {
      assert.ok(Buffer.byteLength(JSON.stringify(text)) < 32 * 1024);
      await inActivity(() => mutations()['page.write']({ operation, of: 'steps', page, text }));
    }
    const record = { operation, content: { outcome: 'done' }, stepPages: pages.length };
    const { key } = await inActivity(() => mutations()['record.write'](record));
    const written = await readObject(cloud.clients.s3, { bucket, key }, new AbortController().signal);
    assert.deepEqual(JSON.parse(written?.text ?? ''), { outcome: 'done', steps });
  });

  test('fails a bake whose builder reports an error or no result, and saves its console output', async () => {
    const { result } = {
      result: (key: string) =>
        inActivity(() =>
          bakeMutations(cloud.clients)['bake.result']({
            bucket,
            key,
            instanceId: 'i-00000000000000000',
            consoleKey: 'bakes/1/console.txt',
          }),
        ),
    };
    await put('bakes/1/a/result.json', JSON.stringify({ ok: true, seconds: 12 }));
    assert.deepEqual(await result('bakes/1/a/result.json'), { ok: true, seconds: 12 });
    const ended = { command: 'apt-get install x', code: 100, said: ['Reading', 'E: no such package'] };
    const failed = { ok: false, seconds: 3, error: 'it failed', ended, lastLines: ['what came before'] };
    await put('bakes/1/b/result.json', JSON.stringify(failed));
    await assert.rejects(result('bakes/1/b/result.json'), (error: Error & { type?: string }) => {
      assert.equal(error.type, 'MachineFailed');
      assert.match(
        error.message,
        /"apt-get install x" ended with 100: Reading \/ E: no such package\nwhat came before$/,
      );
      return true;
    });
    await assert.rejects(result('bakes/1/c/result.json'), /powered off without a result/);
    assert.equal(await versionCount('bakes/1/console.txt'), 2);
  });
});

function signingRequest(): string {
  const { privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  return requestOf(privateKey, 'any');
}
