/** OAuth 2.0 clients of services, at a provider that really runs: from the record of a zone to the machine, and away again. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, suite, test, type TestContext } from 'node:test';
import { mustReadManifest } from '../../activities/cloud/store/manifests.ts';
import { putObject, readObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { secretsForMachine } from '../../activities/pki/placed-services.ts';
import { deleteUnusedClients, registerClient, registerClients } from '../../activities/pki/oauth2-clients.ts';
import { deliverSecrets } from '../../activities/pki/service-secrets.ts';
import { SealedSecrets } from '../../agents/host/sealed-secrets.ts';
import type { MachineStore } from '../../agents/host/store.ts';
import { machineKeys } from '../../domain/machine-config.ts';
import { oauth2Client, REGISTRATIONS } from '../../domain/services/spec/oauth2.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { machineConfig, makeRoot } from '../agents/machine-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { knownMachines, recordServices } from './known-machine.ts';
import { TestProvider } from './openid-provider.ts';

const { signal } = new AbortController();
const ZONE = 'zone06';
const features = {
  clientCredentials: { enabled: true },
  registration: { enabled: true },
  registrationManagement: { enabled: true },
};
const [OLD, NEW] = ['0123456789ab', 'ba9876543210'];

suite('OAuth 2.0 clients of services', () => {
  let cloud: Cloud;
  let bucket: string;
  let provider: TestProvider;
  let worker: Awaited<ReturnType<typeof knownMachines>>[number];
  /** Names of those that the provider knows, by their ids. */
  const known = new Map<string, string>();

  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('clients-store');
    provider = await TestProvider.start({ features });
    provider.provider.on('registration_create.success', (_, { clientId, clientName = '' }) =>
      known.set(clientId, clientName),
    );
    provider.provider.on('registration_delete.success', (_, { clientId }) => known.delete(clientId));
    worker = (await knownMachines(cloud, bucket, 6, 'worker', 1))[0] ?? assert.fail();
  });
  after(async () => {
    await provider.stop();
    await cloud.stop();
  });

  /** As operations leave it: `web` runs on the worker, with these clients. */
  const record = (versions: readonly string[], former: readonly object[] = []) =>
    recordServices(
      cloud,
      bucket,
      ZONE,
      { web: worker.plan.instanceId },
      { oauth2_clients: versions.map((version) => oauth2Client.parse({ name: 'shop', version })) },
      { formerSecrets: former },
    );

  /** What the worker is given, by names. */
  async function asked(t: TestContext): Promise<Readonly<Record<string, string>>> {
    const { roleId, instanceId } = worker.plan;
    const root = makeRoot(machineConfig('worker'));
    t.after(() => root.remove());
    const store: MachineStore = {
      keys: machineKeys(`${roleId}:${instanceId}`),
      get: async (key) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text,
      put: async (key, text) =>
        void (await putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal })),
      putSealed: () => assert.fail('it writes no secret'),
      fetch: () => assert.fail('nothing large is asked for'),
    };
    const sealed = new SealedSecrets(root.files, store);
    await sealed.ask('web');
    const { manifest } = await mustReadManifest(cloud.clients.s3, { bucket, key: manifestKey(ZONE) }, signal);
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

  /** What comes of it when a client shows who it is: 200, or 401. */
  async function enter(id = '', secret = ''): Promise<number> {
    const authorization = `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}`;
    const body = new URLSearchParams({ grant_type: 'client_credentials' });
    return (await fetch(`${provider.issuer}/token`, { method: 'POST', headers: { authorization }, body }))
      .status;
  }

  test('one is registered when its service runs first, lets it in, and goes with it', async (t) => {
    await record([OLD]);
    const given = await asked(t);
    const [id, secret] = ['client-id', 'client-secret'].map((what) => given[`shop.${what} ${OLD}`]);
    assert.deepEqual([...known], [[id, 'shop of web in zone06']]);
    assert.equal(await enter(id, secret), 200);
    assert.deepEqual(await asked(t), given, 'once');
    assert.equal(known.size, 1);
    // A roll to another: both are there until it is settled.
    await record(
      [NEW],
      ['client-id', 'client-secret'].map((what) => ({ name: `shop.${what}`, version: OLD, mode: '0400' })),
    );
    assert.equal(Object.keys(await asked(t)).length, 4);
    assert.deepEqual(await deleteUnusedClients(cloud.clients, bucket, signal), []);
    assert.equal(known.size, 2);
    await record([NEW]);
    await deleteUnusedClients(cloud.clients, bucket, signal);
    assert.deepEqual([known.size, await enter(id, secret)], [1, 401]);
    for (const { key } of await listObjectVersions(cloud.clients.s3, bucket, REGISTRATIONS, signal)) {
      const { text = '' } = (await readObject(cloud.clients.s3, { bucket, key }, signal)) ?? {};
      const values = Object.values(await asked(t));
      assert.ok(values.length === 2 && values.every((value) => !text.includes(value)));
    }
  });

  test('one whose provider is away stays known until that is back; one that it has forgotten is none', async (t) => {
    const left = () => listObjectVersions(cloud.clients.s3, bucket, REGISTRATIONS, signal);
    assert.equal((await left()).length, 1);
    await record([]);
    await provider.stop();
    assert.match((await deleteUnusedClients(cloud.clients, bucket, signal)).join(), /it does not answer/);
    assert.equal((await left()).length, 1);
    provider = await TestProvider.start({ features, port: Number(new URL(provider.issuer).port) });
    assert.match(
      (await deleteUnusedClients(cloud.clients, bucket, signal)).join(),
      /did not answer a moment ago/,
    );
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 61_000 });
    assert.deepEqual([await deleteUnusedClients(cloud.clients, bucket, signal), await left()], [[], []]);
  });

  test('a provider that lets nobody remove clients is asked for one, and a person is told of it', async (t) => {
    let registered = 0;
    const simple = createServer((asked, response) => {
      const at = `http://${asked.headers.host}`;
      if (asked.method === 'GET') return response.end(JSON.stringify({ registration_endpoint: `${at}/new` }));
      registered += 1;
      return response.writeHead(201).end(JSON.stringify({ client_id: 'simple', client_secret: 'one' }));
    });
    await once(simple.listen(0, '127.0.0.1'), 'listening');
    t.after(() => simple.close());
    const issuer = `http://127.0.0.1:${(simple.address() as AddressInfo).port}`;
    const declared = [oauth2Client.parse({ name: 'shop', version: NEW })];
    const of = { zone: ZONE, service: 'gone', provider: { issuer }, declared };
    for (let n = 0; n < 2; n++) await registerClients(cloud.clients, bucket, of, signal);
    assert.equal(registered, 1);
    const said = await deleteUnusedClients(cloud.clients, bucket, signal);
    assert.match(said.join(), /remove client "simple" at its provider by hand/);
    assert.deepEqual(await deleteUnusedClients(cloud.clients, bucket, signal), []);
  });

  test('what a provider refuses is told in its words', async (t) => {
    const strict = await TestProvider.start({ features });
    t.after(() => strict.stop());
    const refused = registerClient(strict, { redirect_uris: ['shop'] }, undefined);
    await assert.rejects(refused, {
      type: 'CloudRefused',
      message: /Cannot register a client at ".*": 400 invalid_/,
    });
    const silent = registerClient({ issuer: 'http://127.0.0.1:1' }, {}, undefined);
    await assert.rejects(silent, { type: 'CloudUnavailable', message: /it does not answer/ });
  });
});
