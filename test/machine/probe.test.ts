/** Runs the probe's program against a TLS server that, like the zone proxy, demands a client certificate. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { createServer } from 'node:tls';
import { promisify } from 'node:util';
import { pythonProgram } from '../../machine/python.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';

const host = '127.0.0.1';

function identityFor(address: string) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-probe-'));
  createZoneProxyCertificate(folder, address);
  const { certFile, keyFile } = zoneProxyFiles(folder);
  const identity = { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
  rmSync(folder, { recursive: true });
  return identity;
}

async function problemOf(t: TestContext, identity: object, authority?: string): Promise<string> {
  const server = createServer({ ...identity, requestCert: true }).listen(0, host);
  t.after(() => server.close());
  await once(server, 'listening');
  // Another module name keeps `main` from running, which needs an instance.
  const program = `__name__ = "test"\n${pythonProgram('store', 'session', 'probe')}\nprint(problem_of(json.loads(sys.argv[1])))`;
  const parameters = JSON.stringify({ host, port: server.address().port, authority, retrySeconds: 0 });
  return (await promisify(execFile)('python3', ['-c', program, parameters])).stdout.trim();
}

test('the probe accepts only a certificate for the address, from the given CA', async (t) => {
  const right = identityFor(host);
  const other = identityFor('127.0.0.2');
  assert.equal(await problemOf(t, right, `# Zürich\n${right.cert}`), '');
  assert.match(await problemOf(t, right, other.cert), /not trusted/);
  assert.match(await problemOf(t, right), /not trusted/);
  assert.match(await problemOf(t, other, other.cert), /not trusted \(IP address mismatch/);
});
