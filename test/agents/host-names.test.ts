/** Tests that the image's HAProxy routes every spelling of a host name the same way. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type Server } from 'node:http';
import { get as getTls } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import { InstalledCertificates } from '../../agents/https/installed.ts';
import { readRouterHttpsSettings } from '../../agents/router/https.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import type { ServiceRoute } from '../../domain/discovery/values.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { until } from '../waiting.ts';
import { createServerKeyPair } from './acme-fixture.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { DOMAIN, machineConfig, makeRoot } from './machine-fixture.ts';

const PLAIN = 'www.example.test';
const SECURE = 'shop.example.test';
const BY_WILDCARD = `web.${DOMAIN}`;

const root = makeRoot(machineConfig('border'));
let backend: Server;
let haproxy: ChildProcess;
let httpPort: number;
let httpsPort: number;
let ca: string;

before(async () => {
  const { files } = root;
  backend = createServer((_, response) => response.end('web')).listen(0, '127.0.0.1');
  await once(backend, 'listening');
  [httpPort, httpsPort] = [await findFreeLocalPort(), await findFreeLocalPort()];
  const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 1);
  ca = authority.certificatePem;
  for (const name of [SECURE, `*.${DOMAIN}`]) {
    const { key, cert } = await createServerKeyPair(files, authority, [name]);
    new InstalledCertificates(files, '/https').write(name, `${cert}${key}`);
  }
  const hosts = { 1: `127.0.0.1:${(backend.address() as AddressInfo).port}` };
  const web: ServiceRoute = { scheme: 'http', names: [PLAIN, SECURE], hosts };
  const config = renderHaproxy(new Map([['web', web]]), {
    statsSocket: files.at('/stats'),
    bind: '127.0.0.1',
    httpPort,
    https: readRouterHttpsSettings(
      { folder: files.at('/https'), port: httpsPort, hstsSeconds: 0 },
      undefined,
    ),
  });
  writeFileSync(files.at('/haproxy.cfg'), config);
  const program = await obtainToolByName('haproxy');
  haproxy = spawn(program, ['-db', '-f', files.at('/haproxy.cfg')], { stdio: 'ignore' });
  await until('HAProxy to route', 30, async () => (await overHttp(PLAIN)) === '200 web', 50);
});
after(() => {
  haproxy.kill();
  backend.close();
  root.remove();
});

async function summary(request: ReturnType<typeof get>): Promise<string> {
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}${response.headers.location ?? ''}`;
}

const overHttp = (host: string): Promise<string> =>
  summary(get({ host: '127.0.0.1', port: httpPort, path: '/a?b=c', agent: false, headers: { host } }));

const overHttps = (host: string, servername: string): Promise<string> =>
  summary(getTls({ host: '127.0.0.1', port: httpsPort, agent: false, headers: { host }, servername, ca }));

const spellings = (name: string): string[] => [
  name,
  `${name}.`,
  name.toUpperCase(),
  `${name.toUpperCase()}.`,
];
const withPorts = (name: string, port: number): string[] =>
  spellings(name).flatMap((host) => [host, `${host}:${port}`]);

test('a public name is routed with a trailing dot, a port and in upper case', async () => {
  for (const host of withPorts(PLAIN, 80)) assert.equal(await overHttp(host), '200 web', host);
  assert.equal(await overHttp(`${PLAIN}.other.`), '404 no such service');
});

test('each spelling of a name with a certificate is redirected to the same HTTPS address', async () => {
  for (const name of [SECURE, BY_WILDCARD])
    for (const host of withPorts(name, 80))
      assert.equal(await overHttp(host), `308 https://${name}/a?b=c`, host);
});

test('each spelling in SNI gets the certificate, and a name without one still gets none', async () => {
  for (const name of [SECURE, BY_WILDCARD])
    for (const servername of spellings(name))
      assert.equal(await overHttps(`${servername}:443`, servername), '200 web', servername);
  await assert.rejects(overHttps(`${PLAIN}.`, `${PLAIN}.`), /unrecognized name/);
});
