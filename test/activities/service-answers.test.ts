/** Tests `services.answer` against the image's HAProxy, with the configuration that a border renders. */
import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { serviceAnswerQueries } from '../../activities/service/answer-queries.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import type { ServiceRoute } from '../../domain/discovery/values.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-answers-'));
const backend = createServer(({ url }, response) =>
  response.writeHead(url === '/healthz' ? 200 : 404).end('web'),
);
let haproxy: ChildProcess;
let httpPort: number;

const request = (service: string, path: string, isHealthCheck: boolean): Promise<unknown> =>
  new MockActivityEnvironment().run(serviceAnswerQueries(httpPort)['services.answer'], {
    requests: [{ service, path, isHealthCheck }],
  });

before(async () => {
  await once(backend.listen(0, '127.0.0.1'), 'listening');
  httpPort = await findFreeLocalPort();
  const routes = new Map<string, ServiceRoute>([
    [
      'web',
      { scheme: 'http', names: [], hosts: { 1: `127.0.0.1:${(backend.address() as AddressInfo).port}` } },
    ],
    ['empty', { scheme: 'http', names: [], hosts: {} }],
  ]);
  const file = join(folder, 'haproxy.cfg');
  writeFileSync(
    file,
    renderHaproxy(routes, { statsSocket: join(folder, 'stats'), bind: '127.0.0.1', httpPort }),
  );
  const program = await obtainToolByName('haproxy');
  haproxy = spawn(program, ['-db', '-f', file], { stdio: 'ignore' });
  await until(
    'HAProxy to route',
    30,
    async () => (await fetch(`http://127.0.0.1:${httpPort}/web/healthz`)).ok,
    50,
  );
});
after(() => {
  haproxy.kill();
  backend.close();
  rmSync(folder, { recursive: true });
});

test('a health path must succeed, and any response of the service counts for another path', async () => {
  await request('web', '/healthz', true);
  await request('web', '/', false);
  await assert.rejects(request('web', '/', true), { type: 'NotYet', message: /web: \/ returned HTTP 404/ });
});

test("the router's own responses do not count", async () => {
  await assert.rejects(request('empty', '/', false), /empty: \/ returned HTTP 503/);
  await assert.rejects(request('unknown', '/', false), /unknown: the router has no route to it/);
});
