import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { test, type TestContext } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { contextSchema } from '../../domain/context.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { deadlineMs } from '../waiting.ts';

const root = join(import.meta.dirname, '../..');

/** Starts a TLS server on `localhost` with a new CA, which it writes to `authorityFile` for use as the system's CA. */
async function serve(authorityFile: string) {
  const authority = await createSelfSignedCa(authorityProfile('etcd', 'example.com'), 1);
  writeFileSync(authorityFile, authority.certificatePem);
  const pairOf = (commonName: string, usage: 'client' | 'server') => {
    const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
      .privateKey.export({ type: 'pkcs8', format: 'pem' })
      .toString();
    const names = { commonName, dnsNames: usage === 'server' ? [commonName] : [], ipAddresses: [] };
    const cert = signCsr({
      csrPem: createSigningRequest(key, usage),
      profile: { ...names, id: usage, usages: [usage], lifetimeDays: 1 },
      authority,
      notBefore: new Date(),
      serial: newSerial(),
    });
    return { key, cert };
  };
  const own = pairOf('localhost', 'server');
  const known = { ca: authority.certificatePem, requestCert: true, rejectUnauthorized: false };
  const server = createSecureServer({ ...own, ...known });
  server.listen(0, 'localhost');
  await once(server, 'listening');
  return { server, client: pairOf('prod', 'client') };
}

const DIALERS = [
  ['a client', "import { Connection as Dialer } from '@temporalio/client';"],
  ['a worker', "import { NativeConnection as Dialer } from '@temporalio/worker';"],
] as const;

/** Connects with a context's settings and returns what the server sees of the first request, if one arrives. */
async function firstRequest(t: TestContext, connection: string, withCertificate: boolean) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-tls-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authorityFile = join(folder, 'system.pem');
  const { server, client } = await serve(authorityFile);
  t.after(() => server.close());
  const put = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const files = { certFile: put('client.crt', client.cert), keyFile: put('client.key', client.key) };
  const temporal = {
    address: `localhost:${(server.address() as AddressInfo).port}`,
    namespace: 'none',
    ...(withCertificate ? { tls: files, apiKeyFile: put('api.key', 'the-key\n') } : { tls: {} }),
  };
  const script = `${connection}
    import { temporalConnectionOptions } from './connections/temporal.ts';
    const options = temporalConnectionOptions({ temporal: ${JSON.stringify(temporal)} });
    await Dialer.connect({ ...options, connectTimeout: 5_000 });`;
  const env = { ...process.env, SSL_CERT_FILE: authorityFile };
  const received = once(server, 'stream').then(([stream, headers]) => {
    const { session } = (stream as ServerHttp2Stream).on('error', () => 'it was killed');
    assert.ok(session);
    const socket = session.socket as TLSSocket;
    return {
      authorized: socket.authorized,
      name: socket.getPeerCertificate().subject?.CN,
      key: (headers as IncomingHttpHeaders).authorization,
    };
  });
  const dialer = execFile(process.execPath, ['--input-type=module', '--eval', script], { cwd: root, env });
  const ended = once(dialer, 'exit').then(() => undefined);
  const found = await Promise.race([received, ended]);
  dialer.kill('SIGKILL');
  await ended;
  return found;
}

for (const [who, connection] of DIALERS) {
  test(`with "tls: {}", ${who} trusts the system's CAs`, { timeout: deadlineMs(60) }, async (t) => {
    assert.deepEqual(await firstRequest(t, connection, false), {
      authorized: false,
      name: undefined,
      key: undefined,
    });
  });

  test(
    `${who} sends the client certificate and API key from its context`,
    { timeout: deadlineMs(60) },
    async (t) => {
      const expected = { authorized: true, name: 'prod', key: 'Bearer the-key' };
      assert.deepEqual(await firstRequest(t, connection, true), expected);
    },
  );
}

test('requires TLS for an API key, and for a remote Temporal server unless "plaintext" is set', () => {
  const context = (temporal: object) =>
    contextSchema
      .safeParse({
        temporal: { namespace: 'prod', ...temporal },
        aws: { region: 'eu-central-1' },
        store: { bucket: 'store' },
        environment: { name: 'prod', domain: 'prod.example.com' },
      })
      .error?.issues.map(({ path, message }) => `${path.join('.')}: ${message}`);
  const address = 'temporal.example.com:7233';
  assert.match(
    String(context({ address })),
    /^temporal\.tls: TLS settings \("{}" for the defaults\): access to Temporal gives full control/,
  );
  const keyed = { address: '127.0.0.1:7233', apiKeyFile: 'api.key' };
  assert.match(String(context(keyed)), /^temporal\.tls: TLS settings \("{}" for the defaults\): an API key/);
  for (const right of [{ address, tls: {} }, { address, plaintext: true }, { address: '127.0.0.1:7233' }])
    assert.equal(context(right), undefined, JSON.stringify(right));
});
