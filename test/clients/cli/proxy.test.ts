/**
 * Tests outbound clients behind a forward proxy. The proxy routes `.test` names to this file's own server and connects
 * to nothing else, so a request for such a name succeeds only if it uses the proxy.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, type AddressInfo } from 'node:net';
import { after, before, beforeEach, test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { Server as GrpcServer, ServerCredentials } from '@grpc/grpc-js';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { createAwsClients as connectAws } from '../../../activities/cloud/aws/clients.ts';
import { deregisterOAuth2Client } from '../../../activities/pki/oauth2-clients.ts';
import { createSelfSignedCa } from '../../../activities/pki/authority.ts';
import { connectEtcd } from '../../../activities/cloud/etcd/client.ts';
import { sendNotification } from '../../../clients/notify/send.ts';
import { FileHashes } from '../../../planning/recipes/hashes.ts';
import { fetchRemoteFile } from '../../../planning/recipes/sources.ts';
import { SlackBot } from '../../../clients/slack/bot.ts';
import { withAws } from '../../../connections/aws.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { awsConnectionOf } from '../../../connections/roles.ts';
import { getServiceQuota } from '../../../connections/service-quotas.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { inSpan, startTracing } from '../../../connections/tracing.ts';
import { authorityProfile } from '../../../domain/pki/authorities.ts';
import { definePrebuiltPackage } from '../../../toolchain/release.ts';
import type { BuildContext } from '../../../toolchain/tool.ts';
import { createServerKeyPair } from '../../agents/acme-fixture.ts';
import { DOMAIN, machineConfig, makeRoot } from '../../agents/machine-fixture.ts';

const HOST = 'outside.test';
const root = makeRoot(machineConfig('border'));
const servers: Server[] = [];
/** The requests that the proxy received, and those that reached a server. */
let proxied: string[];
let served: string[];
let proxyUrl: string;
let directUrl: string;
let ca: string;

const STS_ANSWER = (action: string, result: string): string =>
  `<${action}Response><${action}Result>${result}</${action}Result></${action}Response>`;
const KEYS = { accessKeyId: 'AKIAEXAMPLE', secretAccessKey: 'secret' };

const respond: RequestListener = (request, response) => {
  const { pathname } = new URL(request.url ?? '', 'http://any');
  let body = '';
  request.on('data', (part: Buffer) => (body += part.toString()));
  request.on('end', () => {
    served.push(`${request.method} ${pathname}`);
    if (request.method === 'DELETE') return response.writeHead(204).end();
    if (pathname === '/redirect') return response.writeHead(302, { location: `${directUrl}/file` }).end();
    if (pathname === '/file') return response.end('file');
    if (pathname.startsWith('/bucket/')) return response.end();
    if (body.includes('=GetCallerIdentity'))
      return response.end(STS_ANSWER('GetCallerIdentity', '<Account>1</Account>'));
    if (body.includes('=AssumeRole')) {
      const keys =
        '<AccessKeyId>A</AccessKeyId><SecretAccessKey>S</SecretAccessKey><SessionToken>T</SessionToken>';
      const expiration = '<Expiration>2099-01-01T00:00:00Z</Expiration>';
      return response.end(STS_ANSWER('AssumeRole', `<Credentials>${keys}${expiration}</Credentials>`));
    }
    const roleCredentials = { ...KEYS, sessionToken: 'T', expiration: Date.now() + 3_600_000 };
    return response.end(
      JSON.stringify({ ok: false, error: 'invalid_auth', Quota: { Value: 5 }, roleCredentials }),
    );
  });
};

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

before(async () => {
  const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 1);
  ca = authority.certificatePem;
  setDefaultCACertificates([ca]);
  const tlsPort = await listen(
    createTlsServer(await createServerKeyPair(root.files, authority, [HOST, `*.${HOST}`]), respond),
  );
  const plainPort = await listen(createServer(respond));
  directUrl = `http://127.0.0.1:${plainPort}`;
  const proxy = createServer((request, response) => {
    proxied.push(`${request.method} ${request.url}`);
    respond(request, response);
  }).on('connect', (request, socket) => {
    const [, credentials = ''] = request.headers['proxy-authorization']?.split(' ') ?? [];
    proxied.push(`CONNECT ${request.url} ${atob(credentials)}`.trim());
    const upstream = connect(
      request.url?.endsWith(':80') === true ? plainPort : tlsPort,
      '127.0.0.1',
    ).unref();
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(upstream).pipe(socket);
    for (const each of [socket, upstream]) each.on('error', () => undefined);
    after(() => socket.destroy());
  });
  proxyUrl = `http://127.0.0.1:${await listen(proxy)}`;
});
after(() => {
  for (const server of servers) server.close().closeAllConnections();
  root.remove();
});
beforeEach(() => {
  [proxied, served] = [[], []];
  for (const name of Object.keys(process.env))
    if (/_proxy$|^OTEL_|^AWS_/i.test(name)) delete process.env[name];
  Object.assign(process.env, {
    HTTPS_PROXY: proxyUrl,
    http_proxy: proxyUrl,
    AWS_EC2_METADATA_DISABLED: 'true',
  });
});

const notify = (slackUrl: string): Promise<void> =>
  sendNotification(
    { slackUrl } as Parameters<typeof sendNotification>[0],
    { environment: 'dev', text: 'hello' } as Parameters<typeof sendNotification>[1],
  );

const contextOf = (aws: Partial<ZonewrightContext['aws']>): ZonewrightContext =>
  ({ name: 'dev', aws: { region: 'us-east-1', credentials: KEYS, ...aws } }) as ZonewrightContext;

test('notifications go through the proxy, with its credentials, and to loopback directly', async () => {
  await notify(`http://hooks.${HOST}/a`);
  process.env['https_proxy'] = proxyUrl.replace('//', '//user:p%40ss@');
  await notify(`https://hooks.${HOST}/b`);
  await notify(`${directUrl}/c`);
  assert.deepEqual(proxied, [`POST http://hooks.${HOST}/a`, `CONNECT hooks.${HOST}:443 user:p@ss`]);
  assert.deepEqual(served, ['POST /a', 'POST /b', 'POST /c']);
});

test('a recipe download re-evaluates the proxy rules after a redirect', async () => {
  const cache = root.files.at('/cache');
  const sha256 = createHash('sha256').update('file').digest('hex');
  const means = { cache, hashes: await FileHashes.open(cache) };
  const path = await fetchRemoteFile(`https://files.${HOST}/redirect`, sha256, means, 'files[0]');
  assert.equal(readFileSync(path, 'utf8'), 'file');
  assert.deepEqual(proxied, [`CONNECT files.${HOST}:443`]);
});

test('a download of a tool follows the same rules, and falls back to http_proxy', async () => {
  delete process.env['HTTPS_PROXY'];
  delete process.env['ZONEWRIGHT_RELEASE_DOWNLOADS'];
  const sha256 = createHash('sha256').update('file').digest('hex');
  const tool = definePrebuiltPackage('tool', '1', () => [
    { url: `https://tools.${HOST}/redirect`, sha256, to: 'tool' },
  ]);
  await tool.make(root.files.at('/tool'), { report: () => undefined } as unknown as BuildContext, '/tool');
  assert.equal(root.files.read('/tool/tool'), 'file');
  assert.deepEqual(proxied, [`CONNECT tools.${HOST}:443`]);
});

test("the AWS clients of commands, a role's session and Service Quotas go through the proxy", async () => {
  const roles = { aws: 'arn:aws:iam::111111111111:role/aws' };
  const context = contextOf({ endpoint: `https://aws.${HOST}`, roles });
  const quota = await withAws(
    context,
    async (aws) => {
      assert.equal((await aws.sts.send(new GetCallerIdentityCommand())).Account, '1');
      return getServiceQuota(aws, context, { ServiceCode: 'ec2', QuotaCode: 'L-1' });
    },
    'aws',
  );
  assert.equal(quota, 5);
  assert.ok(served.length >= 3);
  assert.deepEqual(new Set(proxied), new Set([`CONNECT aws.${HOST}:443`]));
});

test('credentials from IAM Identity Center come through the proxy', async () => {
  const home = root.files.at('/home');
  const startUrl = `https://start.${HOST}`;
  mkdirSync(`${home}/.aws/sso/cache`, { recursive: true });
  const token = { accessToken: 'token', expiresAt: '2099-01-01T00:00:00Z' };
  writeFileSync(
    `${home}/.aws/sso/cache/${createHash('sha1').update(startUrl).digest('hex')}.json`,
    JSON.stringify(token),
  );
  const profile = `sso_start_url=${startUrl}\nsso_region=us-east-1\nsso_account_id=111111111111\nsso_role_name=admin`;
  writeFileSync(`${home}/.aws/config`, `[profile sso]\n${profile}\n`);
  Object.assign(process.env, { HOME: home, AWS_ENDPOINT_URL_SSO: `https://sso.${HOST}` });
  const context = { name: 'dev', aws: { region: 'us-east-1', endpoint: directUrl, profile: 'sso' } };
  await withAws(context as ZonewrightContext, ({ sts }) => sts.send(new GetCallerIdentityCommand()));
  assert.deepEqual(proxied, [`CONNECT sso.${HOST}:443`]);
});

test('the AWS clients of workers go through the proxy, reuse connections, and send large uploads the same way', async () => {
  for (const endpoint of [`https://aws.${HOST}`, `http://aws.${HOST}`, directUrl]) {
    const { sts, s3 } = connectAws({ ...awsConnectionOf(contextOf({ endpoint })), requestTimeoutMs: 10_000 });
    for (let count = 0; count < 2; count += 1) await sts.send(new GetCallerIdentityCommand());
    await s3.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'large', Body: Buffer.alloc(3 * 2 ** 20) }));
    s3.destroy();
  }
  assert.equal(served.length, 9);
  const plain = `http://aws.${HOST}/`;
  assert.deepEqual(proxied, [
    `CONNECT aws.${HOST}:443`,
    `POST ${plain}`,
    `POST ${plain}`,
    `CONNECT aws.${HOST}:80`,
  ]);
});

test('an OpenID provider is reached through the proxy, and verified by its own CA', async (t) => {
  setDefaultCACertificates([]);
  t.after(() => setDefaultCACertificates([ca]));
  await deregisterOAuth2Client(`https://id.${HOST}/clients/1`, 'token', ca);
  assert.deepEqual(proxied, [`CONNECT id.${HOST}:443`]);
});

test('the Slack bot calls Slack through the proxy', async () => {
  const settings = {
    botToken: 'xoxb-1',
    apiUrl: `https://slack.${HOST}/api/`,
    policy: { channel: 'C1' },
    delivery: { kind: 'socket', appToken: 'xapp-1' },
  };
  const bot = new SlackBot({
    settings,
    session: {},
    log: () => undefined,
  } as unknown as ConstructorParameters<typeof SlackBot>[0]);
  await assert.rejects(bot.start(), (error: Error) => String(error.cause).includes('invalid_auth'));
  assert.deepEqual([proxied, served], [[`CONNECT slack.${HOST}:443`], ['POST /api/auth.test']]);
});

test('traces go through the proxy, and to a collector on loopback directly', async (t) => {
  const { trace } = await import('@opentelemetry/api');
  setDefaultCACertificates([]);
  t.after(() => setDefaultCACertificates([ca]));
  root.files.write({ path: '/collector-ca.pem', text: ca });
  process.env['OTEL_EXPORTER_OTLP_CERTIFICATE'] = root.files.at('/collector-ca.pem');
  for (const endpoint of [`https://traces.${HOST}`, directUrl]) {
    process.env['OTEL_EXPORTER_OTLP_ENDPOINT'] = endpoint;
    const stop = await startTracing('test');
    await inSpan('span', {}, () => Promise.resolve());
    await stop();
    trace.disable();
  }
  assert.deepEqual(proxied, [`CONNECT traces.${HOST}:443`]);
  assert.deepEqual(served, ['POST /v1/traces', 'POST /v1/traces']);
});

test('gRPC clients of Temporal and etcd ignore the proxy', async (t) => {
  process.env['https_proxy'] = proxyUrl;
  const grpc = new GrpcServer();
  t.after(() => grpc.forceShutdown());
  const bind = promisify(grpc.bindAsync.bind(grpc));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  const temporal = { address: `127.0.0.1:${port}`, namespace: 'dev' };
  const connecting = connectTemporal({ name: 'dev', temporal } as ZonewrightContext);
  await connecting.then(({ connection }) => connection.close());
  const { path } = await createServerKeyPair(
    root.files,
    await createSelfSignedCa(authorityProfile('etcd', DOMAIN), 1),
    ['etcd'],
  );
  const certFile = `${path}.crt`;
  const keyFile = `${path}.key`;
  const etcd = connectEtcd(
    { endpoints: [], caFile: certFile, certFile, keyFile },
    [`https://127.0.0.1:${port}`],
    500,
  );
  await assert.rejects(etcd.maintenance.status());
  etcd.close();
  assert.deepEqual(proxied, []);
});
