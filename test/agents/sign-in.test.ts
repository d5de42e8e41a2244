/** Tests single sign-on with real HAProxy and oauth2-proxy between a browser, an OpenID provider and a service. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { request as requestInClear } from 'node:http';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { signInConfig } from '../../agents/configs/sign-in.ts';
import { SealedSecrets } from '../../agents/host/sealed-secrets.ts';
import { InstalledCertificates } from '../../agents/https/installed.ts';
import { generateAcmeAccountKey } from '../../agents/https/lego.ts';
import { SignInSecrets } from '../../agents/https/sign-in.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import {
  routingDefinitionKey,
  instanceRegistrationKey,
  agentLivenessKey,
} from '../../domain/discovery/keys.ts';
import type { RoutingDefinition } from '../../domain/discovery/values.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { SIGN_IN_SECRET_ID, SIGN_IN_FILES } from '../../domain/machines/sign-in.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { requestIdForServiceSecrets, type SecretValues } from '../../domain/services/spec/secrets.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { TestProvider } from '../activities/openid-provider.ts';
import { createServerKeyPair } from './acme-fixture.ts';
import { Browser } from './browser.ts';
import { nodeOf, TestDiscovery } from './discovery-fixture.ts';
import { DOMAIN, machineConfig, makeRoot, memoryStore, requestsIn } from './machine-fixture.ts';
import { startEcho, TestBorder, WEBSOCKET } from './router-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';

const STAFF = `staff.${DOMAIN}`;
const OPEN = `open.${DOMAIN}`;
const PAGE = `https://${STAFF}/x?y=1`;
const CLIENT = { client_id: 'zone03', client_secret: 'known to two' };

suite('single sign-on', { timeout: deadlineMs(540) }, () => {
  const { files, remove } = makeRoot(machineConfig('border'));
  const place = {
    ...SIGN_IN_FILES,
    proxy: files.at('/proxy.sock'),
    router: files.at('/router.sock'),
    clientSecret: '/client',
    cookieSecret: '/cookies',
    authority: files.at('/authority.pem'),
  };
  let [discovery, border, provider, echo]: [
    TestDiscovery?,
    TestBorder?,
    TestProvider?,
    { stop: () => void }?,
  ] = [];
  let proxy: ChildProcess | undefined;
  let root: Etcd3;
  let node: Etcd3;
  let authority: KeyPair;
  let port: number;
  let options: Parameters<typeof TestProvider.start>[0];

  before(async () => {
    authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
    files.write({ path: '/authority.pem', text: authority.certificatePem });
    const installed = new InstalledCertificates(files, '/https');
    // A wildcard certificate, as the DNS challenge issues.
    const { key, cert } = await createServerKeyPair(files, authority, [`*.${DOMAIN}`]);
    installed.write(`*.${DOMAIN}`, `${key}${cert}`);
    const redirect_uris = [`https://${STAFF}/oauth2/callback`];
    const tls = await createServerKeyPair(files, authority, ['127.0.0.1']);
    options = { tls, port: await findFreeLocalPort(), clients: [{ ...CLIENT, redirect_uris }] };
    provider = await TestProvider.start(options);
    await deliverSecrets();
    discovery = await TestDiscovery.start();
    port = await findFreeLocalPort();
    const signIn = { proxy: place.proxy, router: place.router, issuer: provider.issuer };
    const https = { folder: files.at('/https'), port, hstsSeconds: 60, signIn };
    border = await TestBorder.start(discovery, { https });
    await startProxy();
    root = await discovery.root();
    const { runner, a, border: own } = await discovery.members();
    for (const one of [a, own]) await runner.create(one);
    node = await discovery.worker('a');
    await node.put(agentLivenessKey(nodeOf('a'))).value('{}');
    const service = await startEcho();
    echo = service;
    for (const [name, more] of [
      ['staff', { signIn: true }],
      ['open', {}],
    ] as const) {
      const definition = {
        scheme: 'http',
        port: 80,
        publicNames: [],
        ...more,
      } satisfies Partial<RoutingDefinition>;
      await root.put(routingDefinitionKey(name)).value(JSON.stringify(definition));
      const presence = { address: service.address, pod: `${name}-1`, uid: 'u' };
      await node.put(instanceRegistrationKey(nodeOf('a'), name, 1)).value(JSON.stringify(presence));
    }
    const isRouted = async () => (await browser().request(`https://${OPEN}/`)).status === 200;
    await until('services are routed', 30, () => isRouted().catch(() => false), 20);
  });
  after(async () => {
    echo?.stop();
    proxy?.kill();
    await border?.stop();
    await provider?.stop();
    for (const client of [root, node]) client?.close();
    await discovery?.stop();
    remove();
  });

  /** Delivers the sign-in secrets: the border requests them, and the test responds as the Temporal worker. */
  async function deliverSecrets(): Promise<void> {
    const store = memoryStore();
    const account = generateAcmeAccountKey();
    const sealed = new SealedSecrets(files, store);
    const secrets = new SignInSecrets({ files, sealed, accountKey: async () => account, place });
    assert.ok(await secrets.round(), 'another round is scheduled');
    const id = requestIdForServiceSecrets(SIGN_IN_SECRET_ID);
    const values: SecretValues = [
      { name: 'zone03-sign-in', version: '0123456789ab', value: CLIENT.client_secret },
    ];
    const csr = requestsIn(store).get(id) ?? assert.fail('no secret was requested');
    store.objects.set(
      store.keys.secrets(SIGN_IN_SECRET_ID),
      JSON.stringify(encryptForMachine(csr, id, JSON.stringify(values))),
    );
    assert.equal(await secrets.round(), undefined);
    store.objects.delete(store.keys.request(id));
    const later = Date.now() + MINUTE;
    for (const at of [later, later + HOUR]) await secrets.round(at);
    assert.equal(requestsIn(store).size, 1, 'a delivered secret is requested again only occasionally');
    store.objects.delete(store.keys.request(id));
    await secrets.round(later + 2 * HOUR);
    assert.equal(requestsIn(store).size, 0);
  }

  async function startProxy(): Promise<void> {
    const clientSecret = files.at(place.clientSecret);
    const cookieSecret = files.at(place.cookieSecret);
    const settings = {
      issuer: provider!.issuer,
      clientId: CLIENT.client_id,
      emailDomains: ['example.test'],
      authority: authority.certificatePem,
    };
    const text = signInConfig(settings, { ...place, clientSecret, cookieSecret });
    files.write({ path: '/sign-in.cfg', text });
    proxy = spawn(await obtainToolByName('oauth2-proxy'), [`--config=${files.at('/sign-in.cfg')}`], {
      stdio: process.env['PROXY_LOG'] ? 'inherit' : 'ignore',
    });
  }

  const browser = () =>
    new Browser({
      find: (url) =>
        url.port === '' ? { host: '127.0.0.1', port } : { host: url.hostname, port: Number(url.port) },
      ca: [authority.certificatePem],
    });
  /** Returns a browser that has signed in. */
  async function alice(): Promise<Browser> {
    const user = browser();
    const page = await user.open(PAGE);
    assert.deepEqual([page.status, page.url.href], [200, PAGE], page.text);
    return user;
  }
  const parseHeaders = (text: string) => JSON.parse(text) as Readonly<Record<string, string>>;

  test('a user signs in at the provider, and the service gets the identity and address but not the session cookie', async () => {
    await until('users can sign in', 30, async () => (await browser().request(PAGE)).status === 302, 20);
    const first = await browser().request(PAGE, {
      'x-forwarded-user': 'root',
      cookie: '__Host-signed-in=forged',
    });
    assert.equal(first.status, 302);
    assert.ok(first.headers.location?.startsWith(`${provider!.issuer}/auth?`), first.headers.location);
    assert.match(
      first.headers['set-cookie']?.join() ?? '',
      /__Host-signed-in_csrf=[^,]*; HttpOnly; Secure; SameSite=Lax/,
    );
    const user = await alice();
    const cookie = `${user.cookies(STAFF)}; own=1`;
    const forged = {
      'x-forwarded-user': 'root',
      'x-forwarded-email': 'root@example.test',
      x_forwarded_email: 'root',
      'x-forwarded-for': '10.9.9.9',
      'x-zonewright-service': 'open',
    };
    const { text } = await user.request(PAGE, { ...forged, cookie, connection: 'close, x-forwarded-email' });
    const headers = parseHeaders(text);
    assert.equal(headers['x-forwarded-email'], 'alice@example.test');
    assert.equal(headers['x-forwarded-preferred-username'], 'alice');
    assert.deepEqual([headers['x-forwarded-for'], headers['x-forwarded-proto']], ['127.0.0.1', 'https']);
    assert.equal(headers['cookie']?.trim(), 'own=1');
    assert.equal(headers['host'], STAFF);
    assert.doesNotMatch(text, /root|zonewright-service/);
  });

  test('forged identity headers are also stripped for a service without sign-in', async () => {
    const forged = { 'x-forwarded-user': 'root', x_forwarded_email: 'root', 'x-zonewright-service': 'staff' };
    const { status, text } = await browser().request(`https://${OPEN}/`, forged);
    assert.equal(status, 200);
    assert.doesNotMatch(text, /"x.forwarded.(user|email)"/);
  });

  test('sign-in cannot be bypassed by path, plain HTTP or another host name', async () => {
    const httpStatus = (host: string, path: string) =>
      new Promise<number | undefined>((resolve, reject) => {
        const to = { host: '127.0.0.1', port: border!.httpPort, path, headers: { host }, agent: false };
        requestInClear(to, (answer) => resolve(answer.resume().statusCode))
          .on('error', reject)
          .end();
      });
    assert.equal((await browser().request(`https://border.${DOMAIN}/staff/`)).status, 404);
    assert.equal(await httpStatus('staff.elsewhere.example', '/'), 403);
    assert.equal(await httpStatus(STAFF, '/'), 308);
    assert.equal(
      (await browser().request(`https://${OPEN}/`, { host: 'staff.elsewhere.example' })).status,
      302,
    );
    assert.equal((await browser().request(`https://${OPEN}/`, { host: STAFF })).status, 302);
  });

  test('a WebSocket requires a signed-in user', async () => {
    const user = await alice();
    const upgraded = async (cookie: string) => {
      const socket = connect({ host: '127.0.0.1', port, servername: STAFF, ca: authority.certificatePem });
      socket.write(
        `GET /socket HTTP/1.1\r\nHost: ${STAFF}\r\nCookie: ${cookie}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${WEBSOCKET.key}\r\n\r\n`,
      );
      return { socket, answer: String((await once(socket, 'data'))[0]) };
    };
    const other = await user.request(PAGE, {
      cookie: user.cookies(STAFF),
      connection: 'upgrade',
      upgrade: 'h2c',
    });
    assert.deepEqual([other.status, parseHeaders(other.text)['upgrade']], [200, undefined]);
    const anonymous = await upgraded('a=1');
    assert.match(anonymous.answer, /^HTTP\/1\.1 302 /);
    anonymous.socket.destroy();
    const { socket, answer } = await upgraded(user.cookies(STAFF));
    assert.match(answer, /^HTTP\/1\.1 101 /);
    socket.write('hello');
    assert.equal(String((await once(socket, 'data'))[0]), 'HELLO');
    socket.destroy();
  });

  test('a user from another email domain is refused', async () => {
    provider!.person = 'mallory@example.com';
    const page = await browser().open(PAGE);
    provider!.person = 'alice@example.test';
    assert.equal(page.status, 403);
  });

  test('while the provider is down, new users get an error page and existing sessions keep working', async () => {
    const user = await alice();
    await provider!.stop();
    const errorPage = await until(
      'the outage is detected',
      30,
      async () => {
        await sleep(200);
        const page = await browser().request(PAGE);
        return page.status === 503 && page;
      },
      20,
    );
    assert.match(errorPage.text, /^nobody can sign in at the moment: 127\.0\.0\.1:\d+ does not answer$/);
    assert.equal((await user.request(PAGE)).status, 200);
    provider = await TestProvider.start(options);
    await until(
      'users can sign in again',
      30,
      async () => (await browser().request(PAGE)).status === 302,
      20,
    );
    await alice();
  });

  test('while oauth2-proxy is down, even signed-in users are refused', async () => {
    const user = await alice();
    proxy!.kill();
    const { text } = await until(
      'requests are refused',
      10,
      async () => {
        const page = await user.request(PAGE);
        return page.status === 503 && page;
      },
      20,
    );
    assert.match(text, /^nobody can sign in at the moment; please try again soon$/);
    assert.equal((await browser().request(`https://${OPEN}/`)).status, 200);
    await startProxy();
    await until('the session is still valid', 30, async () => (await user.request(PAGE)).status === 200, 20);
  });
});
