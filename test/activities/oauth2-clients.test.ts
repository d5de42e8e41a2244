/** Registering, delivering and deleting the OAuth 2.0 clients of services, with a real OpenID provider. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, suite, test, type TestContext } from 'node:test';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject, readObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { secretsForMachine } from '../../activities/pki/placed-services.ts';
import {
  deleteUnusedOAuth2Clients,
  registerOAuth2Client,
  registerOAuth2Clients,
} from '../../activities/pki/oauth2-clients.ts';
import { deliverSecrets } from '../../activities/pki/service-secrets.ts';
import { SealedSecrets } from '../../agents/host/sealed-secrets.ts';
import type { MachineStore } from '../../agents/host/store.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { oauth2Client, OAUTH2_REGISTRATIONS_PREFIX } from '../../domain/services/spec/oauth2.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { machineConfig, makeRoot } from '../agents/machine-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { createSealingKey } from './lost-store.ts';
import { createRecordedMachines, recordServices } from './known-machine.ts';
import { TestProvider } from './openid-provider.ts';

const { signal } = new AbortController();
const ZONE = 'zone06';
const features = {
  clientCredentials: { enabled: true },
  registration: { enabled: true },
  registrationManagement: { enabled: true },
};
const OLD = '0123456789ab';
const NEW = 'ba9876543210';

suite('OAuth 2.0 clients of services', () => {
  let cloud: Cloud;
  let bucket: string;
  let provider: TestProvider;
  let worker: Awaited<ReturnType<typeof createRecordedMachines>>[number];
  /** Names of the clients that are registered at the provider, by client id. */
  const known = new Map<string, string>();

  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('clients-store');
    await createSealingKey(cloud.clients);
    provider = await TestProvider.start({ features });
    provider.provider.on('registration_create.success', (_, { clientId, clientName = '' }) =>
      known.set(clientId, clientName),
    );
    provider.provider.on('registration_delete.success', (_, { clientId }) => known.delete(clientId));
    worker = (await createRecordedMachines(cloud, bucket, 6, 'worker', 1))[0] ?? assert.fail();
  });
  after(async () => {
    await provider.stop();
    await cloud.stop();
  });

  /** Records that `web` runs on the worker node with these client versions. */
  const record = (versions: readonly string[], former: readonly object[] = []) =>
    recordServices(
      cloud,
      bucket,
      ZONE,
      { web: worker.plan.instanceId },
      { oauth2_clients: versions.map((version) => oauth2Client.parse({ name: 'shop', version })) },
      { formerSecrets: former },
    );

  /** Requests the secrets of `web` as the worker node does, and returns their values by name and version. */
  async function requestSecrets(t: TestContext): Promise<Readonly<Record<string, string>>> {
    const { roleId, instanceId } = worker.plan;
    const root = makeRoot(machineConfig('worker'));
    t.after(() => root.remove());
    const store: MachineStore = {
      keys: zoneStoreKeysOfMachine(`${roleId}:${instanceId}`),
      get: async (key) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text,
      put: async (key, text) =>
        void (await putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal })),
      putSealed: () => assert.fail('unexpected putSealed'),
      fetch: () => assert.fail('unexpected fetch'),
    };
    const sealed = new SealedSecrets(root.files, store);
    await sealed.ask('web');
    const { manifest } = await readManifestOrThrow(
      cloud.clients.s3,
      { bucket, key: manifestKey(ZONE) },
      signal,
    );
    const { services } = JSON.parse((await store.get(`zones/${ZONE}/services.json`)) ?? '');
    const signIn = { issuer: provider.issuer, clientId: ZONE, emailDomains: ['*' as const] };
    const placed = [{ service: 'web', recorded: services.web }];
    const wanted = secretsForMachine(
      { ...manifest, spec: { ...manifest.spec, signIn } },
      worker.plan,
      placed,
    );
    await deliverSecrets(cloud.clients, worker.plan, wanted, signal);
    return Object.fromEntries(
      (await sealed.read('web')).map(({ name, version, value }) => [`${name} ${version}`, value]),
    );
  }

  /** Requests a token with these client credentials and returns the HTTP status. */
  async function tokenStatus(id = '', secret = ''): Promise<number> {
    const authorization = `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}`;
    const body = new URLSearchParams({ grant_type: 'client_credentials' });
    return (await fetch(`${provider.issuer}/token`, { method: 'POST', headers: { authorization }, body }))
      .status;
  }

  test('registers a working client when the service first runs, and deletes it once unused', async (t) => {
    await record([OLD]);
    const given = await requestSecrets(t);
    const [id, secret] = ['client-id', 'client-secret'].map((what) => given[`shop.${what} ${OLD}`]);
    assert.deepEqual([...known], [[id, 'shop of web in zone06']]);
    assert.equal(await tokenStatus(id, secret), 200);
    assert.deepEqual(await requestSecrets(t), given, 'once');
    assert.equal(known.size, 1);
    // During a roll to a new version, both clients exist.
    await record(
      [NEW],
      ['client-id', 'client-secret'].map((what) => ({ name: `shop.${what}`, version: OLD, mode: '0400' })),
    );
    assert.equal(Object.keys(await requestSecrets(t)).length, 4);
    assert.deepEqual(await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal), []);
    assert.equal(known.size, 2);
    await record([NEW]);
    await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal);
    assert.deepEqual([known.size, await tokenStatus(id, secret)], [1, 401]);
    for (const { key } of await listObjectVersions(
      cloud.clients.s3,
      bucket,
      OAUTH2_REGISTRATIONS_PREFIX,
      signal,
    )) {
      const { text = '' } = (await readObject(cloud.clients.s3, { bucket, key }, signal)) ?? {};
      const values = Object.values(await requestSecrets(t));
      assert.ok(values.length === 2 && values.every((value) => !text.includes(value)));
    }
  });

  test('keeps a registration while the provider is down, and drops it if the provider has lost the client', async (t) => {
    const left = () => listObjectVersions(cloud.clients.s3, bucket, OAUTH2_REGISTRATIONS_PREFIX, signal);
    assert.equal((await left()).length, 1);
    await record([]);
    await provider.stop();
    assert.match(
      (await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal)).join(),
      /it does not respond/,
    );
    assert.equal((await left()).length, 1);
    provider = await TestProvider.start({ features, port: Number(new URL(provider.issuer).port) });
    assert.match(
      (await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal)).join(),
      /did not respond to a recent request/,
    );
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 61_000 });
    assert.deepEqual(
      [await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal), await left()],
      [[], []],
    );
  });

  test('registers once at a provider that cannot delete clients, and asks the user to remove the client', async (t) => {
    let registered = 0;
    const simple = createServer((request, response) => {
      const at = `http://${request.headers.host}`;
      if (request.method === 'GET')
        return response.end(JSON.stringify({ registration_endpoint: `${at}/new` }));
      registered += 1;
      return response.writeHead(201).end(JSON.stringify({ client_id: 'simple', client_secret: 'one' }));
    });
    await once(simple.listen(0, '127.0.0.1'), 'listening');
    t.after(() => simple.close());
    const issuer = `http://127.0.0.1:${(simple.address() as AddressInfo).port}`;
    const declared = [oauth2Client.parse({ name: 'shop', version: NEW })];
    const of = { zone: ZONE, service: 'gone', provider: { issuer }, declared };
    for (let n = 0; n < 2; n++) await registerOAuth2Clients(cloud.clients, bucket, of, signal);
    assert.equal(registered, 1);
    const problems = await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal);
    assert.match(problems.join(), /remove client "simple" at its provider by hand/);
    assert.deepEqual(await deleteUnusedOAuth2Clients(cloud.clients, bucket, signal), []);
  });

  test("reports the provider's error if registration fails", async (t) => {
    const strict = await TestProvider.start({ features });
    t.after(() => strict.stop());
    const refused = registerOAuth2Client(strict, { redirect_uris: ['shop'] }, undefined);
    await assert.rejects(refused, {
      type: 'CloudRefused',
      message: /Cannot register a client at ".*": 400 invalid_/,
    });
    const silent = registerOAuth2Client({ issuer: 'http://127.0.0.1:1' }, {}, undefined);
    await assert.rejects(silent, { type: 'CloudUnavailable', message: /it does not respond/ });
  });
});
