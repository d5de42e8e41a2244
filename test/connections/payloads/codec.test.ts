/** The payload codec, its keys and settings, and the codec server. None of these tests needs Temporal or AWS. */
import { ApplicationFailure, defaultPayloadConverter, TimeoutFailure } from '@temporalio/common';
import assert from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { serveCodec, type CodecServerOptions } from '../../../clients/codec-server.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { EncryptionCodec } from '../../../connections/payloads/codec.ts';
import { failureConverter } from '../../../connections/payloads/failure-converter.ts';
import { createFilePayloadKey, loadPayloadCodec } from '../../../connections/payloads/keys.ts';
import { contextSchema } from '../../../domain/context.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { accountStackTemplate } from '../../../domain/iam/account-stack.ts';
import { workerPolicy } from '../../../domain/iam/worker-policies.ts';
import { parse } from '../../../domain/input/parse.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../../sandbox/zone-proxy-certificate.ts';
import { createTestUser } from '../../clients/cli/cli.ts';

const UI = 'https://temporal.example.com';
const PASSWORD = 'a-password-of-the-codec-server';
const file = {
  temporal: { address: '127.0.0.1:1', namespace: 'prod', ui: `${UI}/ui/` },
  aws: { region: 'eu-central-1' },
  store: { bucket: 'store' },
  environment: { name: 'prod', domain: 'prod.example.com' },
};
const context: ZonewrightContext = { name: 'prod', ...file };
const OLD = 'key-00000000000a';
const NEW = 'key-00000000000b';
const KEYS = new Map([
  [OLD, Buffer.alloc(32, 1)],
  [NEW, Buffer.alloc(32, 2)],
]);
const codec = new EncryptionCodec('prod', KEYS, NEW);
const plain = defaultPayloadConverter.toPayload({ zone: 'zone03' });

test('decrypts the payloads of every key, and passes plain payloads through', async () => {
  const old = await new EncryptionCodec('prod', KEYS, OLD).encode([plain]);
  const encrypted = await codec.encode([plain, plain, defaultPayloadConverter.toPayload(undefined)]);
  assert.notDeepEqual(encrypted[0]?.data, encrypted[1]?.data);
  assert.doesNotMatch(Buffer.from(encrypted[0]?.data ?? []).toString(), /zone03|json/);
  const decoded = await codec.decode([plain, ...old, ...encrypted]);
  assert.deepEqual(
    decoded.map((payload) => defaultPayloadConverter.fromPayload(payload)),
    [...Array.from({ length: 4 }, () => ({ zone: 'zone03' })), undefined],
  );
  assert.deepEqual(await new EncryptionCodec('prod', KEYS).encode([plain]), [plain]);
});

test("leaves another codec's payload alone, so that a workflow can refuse such a signal", async () => {
  const metadata = { encoding: Buffer.from('binary/encrypted'), 'encryption-key-id': Buffer.from('theirs') };
  assert.deepEqual(await codec.decode([{ metadata }]), [{ metadata }]);
});

test('still decrypts a payload in the first stored format', async () => {
  const metadata = { encoding: Buffer.from('binary/encrypted'), 'encryption-key-id': Buffer.from(NEW) };
  const data = Buffer.from(
    '/Ge24voOZ+91F0qBctWVC3+2TiIzjj6qj7gLwliuhh51KjhrntALbV1RJrHoeEAOjZvvDfaPG/R+mdqDSmntsTyrIGfzwuGc6xCVbQl5mw92gnk=',
    'base64',
  );
  const [decoded = assert.fail()] = await codec.decode([{ metadata, data }]);
  assert.deepEqual(defaultPayloadConverter.fromPayload(decoded), { zone: 'zone03' });
});

test('refuses a payload that was changed, cut or encrypted with an unknown key', async () => {
  const [payload = assert.fail()] = await codec.encode([plain]);
  const data = Buffer.from(payload.data ?? []);
  const flipped = [0, 30, data.length - 1].map((at) =>
    data.map((byte, index) => (index === at ? byte ^ 1 : byte)),
  );
  for (const changed of [...flipped, data.subarray(0, -1), data.subarray(0, 5), Buffer.alloc(0)])
    await assert.rejects(codec.decode([{ ...payload, data: changed }]), /damaged or changed/);
  await assert.rejects(
    new EncryptionCodec('other').decode([payload]),
    /key "key-00000000000b" is not in .* context "other"/,
  );
});

test("hides a failure's text, and restores it even below a timeout", () => {
  const cause = failureConverter.errorToFailure(
    ApplicationFailure.create({ message: 'private', type: 'Broken', cause: new Error('private too') }),
    defaultPayloadConverter,
  );
  assert.deepEqual(
    [cause.message, cause.stackTrace, cause.cause?.message],
    ['Encoded failure', '', 'Encoded failure'],
  );
  const SCHEDULE_TO_CLOSE = 3;
  const timeout = { message: 'timeout', timeoutFailureInfo: { timeoutType: SCHEDULE_TO_CLOSE }, cause };
  const error = failureConverter.failureToError(timeout, defaultPayloadConverter);
  assert.ok(error instanceof TimeoutFailure);
  // A workflow can convert the same error more than once.
  for (let times = 0; times < 2; times += 1) {
    const again = failureConverter.errorToFailure(error, defaultPayloadConverter);
    assert.equal(again.cause?.message, 'Encoded failure');
    assert.equal(reasonOf(failureConverter.failureToError(again, defaultPayloadConverter)), 'private');
  }
  assert.equal(reasonOf(error), 'private');
});

test('a key file is private, is never overwritten, and must match its id', async (t) => {
  const { folder } = createTestUser(t);
  const key = await createFilePayloadKey(join(folder, 'a.key'));
  const other = await createFilePayloadKey(join(folder, 'b.key'));
  assert.equal(statSync(join(folder, 'a.key')).mode & 0o777, 0o600);
  await assert.rejects(createFilePayloadKey(join(folder, 'a.key')), /Cannot create the key file/);
  const load = (name: string) =>
    loadPayloadCodec({ ...context, payloadEncryption: { keys: [{ id: key.id, file: join(folder, name) }] } });
  assert.deepEqual((await load('a.key')).keyIds, [key.id]);
  await assert.rejects(load('b.key'), new RegExp(`"${key.id}" .*b.key": the key there is "${other.id}"`));
  await assert.rejects(load('none.key'), /Cannot load payload key .* from file ".*none.key"/);
  writeFileSync(join(folder, 'text.key'), 'hunter2');
  await assert.rejects(load('text.key'), /the key there is not 32 bytes in base64$/);
});

test('a context with inconsistent encryption settings is refused', () => {
  const key = { id: OLD, file: 'a.key' };
  for (const [payloadEncryption, message] of [
    [{ keys: [key], encryptWith: OLD }, /zoneProxy.*borders get no key/],
    [{ keys: [key], encryptWith: NEW }, /encryptWith.*one of "keys"/],
    [{ keys: [key, key] }, /keys\[1\]\.id.*only once/],
    [{ keys: [{ id: OLD }] }, /either "file", or both/],
    [{ keys: [{ ...key, encryptedKey: 'AAAA' }] }, /either "file", or both/],
  ] as const)
    assert.throws(() => parse(contextSchema, { ...file, payloadEncryption }, 'the context'), message);
  assert.ok(parse(contextSchema, { ...file, payloadEncryption: { keys: [key] } }, 'the context'));
});

test('the account stack lets every worker, and no machine, decrypt a payload key in KMS', () => {
  const place = { region: 'eu-central-1', accountId: '123456789012', bucket: 'b'.repeat(63) };
  const payloadKmsKeys = ['a', 'b'].map((id) => `arn:aws:kms:eu-central-1:123456789012:key/${id.repeat(36)}`);
  const spec = { ...place, domain: 'prod.example.com', present: [] };
  assert.equal(accountStackTemplate(spec).Resources['WorkflowsRole'], undefined);
  const { Resources } = accountStackTemplate({ ...spec, payloadKmsKeys });
  const statement = {
    Effect: 'Allow',
    Action: ['kms:Decrypt'],
    Resource: payloadKmsKeys,
    Condition: { StringEquals: { 'kms:EncryptionContext:purpose': 'zonewright-payloads' } },
  };
  for (const role of ['Workflows', 'Aws', 'Pki', 'Keeper', 'ZoneProxy']) {
    const attached = Resources[`${role}Role`]?.Properties['ManagedPolicyArns'] as { Ref: string }[];
    const documents = attached.map(
      ({ Ref }) => Resources[Ref]?.Properties['PolicyDocument'] as { Statement: object[] },
    );
    assert.ok(documents.every((document) => JSON.stringify(document).length <= 6_144));
    const statements = documents.flatMap(({ Statement }) => Statement);
    assert.deepEqual(role === 'Workflows' ? statements : statements.slice(-1), [statement], role);
  }
  assert.deepEqual(workerPolicy('zone', { ...place, payloadKmsKeys }), workerPolicy('zone', place));
});

/** Starts a codec server, and returns a function that sends it a request. */
async function startServer(t: TestContext, options: Partial<CodecServerOptions> = {}) {
  const { server, url } = await serveCodec({ context, codec, listen: '127.0.0.1:0', ...options });
  t.after(() => server.close().closeAllConnections());
  return async (path: string, more: RequestOptions = {}, body = '{}') => {
    const send = options.tls === undefined ? httpRequest : httpsRequest;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = send(url + path, { method: 'POST', ca: options.tls?.cert, ...more }, resolve);
      sent.on('error', reject).end(more.method === undefined ? body : undefined);
    });
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
}

test('the codec server encodes and decodes, and explains a bad request', async (t) => {
  const send = await startServer(t);
  const payloads = [
    { metadata: { encoding: btoa('json/plain') }, data: btoa('"hello"') },
    { metadata: { encoding: btoa('binary/null') } },
  ];
  const encoded = await send('/encode', {}, JSON.stringify({ payloads }));
  assert.ok(encoded.body.includes(btoa('binary/encrypted')));
  assert.deepEqual(JSON.parse((await send('/decode', {}, encoded.body)).body), { payloads });
  const unknownKey = await send('/decode', {}, encoded.body.replaceAll(btoa(NEW), btoa('key-00000000000c')));
  assert.match(`${unknownKey.status} ${unknownKey.body}`, /^400 .*"key-00000000000c" is not in/);
  for (const body of ['', '[]', '{"payloads":[1]}'])
    assert.equal((await send('/decode', {}, body)).status, 400);
  assert.equal((await send('/other')).status, 404);
  assert.equal((await send('/decode', { method: 'GET' })).status, 405);
  assert.equal((await send('/encode', { headers: { 'x-namespace': 'other' } })).status, 403);
});

test("the codec server serves no site but the context's UI", async (t) => {
  const send = await startServer(t);
  const preflight = await send('/decode', { method: 'OPTIONS', headers: { origin: UI } });
  assert.deepEqual([preflight.status, preflight.headers['access-control-allow-origin']], [204, UI]);
  for (const headers of [{ origin: 'https://example.org' }, { origin: 'null' }, { host: 'example.org' }]) {
    const refused = await send('/decode', { headers });
    assert.deepEqual([refused.status, refused.headers['access-control-allow-origin']], [403, undefined]);
  }
});

test('the codec server needs a password and TLS on any address but loopback', async (t) => {
  await assert.rejects(startServer(t, { listen: '0.0.0.0:0', plaintext: true }), /without authentication/);
  await assert.rejects(startServer(t, { listen: '0.0.0.0:0', password: PASSWORD }), /without TLS/);
  await assert.rejects(startServer(t, { password: 'short' }), /too short/);
  await assert.rejects(startServer(t, { listen: '8888' }), /Cannot listen at "8888"/);
  const { folder } = createTestUser(t);
  createZoneProxyCertificate(folder, '127.0.0.1');
  const { certFile, keyFile } = zoneProxyFiles(folder);
  const send = await startServer(t, {
    password: PASSWORD,
    tls: { cert: readFileSync(certFile), key: readFileSync(keyFile) },
  });
  const statusWith = async (authorization: string) =>
    (await send('/decode', { headers: { authorization } })).status;
  const wrong = ['', 'Bearer wrong', `Basic ${btoa(`${PASSWORD}:`)}`];
  const right = [`Bearer ${PASSWORD}`, `Basic ${btoa(`alice:${PASSWORD}`)}`];
  assert.deepEqual(await Promise.all([...wrong, ...right].map(statusWith)), [401, 401, 401, 200, 200]);
  assert.match((await send('/', { method: 'GET' })).headers['www-authenticate'] ?? '', /^Basic /);
});
