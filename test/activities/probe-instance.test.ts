import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import { probeServiceInstance } from '../../activities/service/probe-instance.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { createServerKeyPair } from '../agents/acme-fixture.ts';
import { DOMAIN, machineConfig, makeRoot } from '../agents/machine-fixture.ts';

test('probes a TLS instance over TLS without verifying its certificate', async (t) => {
  const root = makeRoot(machineConfig('worker'));
  const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
  const pair = await createServerKeyPair(root.files, authority, ['web.zone.local']);
  const server = createServer(pair, ({ url }, response) =>
    response.writeHead(url === '/healthy' ? 200 : 503).end(),
  );
  t.after(() => {
    server.close();
    server.closeAllConnections();
    root.remove();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const probe = (path: string, more = {}) => {
    const health = { type: 'http', port, path, intervalSeconds: 1, timeoutSeconds: 5, failures: 1 } as const;
    return probeServiceInstance('127.0.0.1', { ...health, ...more }, t.signal);
  };
  assert.equal(await probe('/healthy', { secure: true }), undefined);
  assert.equal(await probe('/unhealthy', { secure: true }), '/unhealthy returned HTTP 503');
  assert.notEqual(await probe('/healthy'), undefined);
});
