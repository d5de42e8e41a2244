import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { test } from 'node:test';
import { acceptsConnections, isPortFree, portState, testConnection } from '../../connections/tcp.ts';

const host = '127.0.0.1';

test('a port is open and in use while a server listens, and then refuses connections and is free', async () => {
  const server = createServer().listen(0, host);
  await once(server, 'listening');
  const address = { host, port: (server.address() as AddressInfo).port };
  assert.equal(await acceptsConnections(address), true);
  assert.equal(await isPortFree(address), false);
  // This ends only if the test has closed its connection.
  await once(server.close(), 'close');
  assert.equal(await isPortFree(address), true);
  assert.equal(await portState(address), 'refused');
  assert.equal(await acceptsConnections(address), false);
});

test('a server that never completes the TLS handshake fails the test after the timeout', async () => {
  await using server = createServer((socket) => socket.resume()).listen(0, host);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await assert.rejects(testConnection({ host, port }, { usesTls: true, timeoutMs: 100 }), {
    message: 'no response within 0.1 s',
  });
});

test('any failure but a refusal counts as unreachable', async () => {
  assert.equal(await portState({ path: `${import.meta.dirname}/missing.sock` }), 'unreachable');
});
