/** Tests HTTPS for public names with real HAProxy on two borders, real etcd and S3, and lego ordering from Pebble. */
import assert from 'node:assert/strict';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { request as requestInClear } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { createServer as createTlsServer, request } from 'node:https';
import { after, afterEach, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type PeerCertificate } from 'node:tls';
import { discoveryQueries } from '../../activities/service/discovery-queries.ts';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { openMachineStore } from '../../agents/host/store.ts';
import { InstalledCertificates } from '../../agents/https/installed.ts';
import { orderCertificate } from '../../agents/https/lego.ts';
import { runPublicCertificateAgent, type CertificateAgentOptions } from '../../agents/https/run.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import {
  agentLivenessKey,
  routingDefinitionKey,
  DEFINITIONS_PREFIX,
  CERTIFICATE_STATUS_PREFIX,
  RECENTLY_RENEWED_PREFIX,
  CERTIFICATE_ORDER_LOCK_KEY,
  instanceRegistrationKey,
  routerReportKey,
} from '../../domain/discovery/keys.ts';
import type { RoutingDefinition, PublicCertificate } from '../../domain/discovery/values.ts';
import { RENEWAL_OVERDUE_METRIC, certificateRenewalOverdueTime } from '../../domain/machines/monitoring.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { forgedForwardingHeaders } from '../ingress/objects.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { inActivity, uniqueOwner } from '../activities/run-handler.ts';
import {
  BUCKET,
  CREDENTIALS,
  openSts,
  openTestStore,
  REGION,
  type StandIn,
  type TestStore,
} from '../machine/stand-ins.ts';
import { Scrape } from '../workers/scrape.ts';
import { createServerKeyPair, TestAcme } from './acme-fixture.ts';
import { BORDER, nodeOf, TestDiscovery } from './discovery-fixture.ts';
import { DOMAIN, machineConfig, makeRoot } from './machine-fixture.ts';
import { listenOnPodAddress, startEcho, TestBorder, TestInstance, WEBSOCKET } from './router-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';

/** Border addresses by instance id. Service names resolve to the first border, other names to the second. */
const BORDERS = { [BORDER]: '127.0.0.1', 'i-0b00000000000000b': '127.0.0.2' } as const;
const WEB = `web.${DOMAIN}`;
const SHOP = 'shop.example.test';
const LOST = 'lost.example.test';
const LIFE_SECONDS = 6_000;
const names = (port: number): string => {
  const server = (zone: string, response: string) =>
    `${zone}:${port} {\n bind 127.0.0.1\n template IN A {\n ${response}\n }\n template IN AAAA {\n rcode NOERROR\n }\n}\n`;
  return [
    server(DOMAIN, `answer "{{ .Name }} 1 IN A 127.0.0.1"`),
    server('example.test', `answer "{{ .Name }} 1 IN A 127.0.0.2"`),
    server(LOST, 'rcode NXDOMAIN'),
  ].join('');
};

suite('HTTPS for public names', { timeout: deadlineMs(540) }, () => {
  const machines = Object.keys(BORDERS).map(() => makeRoot(machineConfig('border')));
  const borders: TestBorder[] = [];
  const stopping = new AbortController();
  const running: Promise<void>[] = [];
  let [discovery, acme, s3, sts]: [TestDiscovery?, TestAcme?, TestStore?, StandIn?] = [];
  let root: Etcd3;
  let node: Etcd3;
  let authority: KeyPair;
  let port: number;
  /** Whether the DNS record of `LOST` points at the borders. */
  let isFound = false;
  /** How far the borders' clocks are ahead. */
  let aheadMs = 0;
  /** The directory that the borders believe they order from. */
  let namedDirectory = 'https://staging.example.test/directory';

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    const { runner, a, border } = await discovery.members();
    const other = { machine: 'border-1', instanceId: 'i-0b00000000000000b', privateIp: '172.16.0.11' };
    for (const each of [a, border, { owner: uniqueOwner('border-1'), plan: other }])
      await runner.create(each);
    node = await discovery.worker('a');
    await node.put(agentLivenessKey(nodeOf('a'))).value('{}');
    const httpPort = await findFreeLocalPort();
    port = await findFreeLocalPort();
    authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
    acme = await TestAcme.start({ files: machines[0]!.files, httpPort, seconds: LIFE_SECONDS, names });
    s3 = await openTestStore();
    sts = await openSts('AROAEXAMPLE:i-0');
    process.env['AWS_ENDPOINT_URL'] = sts.url;
    process.env['AWS_ENDPOINT_URL_S3'] = s3.endpoint;
    process.env['AWS_ACCESS_KEY_ID'] = CREDENTIALS.accessKeyId;
    process.env['AWS_SECRET_ACCESS_KEY'] = CREDENTIALS.secretAccessKey;
    for (const [at, [instanceId, bind]] of Object.entries(BORDERS).entries()) {
      const { files } = machines[at]!;
      const https = { folder: files.at('/https'), port, hstsSeconds: 60 };
      borders.push(await TestBorder.start(discovery, { instanceId, bind, httpPort, https }));
      const installed = new InstalledCertificates(files, '/https');
      installed.writeAuthority(authority.certificatePem);
      running.push(runPublicCertificateAgent(await certificatesOf(instanceId, installed)));
    }
  });
  after(async () => {
    stopping.abort();
    await Promise.all(running);
    for (const border of borders) await border.stop();
    for (const client of [root, node]) client?.close();
    acme?.stop();
    await discovery?.stop();
    for (const each of [sts, s3]) await each?.[Symbol.asyncDispose]();
    for (const machine of machines) machine.remove();
  });

  /** Remove the services, so that their certificates are not renewed in later tests. */
  afterEach(async () => {
    await root.delete().prefix(DEFINITIONS_PREFIX);
  });

  async function certificatesOf(
    instanceId: string,
    installed: InstalledCertificates,
  ): Promise<CertificateAgentOptions> {
    const access = await discovery!.access('border', instanceId, 'discovery-router');
    const store = await openMachineStore({ region: REGION, bucket: BUCKET, storePrefix: '' });
    const { directory, authority: pebble } = acme!;
    const program = await obtainToolByName('lego');
    return {
      instanceId,
      installed,
      domain: DOMAIN,
      publicDomain: DOMAIN,
      get directory() {
        return namedDirectory;
      },
      signal: stopping.signal,
      now: () => Date.now() + aheadMs,
      open: () => connectToDiscoveryEtcd(access, routerReportKey(instanceId)),
      store: { get: (key) => store.get(key), put: (key, text) => store.putSealed(key, text) },
      pointsHere: async (host) => host !== LOST || isFound,
      order: (host, accountKey, signal) =>
        orderCertificate({
          host,
          accountKey,
          program,
          directory,
          contact: 'ops@example.test',
          authority: pebble,
          signal,
        }),
    };
  }

  const define = (service: string, definition: Partial<RoutingDefinition> = {}) =>
    root
      .put(routingDefinitionKey(service))
      .value(JSON.stringify({ scheme: 'http', port: 80, publicNames: [], ...definition }));
  const register = (service: string, address: string, number = 1) =>
    node
      .put(instanceRegistrationKey(nodeOf('a'), service, number))
      .value(JSON.stringify({ address, pod: `${service}-${number}`, uid: 'u' }));
  /** Returns the verified certificate that a border presents for a server name. */
  const peerCertificate = (ip: string, servername: string): Promise<PeerCertificate> =>
    new Promise((resolve, reject) => {
      const socket = connect({ host: ip, port, servername, ca: acme!.root }, () => {
        resolve(socket.getPeerCertificate());
        socket.destroy();
      });
      socket.on('error', reject);
    });
  const served = (ip: string, name: string, ms = 120_000): Promise<PeerCertificate> =>
    until(
      `${ip} serves ${name}`,
      ms / 1_000,
      () => peerCertificate(ip, name).catch(() => sleep(200, undefined)),
      20,
    );
  const stateOf = async (host: string): Promise<PublicCertificate> =>
    JSON.parse((await root.get(`${CERTIFICATE_STATUS_PREFIX}${host}`).string()) ?? '{}') as PublicCertificate;
  const httpsGet = (
    host: string,
    path: string,
    headers = {},
  ): Promise<{ status?: number; text: string; hsts: unknown }> =>
    new Promise((resolve, reject) => {
      const asked = { host: '127.0.0.1', port, path, ca: acme!.root, agent: false, servername: host };
      const call = request({ ...asked, headers: { host, ...headers } }, (response) => {
        let text = '';
        response.on('data', (part: Buffer) => (text += part.toString()));
        response.on('end', () =>
          resolve({
            ...(response.statusCode === undefined ? {} : { status: response.statusCode }),
            text,
            hsts: response.headers['strict-transport-security'],
          }),
        );
      });
      call.on('error', reject);
      call.end();
    });

  test('all borders serve the same certificate for a name, and a failed order does not block other names', async (t) => {
    const web = await TestInstance.start('web', '127.0.1.1');
    t.after(() => web.die());
    await define('web', { publicNames: [LOST, SHOP] });
    await register('web', web.address);
    for (const name of [WEB, SHOP, `border.${DOMAIN}`]) {
      const one = await served('127.0.0.1', name);
      const two = await served('127.0.0.2', name);
      assert.equal(one.subjectaltname, `DNS:${name}`);
      assert.equal(one.fingerprint256, two.fingerprint256, name);
    }
    await assert.rejects(peerCertificate('127.0.0.1', LOST), /alert/);
    const access = await discovery!.access('border', BORDER, 'discovery-operator');
    const { certificates = {} } = await inActivity(() => discoveryQueries(access)['discovery.look']({}));
    assert.deepEqual(Object.keys(certificates).toSorted(), [`border.${DOMAIN}`, LOST, SHOP, WEB].toSorted());
    const { renewAt = '', notAfter = '' } = certificates[WEB] ?? {};
    const late = certificateRenewalOverdueTime(Date.parse(renewAt), Date.parse(notAfter)) / 1_000;
    const readLateMetric = async () =>
      (await Scrape.of(borders[0]!.metrics)).value(RENEWAL_OVERDUE_METRIC, { certificate: WEB });
    await until(
      'the border’s metric reports when the renewal becomes overdue',
      10,
      async () => (await readLateMetric()) === late,
      20,
    );
    const { error, failures, retryAt } = certificates[LOST]!;
    assert.match(error ?? '', /lost\.example\.test.*urn:ietf:params:acme:error:/);
    assert.equal(failures, 1);
    assert.ok(Date.parse(retryAt ?? '') > Date.now() + 60_000);
    // The backoff is skipped once the DNS record points at this zone.
    isFound = true;
    await define('web', { publicNames: [SHOP, LOST] });
    // The CA takes a minute to validate a name that it has rejected before.
    await until(
      'the certificate is ordered again',
      180,
      async () => (await stateOf(LOST)).failures === 2,
      20,
    );
  });

  test('an Ingress can answer its own challenge, as that of cert-manager does', async (t) => {
    const solver = await TestInstance.start('solver', '127.0.1.1');
    t.after(() => solver.die());
    const host = '127.0.0.1';
    const path = '/.well-known/acme-challenge/';
    const routes = [{ host, match: 'exact', path: `${path}theirs`, backend: 'solver' }];
    const entries = {
      'table/backends/solver': {
        namespace: 'a',
        service: 'solver',
        port: 80,
        policy: {},
        versions: [],
        endpoints: [solver.address],
      },
      'table/routes/a/solver': {
        namespace: 'a',
        name: 'solver',
        hosts: [host],
        routes,
        certificates: [],
        problems: [],
      },
      changed: 'added',
    };
    for (const [key, value] of Object.entries(entries))
      await root.put(`/ingress/${key}`).value(JSON.stringify(value));
    t.after(async () => {
      await root.delete().prefix('/ingress/table/');
      await root.put('/ingress/changed').value('removed');
    });
    const answer = async (token: string) =>
      (await fetch(`http://${host}:${borders[0]!.httpPort}${path}${token}`)).text();
    await until('the solver to answer', 30, async () => (await answer('theirs')).startsWith('solver\n'));
    assert.match(await answer('ours'), /^ours\.[\w-]{43}$/);
  });

  test('HTTP is redirected to HTTPS for names with a certificate, and services get forwarding headers', async () => {
    const echo = await startEcho();
    await define('echo');
    await register('echo', echo.address);
    const host = `echo.${DOMAIN}`;
    await served('127.0.0.1', host);
    const { status, text, hsts } = await httpsGet(host, '/x?y=1', {
      ...forgedForwardingHeaders('forged'),
    });
    assert.doesNotMatch(text, /forged/);
    const received = JSON.parse(text) as Record<string, string>;
    assert.deepEqual([status, hsts], [200, 'max-age=60']);
    assert.deepEqual([received['x-forwarded-proto'], received['x-forwarded-for']], ['https', '127.0.0.1']);

    assert.deepEqual(await httpGet(host, '/x?y=1'), [308, `https://${host}/x?y=1`]);
    assert.deepEqual(await httpGet('echo.elsewhere.example', '/'), [200, undefined]);

    const session = connectHttp2(`https://${host}`, {
      createConnection: () =>
        connect({ host: '127.0.0.1', port, servername: host, ca: acme!.root, ALPNProtocols: ['h2'] }),
    });
    const stream = session.request({ ':path': '/two' });
    const [headers] = (await once(stream, 'response')) as [Record<string, unknown>];
    assert.equal(headers[':status'], 200);
    session.destroy();

    const socket = connect({ host: '127.0.0.1', port, servername: host, ca: acme!.root });
    socket.write(
      `GET /socket HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${WEBSOCKET.key}\r\n\r\n`,
    );
    assert.match(String((await once(socket, 'data'))[0]), /^HTTP\/1\.1 101 /);
    socket.write('hello');
    assert.equal(String((await once(socket, 'data'))[0]), 'HELLO');
    socket.destroy();
    echo.stop();
  });

  test('the router connects to a TLS backend only if it has the zone’s certificate for that service', async () => {
    const { files } = machines[0]!;
    const pair = (name: string) => createServerKeyPair(files, authority, [`${name}.zone.local`]);
    const safe = await startTls(await pair('safe'));
    const forged = await startTls(await pair('other'));
    await define('safe', { scheme: 'https' });
    await define('forged', { scheme: 'https' });
    await register('safe', safe.address);
    await register('forged', forged.address);
    for (const name of ['safe', 'forged']) await served('127.0.0.1', `${name}.${DOMAIN}`);
    await until(
      'the service responds',
      10,
      async () => (await httpsGet(`safe.${DOMAIN}`, '/')).text === 'by TLS',
      20,
    );
    assert.equal((await httpsGet(`forged.${DOMAIN}`, '/')).status, 503);
    // Servers that are added to a running HAProxy are verified too.
    const loaded = async () => (await borders[0]!.process.loaded()).current;
    const before = await loaded();
    for (const service of ['safe', 'forged']) {
      await register(service, (service === 'safe' ? safe : forged).address, 2);
      await node.delete().key(instanceRegistrationKey(nodeOf('a'), service, 1));
      await until(
        'the first instance is out of rotation',
        10,
        async () => (await loaded())?.servers.get(`service_${service}/${service}.1`)?.isOut,
        20,
      );
    }
    assert.equal((await httpsGet(`safe.${DOMAIN}`, '/')).text, 'by TLS');
    assert.equal((await httpsGet(`forged.${DOMAIN}`, '/')).status, 503);
    assert.equal((await loaded())?.pid, before?.pid);
    safe.server.close();
    forged.server.close();
  });

  test('a certificate is renewed after two thirds of its lifetime, and no request is lost', async (t) => {
    const web = await TestInstance.start('steady', '127.0.1.2');
    t.after(() => web.die());
    await define('steady');
    await register('steady', web.address);
    const host = `steady.${DOMAIN}`;
    const first = await served('127.0.0.1', host);
    await until('the service is routed', 10, async () => (await httpsGet(host, '/')).status === 200, 20);
    const url = `https://127.0.0.1:${port}/`;
    const loads = [true, false].map((keepAlive) =>
      // The long timeout keeps slow requests on a busy host from counting as lost.
      startHttpLoadGenerator({ url, host, ca: acme!.root, rate: 10, keepAlive, timeoutMs: 60_000 }),
    );
    aheadMs = (LIFE_SECONDS * 2_000) / 3 - 60_000;
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value(BORDER);
    await sleep(2_000);
    assert.equal((await stateOf(host)).fingerprint, first.fingerprint256, 'the renewal is not due yet');
    // In real time, etcd would have expired these keys by now.
    await root.delete().prefix(RECENTLY_RENEWED_PREFIX);
    aheadMs += 60_000;
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value(BORDER);
    const { fingerprint } = await until(
      'the certificate is renewed',
      60,
      async () => {
        await sleep(200);
        const state = await stateOf(host);
        return state.fingerprint !== first.fingerprint256 && state;
      },
      20,
    );
    // With the shifted clock, the new certificate looks as old as the previous one.
    await sleep(5_000);
    assert.equal((await stateOf(host)).fingerprint, fingerprint, 'the certificate is renewed only once');
    aheadMs = 0;
    await until(
      'the new certificate is served',
      30,
      async () => {
        await sleep(200);
        return (await peerCertificate('127.0.0.1', host)).fingerprint256 === fingerprint;
      },
      20,
    );
    for (const { failed, errors, succeeded } of await Promise.all(loads.map((load) => load.stop()))) {
      assert.deepEqual([failed, errors], [0, {}]);
      assert.ok(succeeded > 50, `${succeeded} requests`);
    }
  });

  test('another border takes over ordering when the lock holder’s lease expires', async () => {
    const before = await root.get(CERTIFICATE_ORDER_LOCK_KEY).string();
    const other = Object.keys(BORDERS).find((id) => id !== before)!;
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value(other);
    await define('late');
    const one = await served('127.0.0.1', `late.${DOMAIN}`);
    assert.equal(one.fingerprint256, (await served('127.0.0.2', `late.${DOMAIN}`)).fingerprint256);
    assert.equal(await root.get(CERTIFICATE_ORDER_LOCK_KEY).string(), other);
  });

  test('a certificate is ordered again if it is from another directory, or if it is gone', async () => {
    await define('moved');
    const host = `moved.${DOMAIN}`;
    const first = await served('127.0.0.1', host);
    namedDirectory = 'https://production.example.test/directory';
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value(BORDER);
    const isReplaced = async () => (await served('127.0.0.2', host)).fingerprint256 !== first.fingerprint256;
    await until('the certificate of the new directory is served', 60, isReplaced, 20);

    // Keep the borders from ordering until the status of a deleted certificate is in place.
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value('i-0000000000000000f');
    await define('gone');
    await sleep(2_000);
    const status = { fingerprint: 'AB', renewAt: new Date(Date.now() + 3_600_000).toISOString() };
    await root.put(`${CERTIFICATE_STATUS_PREFIX}gone.${DOMAIN}`).value(JSON.stringify(status));
    await root.put(CERTIFICATE_ORDER_LOCK_KEY).value(BORDER);
    await served('127.0.0.1', `gone.${DOMAIN}`, 60_000);
  });

  /** Returns the status and `Location` header of a plain HTTP request. */
  const httpGet = (host: string, path: string): Promise<[number | undefined, string | undefined]> =>
    new Promise((resolve, reject) => {
      const to = { host: '127.0.0.1', port: borders[0]!.httpPort, path, headers: { host }, agent: false };
      const call = requestInClear(to, (response) => {
        response.resume();
        resolve([response.statusCode, response.headers.location]);
      });
      call.on('error', reject);
      call.end();
    });
});

const startTls = (pair: { readonly key: string; readonly cert: string }) =>
  listenOnPodAddress(createTlsServer(pair, (_, response) => response.end('by TLS')));
