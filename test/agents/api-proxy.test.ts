/**
 * Tests the local API server proxy in a network namespace, with the image's HAProxy and the join's configuration.
 * HTTPS servers stand in for the directors in three slots, and a firewall rule simulates a power failure.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { apiProxyConfig } from '../../agents/configs/api-proxy.ts';
import { ensureKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { until, deadlineMs } from '../waiting.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { DOMAIN, machineConfig, makeRoot, SERVICE_CIDR } from './machine-fixture.ts';

const SLOTS = ['172.16.0.70', '172.16.0.134', '172.16.0.198'];

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test(
    'the API server proxy routes to live directors and avoids dead ones',
    { timeout: deadlineMs(120) },
    () => {
      const addresses = SLOTS.map((address) => `ip addr add ${address}/32 dev lo`).join(' && ');
      const inside = `ip link set lo up && ${addresses} && exec "$0" --test "$1"`;
      const { status, stdout } = spawnSync(
        'unshare',
        ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
        {
          env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
          encoding: 'utf8',
        },
      );
      assert.equal(status, 0, stdout);
      assert.match(stdout, /pass 7/);
    },
  );
} else {
  insideNamespace();
}

function insideNamespace(): void {
  const config = machineConfig('worker', SLOTS[0]);
  const machine = makeRoot(config);
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-proxy-'));
  const directors = new Map<number, { server: Server; ready: boolean }>();
  let authority: KeyPair;
  let proxy: ChildProcess;

  /** Starts a server with a slot's API server certificate, signed by `issuer`. */
  async function startDirector(slot: number, issuer = authority, certificateSlot = slot): Promise<void> {
    const profile = certificateProfiles({
      domain: DOMAIN,
      role: 'director',
      slot: certificateSlot,
      instanceId: 'i-0123456789abcdef0',
      privateIp: SLOTS[slot] ?? '',
      serviceCidr: SERVICE_CIDR,
    }).find(({ id }) => id === 'apiserver');
    assert.ok(profile);
    const key = await ensureKey(machine.files, `/apiserver-${slot}-${newSerial()}`, 'root');
    const cert = signCsr({
      csrPem: createSigningRequest(key, 'apiserver'),
      profile,
      authority: issuer,
      notBefore: new Date(Date.now() - 60_000),
      serial: newSerial(),
    });
    // A handshake that a power failure interrupts would keep this process alive for two minutes.
    const server = createServer({ key, cert, handshakeTimeout: 10_000 }, ({ url }, response) => {
      response.statusCode = url === '/readyz' && directors.get(slot)?.ready === false ? 500 : 200;
      response.end(`director-${slot}`);
    });
    directors.set(slot, { server, ready: true });
    await new Promise<void>((resolve) => server.listen(6443, SLOTS[slot], resolve));
  }

  /** Opens a new connection, as a kubelet would, and returns the name of the director that responds. */
  const sendRequest = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const options = { ca: authority.certificatePem, agent: false as const, timeout: deadlineMs(10) };
      const asked = request('https://127.0.0.1:6443/api', options, (answer) => {
        let text = '';
        answer.on('data', (part: Buffer) => (text += part.toString()));
        answer.on('end', () => resolve(text));
      });
      asked.on('timeout', () => asked.destroy(new Error('timed out')));
      asked.on('error', reject);
      asked.end();
    });
  const responders = async (): Promise<string[]> => {
    const all = await Promise.all(Array.from({ length: 8 }, () => sendRequest().catch(() => 'failed')));
    return [...new Set(all)].toSorted();
  };
  const waitForResponders = async (...expected: string[]): Promise<void> => {
    for (let left = 60; ; left--) {
      const now = await responders();
      if (now.join() === expected.join()) return;
      assert.notEqual(left, 0, `${now.join()}, expected ${expected.join()}`);
      await sleep(250);
    }
  };
  const nft = (text: string): void => void execFileSync('nft', ['-f', '-'], { input: text });

  function cutOffFirstDirector(): void {
    const silent = ['daddr', 'saddr'].map((side) => `ip ${side} ${SLOTS[0]} drop`).join('\n');
    nft(`table ip cut {\nchain in {\ntype filter hook input priority 0;\n${silent}\n}\n}`);
  }

  /** Holds connections open to each director, as watches do. */
  async function holdConnections() {
    const held = Array.from({ length: 6 }, () => {
      const socket = connect({ port: 6443, host: '127.0.0.1', ca: authority.certificatePem });
      socket.on('error', () => undefined);
      return socket;
    });
    await Promise.all(held.map((socket) => new Promise((resolve) => socket.once('secureConnect', resolve))));
    return held;
  }

  before(async () => {
    authority = await createSelfSignedCa({ commonName: 'kubernetes-ca', organization: DOMAIN }, 1);
    machine.files.write({ path: '/etc/kubernetes/pki/ca.crt', text: authority.certificatePem });
    const program = await obtainToolByName('haproxy');
    const { text } = apiProxyConfig(machineConfigSchema.parse(config));
    const file = join(folder, 'api-proxy.cfg');
    writeFileSync(file, text.replace('ca-file /', `ca-file ${machine.root}/`));
    execFileSync(program, ['-c', '-f', file]);
    proxy = spawn(program, ['-db', '-f', file], { stdio: 'ignore' });
  });
  after(() => {
    proxy.kill('SIGKILL');
    for (const { server } of directors.values()) {
      server.closeAllConnections();
      server.close();
    }
    machine.remove();
    rmSync(folder, { recursive: true });
  });

  test('a single director serves all requests while the other slots are empty', async () => {
    await startDirector(0);
    await waitForResponders('director-0');
  });

  test('a second director shares the load as soon as it is ready', async () => {
    await startDirector(1);
    await waitForResponders('director-0', 'director-1');
  });

  test('a server with a certificate from another CA or for another slot gets no requests', async () => {
    const otherCa = await createSelfSignedCa({ commonName: 'kubernetes-ca', organization: DOMAIN }, 1);
    await startDirector(2, otherCa);
    await sleep(3_000);
    assert.deepEqual(await responders(), ['director-0', 'director-1']);
    const other = directors.get(2)?.server;
    other?.closeAllConnections();
    await new Promise((resolve) => other?.close(resolve));
    await startDirector(2, authority, 1);
    await sleep(3_000);
    assert.deepEqual(await responders(), ['director-0', 'director-1']);
  });

  test('after a power failure the proxy closes dead connections and fails over within five seconds', async (t) => {
    const held = await holdConnections();
    let cutAt = 0;
    for (const socket of held) socket.once('close', () => (cutAt = Date.now()));
    const start = Date.now();
    cutOffFirstDirector();
    let slowest = 0;
    let failed = 0;
    while (Date.now() - start < 6_000) {
      const asked = Date.now();
      const answer = await sendRequest().catch(() => undefined);
      if (answer === undefined) failed += 1;
      slowest = Math.max(slowest, Date.now() - asked);
      await sleep(100);
    }
    t.diagnostic(
      `held connections cut after ${cutAt - start} ms; slowest request ${slowest} ms; failed ${failed}`,
    );
    assert.ok(cutAt > 0 && cutAt - start < 5_000, `cut after ${cutAt - start} ms`);
    // A failed connection is retried on the next server, unless it is in flight when the dead one is marked down.
    assert.ok(failed <= 2, `${failed} failed`);
    assert.ok(slowest < 3_000, `slowest ${slowest} ms`);
    assert.deepEqual(await responders(), ['director-1']);
    nft('delete table ip cut');
    await waitForResponders('director-0', 'director-1');
    for (const socket of held) socket.destroy();
  });

  test('a director gets no requests while it reports that it is not ready', async () => {
    const first = directors.get(0);
    assert.ok(first);
    first.ready = false;
    await waitForResponders('director-1');
    first.ready = true;
    await waitForResponders('director-0', 'director-1');
  });

  test('if no director is ready, requests go to every director that is listening', async () => {
    for (const slot of [0, 1]) directors.get(slot)!.ready = false;
    await sleep(3_000);
    await waitForResponders('director-0', 'director-1', 'director-2');
  });

  test('a power failure also closes the connections that were made while no director was ready', async (t) => {
    const held = await holdConnections();
    t.after(() => held.forEach((socket) => socket.destroy()));
    cutOffFirstDirector();
    await until('a connection to be closed', 15, async () => held.some(({ closed }) => closed));
    assert.ok(
      held.some(({ closed }) => !closed),
      'connections to the other directors stay open',
    );
  });
}
