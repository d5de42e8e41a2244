/** What the router serves, and which connections a drain waits for. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, credentials } from '@grpc/grpc-js';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const METHOD = ['/test.Echo/Say', (text) => Buffer.from(text), String];

test('a gRPC client loses neither a call nor an open stream during a roll', async (t) => {
  const service = new HollowService(lab, 'echo', 2, 'grpc');
  await service.deploy('grpc-1');
  const options = {
    'grpc.default_authority': 'echo.example.com',
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
  };
  const client = new Client(new URL(service.url).host, credentials.createInsecure(), options);
  t.after(() => client.close());
  const images = new Set();
  const say = (text) =>
    new Promise((resolve) => {
      client
        .makeUnaryRequest(...METHOD, text, (error, answer) => resolve(error?.message ?? answer))
        .on('metadata', (headers) => images.add(headers.get('image')[0]));
    });
  assert.equal((await say('x'.repeat(3_000_000))).length, 3_000_000);
  const stream = client.makeBidiStreamRequest(...METHOD);
  const exchange = async (text) => {
    stream.write(text);
    assert.deepEqual(await once(stream, 'data'), [text]);
  };
  await exchange('before');
  const calls = [];
  const timer = setInterval(() => calls.push(say('hello')), 20);
  t.after(() => clearInterval(timer));
  const handle = await service.roll('grpc-2', { options: { soakSeconds: 1 } });
  await untilSoaking(handle);
  await sleep(3_000);
  await exchange('while draining');
  assert.equal((await once(stream.end(), 'status'))[0].code, 0);
  assert.deepEqual((await handle.result()).cut, []);
  clearInterval(timer);
  assert.deepEqual(
    [new Set(await Promise.all(calls)), images],
    [new Set(['hello']), new Set(['web:grpc-1', 'web:grpc-2'])],
  );
});

test('the limits for headers and for a silent instance can be set', async () => {
  const service = new HollowService(lab, 'limits', 1);
  const statusWith = async (kib) =>
    (await fetch(service.url, { headers: { cookie: 'c'.repeat(kib * 1_024), connection: 'close' } })).status;
  await service.deploy('1');
  assert.deepEqual([await statusWith(63), await statusWith(70)], [200, 400]);
  await service.deploy('1', { router: { max_header_kib: 128 } });
  assert.equal(await statusWith(127), 200);
  // The route guard's own requests would stop this release.
  const strategy = { synthetic_requests: false };
  await service.deploy('hanging', { router: { response_timeout_seconds: 1 }, strategy });
  assert.equal(await statusWith(1), 504);
});

test('a drain waits for the connections to its own instances, and for no others', async (t) => {
  const chat = new HollowService(lab, 'chat', 1);
  const other = new HollowService(lab, 'other', 1);
  await chat.deploy('1');
  const held = (await fetch(`${chat.url}hold`, { signal: t.signal })).text().catch(() => 'cut');
  // A new service reloads HAProxy, so the connection stays in an old process.
  await other.deploy('1');
  assert.deepEqual((await (await other.deploy('2')).result()).cut, []);
  assert.equal((await (await chat.deploy('2', { drain_seconds: 1 })).result()).cut.length, 1);
  assert.equal(await held, 'cut');
});
