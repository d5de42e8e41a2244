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
import { signingRequest } from '../../agents/host/key-pairs.ts';
import { contextSchema } from '../../domain/context.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';

const root = join(import.meta.dirname, '../..');

/** A server on `localhost` that takes clients of its own authority, whom only the system of this computer is told of. */
async function serve(authorityFile: string) {
  const authority = await createSelfSignedCa(authorityProfile('etcd', 'example.com'), 1);
  writeFileSync(authorityFile, authority.certificatePem);
  const pairOf = (commonName: string, usage: 'client' | 'server') => {
    const key = generateKeyPairSync('rsa', { modulusLength: 2048 })
      .privateKey.export({ type: 'pkcs8', format: 'pem' })
      .toString();
    const names = { commonName, dnsNames: usage === 'server' ? [commonName] : [], ipAddresses: [] };
    const cert = signCsr({
      csrPem: signingRequest(key, usage),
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

/** What a server sees first of who dials it as a context says; nothing where nobody comes. */
async function seen(t: TestContext, connection: string, withCertificate: boolean) {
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
    import { connectionOptions } from './connections/temporal.ts';
    const options = connectionOptions({ temporal: ${JSON.stringify(temporal)} });
    await Dialer.connect({ ...options, connectTimeout: 5_000 });`;
  const env = { ...process.env, SSL_CERT_FILE: authorityFile };
  const came = once(server, 'stream').then(([stream, headers]) => {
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
  const found = await Promise.race([came, ended]);
  dialer.kill('SIGKILL');
  await ended;
  return found;
}

for (const [who, connection] of DIALERS) {
  test(`with "tls: {}" ${who} trusts the authorities of the system`, { timeout: 60_000 }, async (t) => {
    assert.deepEqual(await seen(t, connection, false), {
      authorized: false,
      name: undefined,
      key: undefined,
    });
  });

  test(`${who} shows the certificate and the API key of its context`, { timeout: 60_000 }, async (t) => {
    const expected = { authorized: true, name: 'prod', key: 'Bearer the-key' };
    assert.deepEqual(await seen(t, connection, true), expected);
  });
}

test('without TLS only a Temporal of this computer is dialled, unless the context says that it may be', () => {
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
  assert.match(String(context({ address })), /^temporal\.tls: "{}" at least: whoever reaches/);
  const keyed = { address: '127.0.0.1:7233', apiKeyFile: 'api.key' };
  assert.match(String(context(keyed)), /^temporal\.tls: "{}" at least: a key/);
  for (const right of [{ address, tls: {} }, { address, plaintext: true }, { address: '127.0.0.1:7233' }])
    assert.equal(context(right), undefined, JSON.stringify(right));
});
