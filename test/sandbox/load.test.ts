import assert from 'node:assert/strict';
import { createServer, type Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startHttpLoadGenerator, type LoadTestReport } from '../../sandbox/load/load.ts';

suite('load generator', () => {
  let server: Server;
  let received = 0;
  const connections = new Set<Socket>();

  before(async () => {
    server = createServer((request, response) => {
      received += 1;
      connections.add(request.socket);
      if (request.url === '/lossy' && received % 10 === 0) return void request.socket.destroy();
      if (request.url === '/late') return;
      response.statusCode = request.url === '/busy' ? 503 : 200;
      response.end(`web v1 ${request.headers.host}`);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  });
  after(() => {
    server.closeAllConnections();
    server.close();
  });

  async function runLoad(path: string, keepAlive: boolean, timeoutMs = 2_000): Promise<LoadTestReport> {
    received = 0;
    connections.clear();
    const { port } = server.address() as AddressInfo;
    const target = { url: `http://127.0.0.1:${port}${path}`, host: 'web.test' };
    const load = startHttpLoadGenerator({ ...target, rate: 200, keepAlive, timeoutMs });
    await sleep(500);
    return load.stop();
  }

  for (const keepAlive of [true, false]) {
    test(`each request counts once, ${keepAlive ? 'with' : 'without'} keep-alive`, async () => {
      const report = await runLoad('/', keepAlive);
      assert.ok(report.sent >= 80 && report.sent <= 110, `${report.sent} requests in half a second`);
      assert.deepEqual([report.succeeded, report.failed], [report.sent, 0]);
      assert.deepEqual(report.answers, { 'web v1 web.test': report.sent });
      assert.equal(received, report.sent);
      assert.equal(connections.size < received, keepAlive, 'connections are reused only with keep-alive');
    });

    test(`a lost request is not retried, ${keepAlive ? 'with' : 'without'} keep-alive`, async () => {
      const report = await runLoad('/lossy', keepAlive);
      assert.equal(received, report.sent);
      assert.equal(report.failed, Math.floor(report.sent / 10));
      assert.deepEqual(report.errors, { ECONNRESET: report.failed });
    });
  }

  test('non-200 responses and timeouts count as failures', async () => {
    const busy = await runLoad('/busy', true);
    assert.deepEqual(busy.errors, { 'status 503': busy.sent });
    const late = await runLoad('/late', true, 100);
    assert.deepEqual(late.errors, { 'no answer in time': late.sent });
  });
});
