/** Follows a secret from the CLI, which seals it, through the zone store to the machine that runs its service. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { DecryptCommand } from '@aws-sdk/client-kms';
import { GetObjectCommand, ListObjectVersionsCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { readObject } from '../../activities/cloud/store/objects.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import { deliverMetricGateSecrets } from '../../activities/pki/gate-secrets.ts';
import { secretsForMachine } from '../../activities/pki/placed-services.ts';
import { deliverSecrets } from '../../activities/pki/service-secrets.ts';
import { StandbyLists } from '../../workers/standby-lists.ts';
import { StandbyServices } from '../../agents/credentials/standby.ts';
import { ServiceSecrets } from '../../agents/credentials/secrets.ts';
import { ensureKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { SealedSecrets } from '../../agents/host/sealed-secrets.ts';
import type { MachineStore } from '../../agents/host/store.ts';
import { completePlaceholder } from '../../clients/cli/shell/completion.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { SIGN_IN_SECRET_ID } from '../../domain/machines/sign-in.ts';
import { AUTHORITY_IDS } from '../../domain/pki/authorities.ts';
import { credentialAndSecretMounts } from '../../domain/services/kubernetes/node-mounts.ts';
import {
  secretKey,
  secretEncryptionContext,
  storedSecretSchema,
} from '../../domain/services/state/secret-versions.ts';
import { NODE_SECRETS_DIR } from '../../domain/services/spec/secrets.ts';
import { servicesRecordKey } from '../../domain/services/state/record.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { MetricGateSecrets } from '../../workers/gate-secrets.ts';
import { signCertificateRenewalRequests } from '../../workers/renewals.ts';
import { machineConfig, makeRoot, profileIds } from '../agents/machine-fixture.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { runWithEnv } from '../clients/cli/in-process.ts';
import { ACCOUNT, ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { createRecordedMachines, recordCertificates, recordServices } from './known-machine.ts';
import { handlerRunner, SETTINGS, uniqueOwner } from './run-handler.ts';

const VALUE = 'correct horse battery staple';
const ZONE = 'zone06';
const place = { region: REGION, accountId: ACCOUNT, bucket: 'secrets-store' };
const { bucket } = place;
const { signal } = new AbortController();

suite('service secrets', () => {
  let cloud: Cloud;
  let worker: Awaited<ReturnType<typeof createRecordedMachines>>[number];
  const roles: Partial<Record<'aws' | 'pki', WorkerAwsClients>> = {};

  before(async () => {
    cloud = await startCloud();
    await cloud.bucket(bucket);
    const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
    await createIamRolesForTemporalWorkers(own, place);
    for (const role of ['aws', 'pki'] as const) {
      const aws = { ...own, roles: workerRoleArns(place) };
      roles[role] = createAwsClients({ ...awsConnectionOf({ aws }, role), requestTimeoutMs: 60_000 });
    }
  });
  after(async () => {
    for (const clients of Object.values(roles)) for (const one of Object.values(clients)) one.destroy();
    await cloud.stop();
  });

  const put = (Key: string, Body: string) =>
    cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));
  const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;

  /** Returns CLI helpers for a user with administrator credentials. */
  function adminUser(t: TestContext) {
    const { folder, env } = createTestUser(t);
    const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
    mkdirSync(contexts, { recursive: true });
    const context = {
      temporal: { address: '127.0.0.1:1', namespace: 'prod' },
      aws: { region: REGION, endpoint: cloud.front.url },
      store: { bucket },
      environment: { name: 'prod', domain: 'prod.example.com' },
    };
    writeFileSync(join(contexts, 'prod.yaml'), JSON.stringify(context));
    Object.assign(env, {
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    });
    Object.assign(env, { ZONEWRIGHT_CONTEXT: 'prod', ZONEWRIGHT_ACTOR: 'alice' });
    return {
      file: (name: string, text: string) => {
        writeFileSync(join(folder, name), text);
        return join(folder, name);
      },
      run: (...args: string[]) => runWithEnv(env, ...args),
      /** Runs the CLI in a child process with `value` on stdin. */
      pipe: async (value: string, ...args: string[]) => {
        const main = join(import.meta.dirname, '../../clients/cli/main.ts');
        const running = promisify(execFile)(process.execPath, [main, ...args], {
          env: { ...process.env, ...env },
        });
        running.child.stdin?.end(value);
        return (await running).stdout;
      },
    };
  }

  /** Creates a zone with one machine and signs its certificates. */
  async function createZone(number: number, role: 'worker' | 'border'): Promise<typeof worker> {
    const zone = `zone0${number}`;
    const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
    const about = { bucket, prefix: `zones/${zone}/pki`, zone: `${zone}.prod.example.com` };
    const created = AUTHORITY_IDS.map((profile) =>
      authorities.create({ owner: uniqueOwner(`pki/${profile}`), plan: { ...about, profile } }),
    );
    await Promise.all(created);
    const machine = (await createRecordedMachines(cloud, bucket, number, role, 1))[0] ?? assert.fail();
    const { roleId, instanceId } = machine.plan;
    const files = makeRoot(machineConfig(role));
    const key = await ensureKey(files.files, '/etc/any', 'root');
    files.remove();
    for (const id of profileIds(role))
      await put(zoneStoreKeysOfMachine(`${roleId}:${instanceId}`).request(id), createSigningRequest(key, id));
    const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: SETTINGS.pollMs });
    await recordCertificates(
      cloud,
      machine,
      await handlerRunner('machine-certificates', handler).create(machine),
    );
    return machine;
  }

  /** Records that `web` runs on the worker node and `db` on another machine. */
  const record = (secrets: readonly object[], formerSecrets: readonly object[] = []): Promise<void> => {
    const nodes = { web: worker.plan.instanceId, db: 'i-0' };
    return recordServices(cloud, bucket, ZONE, nodes, { secrets }, { formerSecrets });
  };

  /** Records the worker node as admitted, so that plans can place services on it. */
  async function admit(): Promise<void> {
    const { manifest } = await readManifestOrThrow(
      cloud.clients.s3,
      { bucket, key: manifestKey(ZONE) },
      signal,
    );
    const labels = { 'topology.kubernetes.io/zone': cloud.zoneA };
    const admission = {
      step: 'machines/worker-0/admission',
      kind: 'node-admission',
      owner: uniqueOwner('admission'),
      plan: { instanceId: worker.plan.instanceId, labels },
      ref: { id: 'node' },
    };
    await put(manifestKey(ZONE), JSON.stringify({ ...manifest, made: [...manifest.made, admission] }));
  }

  const storeOf = ({ roleId, instanceId }: typeof worker.plan): MachineStore => ({
    keys: zoneStoreKeysOfMachine(`${roleId}:${instanceId}`),
    get: read,
    put: async (key, text) => void (await put(key, text)),
    putSealed: () => assert.fail('unexpected putSealed'),
    fetch: () => assert.fail('unexpected fetch'),
  });

  const versionsOf = async (name: string) =>
    storedSecretSchema.parse(JSON.parse((await read(secretKey(name))) ?? '')).values;

  test('stores a secret only once the KMS key exists, and neither shows it nor lets aws workers decrypt it', async (t) => {
    const { run, pipe, file } = adminUser(t);
    const early = await run('secret', 'set', 'db-password', '--file', file('value', VALUE));
    assert.equal(early.code, 3, early.stderr);
    assert.match(early.stderr, /the account has no KMS key "alias\/zonewright" yet/);
    worker = await createZone(6, 'worker');
    await record([]);
    const output = await pipe(`${VALUE}\n`, 'secret', 'set', 'db-password', '--json');
    const { version } = JSON.parse(output) as { version: string };
    assert.match(version, /^[0-9a-f]{12}$/);
    assert.doesNotMatch(output, new RegExp(VALUE));
    const listed = await run('secret', 'list');
    assert.match(listed.stdout, new RegExp(`^db-password +${version} .* alice *$`, 'm'));
    assert.deepEqual(await completePlaceholder('secret', {}), ['db-password']);
    const [value] = await versionsOf('db-password');
    const CiphertextBlob = Buffer.from(value?.sealed ?? '', 'base64');
    const decryptInput = {
      CiphertextBlob,
      EncryptionContext: { place: secretEncryptionContext(bucket, 'db-password') },
    };
    await assert.rejects(
      roles.aws?.kms.send(new DecryptCommand(decryptInput)) ?? assert.fail(),
      { name: 'AccessDeniedException' },
      'only pki workers may decrypt it',
    );
  });

  test('refuses an empty or oversized value and an invalid name', async (t) => {
    const { run, file } = adminUser(t);
    for (const [name, value, message] of [
      ['db-password', '', /value: "0 bytes" — expected a value/],
      ['db-password', 'x'.repeat(4_097), /value: "4097 bytes" — expected at most 4096 bytes/],
      ['../manifest', VALUE, /name: "\.\.\/manifest" — expected the name of a secret/],
    ] as const) {
      const { code, stderr } = await run('secret', 'set', name, '--file', file('value', value));
      assert.equal(code, 2);
      assert.match(stderr, message);
    }
    assert.equal((await versionsOf('db-password')).length, 1);
  });

  test("pins the secret's version in a plan, and refuses an unknown secret", async (t) => {
    const { run, file } = adminUser(t);
    await admit();
    const services = (secret: string) =>
      file('s.yml', `api: {secrets: [${secret}], containers: [{name: app, image: "app:1", port: 80}]}\n`);
    const wrong = await run('service', 'plan', services('db-pasword'), '--zone', ZONE);
    assert.equal(wrong.code, 2);
    assert.match(
      wrong.stderr,
      /s\.yml\n {2}api\.secrets\[0\]: "db-pasword" — .*did you mean "db-password"\?/,
    );
    const [first] = await versionsOf('db-password');
    const hashOf = async () => {
      const { stdout } = await run('service', 'plan', services('db-password'), '--zone', ZONE, '--json');
      assert.doesNotMatch(stdout, new RegExp(VALUE));
      return (JSON.parse(stdout) as { hash: string }).hash;
    };
    const before = await hashOf();
    assert.equal(await hashOf(), before);
    const plan = await run('service', 'plan', services('db-password'), '--zone', ZONE);
    assert.match(
      plan.stdout,
      new RegExp(`secret {5}db-password, version ${first?.version}, in /run/secrets/`),
    );
    await run('secret', 'set', 'db-password', '--file', file('value', VALUE));
    assert.notEqual(await hashOf(), before, 'a new version changes the plan');
  });

  test('delivers sealed secrets to a machine only for the services that it runs', async (t) => {
    const [older, { version = '' } = {}] = await versionsOf('db-password');
    const given = { name: 'db-password', version, mode: '0400' };
    const former = { ...given, version: older?.version };
    // During a roll, `web` gets a new version, but instances with the previous one may still move to this node.
    await record([former], [given, { ...given, version: '0'.repeat(12) }]);
    const { plan } = worker;
    const root = makeRoot(machineConfig('worker'));
    t.after(() => root.remove());
    const user = process.getuid?.() || 65_534;
    const runs = ['web', 'db'].map((service) => {
      const containers = [{ name: 'app', image: 'app:1', user, volumes: {} }];
      const { metadata, volumes } = credentialAndSecretMounts(service, { containers, secrets: [given] });
      const about = { namespace: 'default', name: service, uid: service, resourceVersion: '1', ...metadata };
      const seen = root.files.at(`${volumes[0]?.hostPath.path}/db-password`);
      return { seen, pod: podSchema.parse({ metadata: about, spec: { containers: [{}] } }) };
    });
    const store = storeOf(plan);
    const pods = { all: () => runs.map(({ pod }) => pod), hasSynced: true };
    const secrets = new ServiceSecrets({ files: root.files, store, pods });
    await sleep(1_000); // S3 timestamps have a resolution of one second
    await secrets.round();
    const renewed = await signCertificateRenewalRequests(roles.pki ?? assert.fail(), bucket, signal);
    assert.match(
      renewed.problems.join(),
      /Cannot deliver the secrets of "web": "db-password" of version "0+" is not in the zone store/,
    );
    await secrets.round();
    assert.equal(readFileSync(runs[0]?.seen ?? '', 'utf8'), VALUE);
    assert.throws(() => readFileSync(runs[1]?.seen ?? ''), { code: 'ENOENT' });
  });

  test('gives a standby node its secrets in advance, so that an instance starts there without the signer', async (t) => {
    const [{ version = '' } = {}] = await versionsOf('db-password');
    const given = { name: 'db-password', version, mode: '0400' };
    const before = (await read(servicesRecordKey(ZONE))) ?? '';
    t.after(() => put(servicesRecordKey(ZONE), before));
    // Both are assigned to another machine, and this node is not in the group of `vault`.
    await recordServices(cloud, bucket, ZONE, { shop: 'i-0', vault: 'i-0' }, { secrets: [given] }, {});
    await admit();
    const recorded = JSON.parse((await read(servicesRecordKey(ZONE))) ?? '');
    recorded.services.vault.placement.group = 'guarded';
    await put(servicesRecordKey(ZONE), JSON.stringify(recorded));
    const root = makeRoot(machineConfig('worker'));
    t.after(() => root.remove());
    const store = storeOf(worker.plan);
    const lists = new StandbyLists(roles.pki!, bucket);
    const standby = new StandbyServices(store);
    const pods: Pod[] = [];
    const secrets = new ServiceSecrets({
      files: root.files,
      store,
      standby,
      pods: { all: () => pods, hasSynced: true },
    });

    assert.deepEqual([await lists.update(signal), await standby.refresh()], [[], true]);
    assert.deepEqual(
      standby.all().map(({ service }) => service),
      ['shop'],
    );
    await sleep(1_000); // S3 timestamps have a resolution of one second
    assert.notEqual(await secrets.round(), undefined);
    assert.deepEqual((await signCertificateRenewalRequests(roles.pki!, bucket, signal)).problems, []);
    assert.equal(await secrets.round(), undefined);
    assert.deepEqual(root.files.list(NODE_SECRETS_DIR), []);

    const containers = [{ name: 'app', image: 'app:1', user: process.getuid?.() || 65_534, volumes: {} }];
    const { metadata, volumes } = credentialAndSecretMounts('shop', { containers, secrets: [given] });
    const about = { namespace: 'default', name: 'shop', uid: 'shop', resourceVersion: '1', ...metadata };
    pods.push(podSchema.parse({ metadata: about, spec: { containers: [{}] } }));
    await secrets.round();
    assert.equal(root.files.read(`${volumes[0]?.hostPath.path}/db-password`), VALUE);

    await recordServices(cloud, bucket, ZONE, {});
    assert.deepEqual([await lists.update(signal), await standby.refresh(), standby.all()], [[], true, []]);
  });

  test('delivers the latest OpenID client secret to a border if sign-in is configured', async (t) => {
    const { run, file } = adminUser(t);
    for (const value of ['an older one', VALUE])
      await run('secret', 'set', 'zone07-sign-in', '--file', file('value', value));
    const signIn = { issuer: 'https://id.example.com', clientId: 'zone07', emailDomains: ['example.com'] };
    const changes = { https: { contact: 'ops@example.com' }, signIn };
    const [border] = await createRecordedMachines(cloud, bucket, 7, 'border', 1, changes);
    const { plan } = border ?? assert.fail();
    await recordServices(cloud, bucket, 'zone07', {});
    const name = { bucket, key: manifestKey('zone07') };
    const { manifest } = await readManifestOrThrow(cloud.clients.s3, name, signal);
    const root = makeRoot(machineConfig('border'));
    t.after(() => root.remove());
    const sealed = new SealedSecrets(root.files, storeOf(plan));
    await sealed.ask(SIGN_IN_SECRET_ID);
    await deliverSecrets(roles.pki ?? assert.fail(), plan, secretsForMachine(manifest, plan, []), signal);
    assert.deepEqual(
      (await sealed.read(SIGN_IN_SECRET_ID)).map(({ value }) => value),
      [VALUE],
    );
    const { signIn: _, ...spec } = manifest.spec;
    assert.deepEqual(secretsForMachine({ ...manifest, spec }, plan, []), []);
    const kept = await run('secret', 'rm', 'zone07-sign-in', '--yes');
    assert.match(kept.stderr, /Cannot remove secret "zone07-sign-in": the router of zone07 needs it/);
    await put(name.key, JSON.stringify({ ...manifest, state: 'destroyed' }));
    assert.equal((await run('secret', 'rm', 'zone07-sign-in', '--yes')).code, 0);
  });

  const gate = { query: 'errors', below: 1, prometheus: 'https://metrics.example.com' };

  test('refuses to plan a metric gate with a password in its URL or with an unknown secret', async (t) => {
    const { run, file } = adminUser(t);
    const plan = (more: object) => {
      const api = {
        containers: [{ name: 'app', image: 'app:1', port: 80 }],
        strategy: { gate: { ...gate, ...more } },
      };
      return run('service', 'plan', file('s.yml', JSON.stringify({ api })), '--zone', ZONE);
    };
    for (const password of ['hunter2', 'hunter2/x', 'hunter2@x', 'hunter2 x', '$HUNTER2']) {
      const { code, stdout, stderr } = await plan({
        prometheus: `https://reader:${password}@metrics.example.com`,
      });
      assert.equal(code, 2, password);
      assert.match(stderr, /api\.strategy\.gate\.prometheus: /);
      assert.doesNotMatch(stdout + stderr, /hunter2/);
    }
    const { stderr } = await plan({ auth: { secret: 'db-pasword' } });
    assert.match(stderr, /gate\.auth\.secret: "db-pasword" — .*did you mean "db-password"\?/);
  });

  test("delivers only the secrets of its zone's metric gates to a border, and none to a worker node", async (t) => {
    const { run, file } = adminUser(t);
    const border = await createZone(8, 'border');
    const strategy = { gate: { ...gate, auth: { secret: 'metrics' } } };
    await recordServices(cloud, bucket, 'zone08', { web: 'i-0' }, { strategy, secrets: ['db-password'] }, {});
    const secrets = new MetricGateSecrets(async () => storeOf(border.plan));
    for (const [now, value] of [
      [0, 'before the rotation'],
      [61_000, VALUE],
    ] as const) {
      await run('secret', 'set', 'metrics', '--file', file('value', value));
      await sleep(1_000); // S3 timestamps have a resolution of one second
      assert.equal(await secrets.read('metrics', now), undefined);
      assert.deepEqual(await signCertificateRenewalRequests(roles.pki ?? assert.fail(), bucket, signal), {
        signed: 1,
        problems: [],
      });
      assert.equal(await secrets.read('metrics', now), value);
      assert.equal(await secrets.read('db-password', now), undefined);
    }
    const onWorker = new MetricGateSecrets(async () => storeOf(worker.plan));
    await onWorker.read('metrics');
    await deliverMetricGateSecrets(roles.pki ?? assert.fail(), 'zone08', worker.plan, signal);
    assert.equal(await onWorker.read('metrics'), undefined);
    assert.match((await run('secret', 'rm', 'metrics', '--yes')).stderr, /web of zone08 needs it/);
    await recordServices(cloud, bucket, 'zone08', {});
    assert.equal((await run('secret', 'rm', 'metrics', '--yes')).code, 0);
  });

  test('never exposes the value in any object version of the zone store or in the AWS call log', async () => {
    const { Versions = [] } = await cloud.clients.s3.send(new ListObjectVersionsCommand({ Bucket: bucket }));
    assert.ok(Versions.some(({ Key }) => Key?.includes('/secrets/web.json')));
    for (const { Key, VersionId } of Versions) {
      const { Body } = await cloud.clients.s3.send(new GetObjectCommand({ Bucket: bucket, Key, VersionId }));
      const text = (await Body?.transformToString()) ?? '';
      for (const form of [VALUE, Buffer.from(VALUE).toString('base64')]) assert.ok(!text.includes(form), Key);
    }
    assert.doesNotMatch(JSON.stringify(await cloud.front.get('calls')), new RegExp(VALUE));
  });

  test('keeps the versions that a service uses, however often the secret is set', async (t) => {
    const { run, file } = adminUser(t);
    const before = (await versionsOf('db-password')).map(({ version }) => version);
    const again = file('value', VALUE);
    for (let n = 0; n < 10; n++) await run('secret', 'set', 'db-password', '--file', again);
    const after = (await versionsOf('db-password')).map(({ version }) => version);
    // `web` uses one of these versions, and its previous generation used the other.
    assert.deepEqual([after.length, after.slice(0, 2)], [12, before.slice(0, 2)]);
  });

  test('refuses to remove a secret that is in use, and removes an unused one with all its versions', async (t) => {
    const { run } = adminUser(t);
    const used = await run('secret', 'rm', 'db-password', '--yes');
    assert.equal(used.code, 3);
    assert.match(used.stderr, /Cannot remove secret "db-password": web of zone06, db of zone06 need/);
    await record([]);
    const wrong = await run('secret', 'rm', 'db-pasword', '--yes');
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /did you mean "db-password"\?/);
    assert.equal((await run('secret', 'rm', 'db-password', '--yes')).code, 0);
    const left = new ListObjectVersionsCommand({ Bucket: bucket, Prefix: 'secrets/' });
    const { Versions = [], DeleteMarkers = [] } = await cloud.clients.s3.send(left);
    assert.equal(Versions.length + DeleteMarkers.length, 0);
  });
});
