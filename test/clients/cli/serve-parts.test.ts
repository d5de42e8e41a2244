/** Tests the parts of `zonewright serve` that need no Temporal: supervision, the proxy's CA, settings and the systemd unit. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { connect, createServer as createTlsServer } from 'node:tls';
import { SupervisedProcess } from '../../../clients/serve/supervised-process.ts';
import { createProxyCa, ensureProxyCertificate } from '../../../connections/zone-proxy-ca.ts';
import { contextSchema } from '../../../domain/context.ts';
import { DAY } from '../../../domain/durations.ts';
import { identityOf, isAlive } from '../../../toolchain/process-identity.ts';
import { readServerIdentity } from '../../../workers/zone-proxy/identity.ts';
import { until } from '../../waiting.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { setTimeout as sleep } from 'node:timers/promises';

const CONTEXT = {
  aws: { region: 'eu-central-1' },
  store: { bucket: 'none' },
  environment: { name: 'prod', domain: 'prod.example.com' },
};

function supervise(t: TestContext, script: string) {
  const lines: string[] = [];
  const definition = { name: 'toy', command: ['sh', '-c', script], env: process.env, ready: /^ready/ };
  const supervised = new SupervisedProcess(definition, (line) => lines.push(line));
  t.after(() => supervised.stop(0));
  return { supervised, lines };
}

test('a process that exits is restarted, and its descendants are killed', async (t) => {
  const { supervised, lines } = supervise(t, 'sleep 60 & echo ready $!; wait');
  await supervised.start();
  const descendant = identityOf(Number(lines[0]?.split(' ').at(-1))) ?? assert.fail(lines.join());
  process.kill(supervised.status.pid ?? assert.fail(), 'SIGKILL');
  const isBack = async () => supervised.status.restarts === 1 && supervised.status.state === 'ready';
  await until('the restart', 10, isBack, 20);
  assert.ok(!isAlive(descendant));
});

test('a Node process is restarted when its event loop hangs, and not while it is idle', async (t) => {
  const script =
    'process.on("SIGUSR2", () => { for (;;); }); setInterval(() => {}, 1e6); console.log("ready")';
  const supervised = new SupervisedProcess(
    {
      name: 'toy',
      command: [process.execPath, '-e', script],
      env: process.env,
      ready: /^ready/,
      hungAfterSeconds: 4,
    },
    () => undefined,
  );
  t.after(() => supervised.stop(0));
  await supervised.start();
  await sleep(5_000);
  assert.equal(supervised.status.lastExit, undefined);
  process.kill(supervised.status.pid ?? assert.fail(), 'SIGUSR2');
  await until('the restart', 20, async () => supervised.status.restarts === 1);
});

test('a process that ignores SIGTERM is killed, and is not restarted', async (t) => {
  const { supervised } = supervise(t, 'trap "" TERM; echo ready; sleep 60');
  await supervised.start();
  await supervised.stop(50);
  const { state, restarts, lastExit } = supervised.status;
  assert.deepEqual([state, restarts, lastExit], ['down', 0, 'was killed by SIGKILL']);
});

test('a process that exits before it is ready fails the start', async (t) => {
  const { supervised, lines } = supervise(t, 'echo no >&2; exit 2');
  await assert.rejects(supervised.start(), /Cannot start toy: it exited with code 2/);
  assert.equal(lines[0], '[toy] no');
});

function proxyFiles(t: TestContext, address = 'zones.example.com:7234') {
  const file = (name: string): string => join(folder, 'ca', name);
  const { folder } = createTestUser(t);
  return {
    address,
    certFile: file('crt'),
    keyFile: file('key'),
    caFile: file('ca.crt'),
    caKeyFile: file('ca.key'),
  };
}
const read = (path: string): string => readFileSync(path, 'utf8');

test('the proxy renews its certificate and CA, and a zone that has the first CA certificate trusts them', async (t) => {
  const files = proxyFiles(t);
  ensureProxyCertificate(files, Date.now() - 4_000 * DAY);
  const ca = read(files.caFile);
  const key = read(files.keyFile);
  const { certificate, privateKey } = readServerIdentity(files);
  assert.notEqual(read(files.caFile), ca);
  assert.equal(read(files.keyFile), key);
  for (const path of [files.keyFile, files.caKeyFile]) assert.equal(statSync(path).mode & 0o777, 0o600);
  const server = createTlsServer({ cert: certificate, key: privateKey }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: '127.0.0.1', port, ca, servername: 'zones.example.com' });
  await once(socket, 'secureConnect');
  socket.end();
});

test('the certificate is replaced after half of its lifetime, or if the address changes', (t) => {
  const files = proxyFiles(t);
  const now = Date.now();
  const after = (days: number, address = files.address): string => {
    ensureProxyCertificate({ ...files, address }, now + days * DAY);
    return read(files.certFile);
  };
  const first = after(0);
  assert.equal(after(44), first);
  assert.notEqual(after(46), first);
  assert.equal(new X509Certificate(after(46, '192.0.2.7:7234')).subjectAltName, 'IP Address:192.0.2.7');
  assert.ok(new X509Certificate(after(46, '[2001:db8::7]:7234')).checkIP('2001:db8::7'));
});

test('a CA whose key is lost or wrong is never replaced', (t) => {
  const files = proxyFiles(t);
  ensureProxyCertificate(files);
  const ca = read(files.caFile);
  writeFileSync(files.caKeyFile, createProxyCa().keyPem);
  assert.throws(() => ensureProxyCertificate(files), /is not its key/);
  rmSync(files.caKeyFile);
  assert.throws(() => ensureProxyCertificate(files), /its key ".*" is missing/);
  assert.equal(read(files.caFile), ca);
});

test('a context without "temporal" uses the embedded one, which must be on a loopback address', () => {
  assert.deepEqual(contextSchema.parse(CONTEXT).temporal, {
    address: 'localhost:7233',
    namespace: 'default',
    embedded: true,
  });
  const temporal = { address: '0.0.0.0:7233', namespace: 'default', embedded: true, plaintext: true };
  assert.throws(() => contextSchema.parse({ ...CONTEXT, temporal }), /a loopback address/);
  const zoneProxy = { address: 'a:1', listen: 'a:1', certFile: 'a', keyFile: 'b', caKeyFile: 'c' };
  assert.throws(() => contextSchema.parse({ ...CONTEXT, zoneProxy }), /a path for the certificate of the CA/);
  assert.throws(
    () => contextSchema.parse({ ...CONTEXT, zoneProxy: { ...zoneProxy, caFile: 'a' } }),
    /different files/,
  );
});

function userWithContext(t: TestContext): Record<string, string> {
  const { folder, env } = createTestUser(t);
  const home = join(folder, '100% mine');
  mkdirSync(join(home, 'contexts'), { recursive: true });
  writeFileSync(join(home, 'contexts/prod.yaml'), JSON.stringify(CONTEXT));
  return { ...env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod', ZONEWRIGHT_SLACK_POLICY: '' };
}

test('the systemd unit repeats the flags, escapes paths and holds no secret', async (t) => {
  const env = { ...userWithContext(t), SLACK_BOT_TOKEN: 'xoxb-secret' };
  const { code, stdout } = await runWithEnv(env, 'serve', '--systemd', '--notify', '/etc/a $b.yaml');
  assert.equal(code, 0);
  assert.match(
    stdout,
    /^ExecStart=\/.* serve --health=127\.0\.0\.1:9466 .* "--notify=\/etc\/a \$\$b\.yaml"$/m,
  );
  assert.match(stdout, /^Environment="ZONEWRIGHT_HOME=\/.*\/100%% mine"$/m);
  assert.match(stdout, /^Environment=ZONEWRIGHT_CONTEXT=prod$/m);
  assert.ok(!stdout.includes('xoxb-secret'));
});

test('the systemd unit keeps what made the first backup work, or warns that it does not', async (t) => {
  const kept = {
    AWS_CA_BUNDLE: '/ca.pem',
    NODE_EXTRA_CA_CERTS: '/extra.pem',
    https_proxy: 'http://proxy.invalid:3128',
  };
  const secret = {
    AWS_SECRET_ACCESS_KEY: 'hidden-1',
    http_proxy: 'http://u:hidden-2@proxy.invalid',
    ZONEWRIGHT_BACKUP_PING_URL: 'https://hidden-3.invalid',
  };
  const env = { ...userWithContext(t), ...kept, ...secret, AWS_ACCESS_KEY_ID: 'hidden-4' };
  mkdirSync(join(env.ZONEWRIGHT_HOME, 'data/prod'), { recursive: true });
  writeFileSync(join(env.ZONEWRIGHT_HOME, 'data/prod/serve.env'), 'AWS_ACCESS_KEY_ID=hidden-4\n');
  const { stdout, stderr } = await runWithEnv(env, 'serve', '--systemd');
  for (const [name, value] of Object.entries(kept))
    assert.ok(stdout.includes(`\nEnvironment=${name}=${value}\n`), name);
  for (const name of Object.keys(secret))
    assert.match(stderr, new RegExp(`leaves out ${name},.*serve\\.env`));
  assert.doesNotMatch(stderr, /AWS_ACCESS_KEY_ID|AWS_CA_BUNDLE/);
  assert.doesNotMatch(stdout + stderr, /hidden-/);
});

test('serve reports bad settings before it starts anything', async (t) => {
  const env = userWithContext(t);
  const taken = createServer().listen(0, '127.0.0.1');
  t.after(() => taken.close());
  await once(taken, 'listening');
  const inUse = `--health=127.0.0.1:${(taken.address() as AddressInfo).port}`;
  for (const [more, flags, message] of [
    [{}, [], /Cannot listen on "127\.0\.0\.1:\d+" \(--health\)/],
    [{}, ['--metrics=9465'], /Invalid --metrics "9465"/],
    [{}, ['--notify=no-such-file.yaml'], /no-such-file\.yaml/],
    [{ ZONEWRIGHT_SLACK_POLICY: 'policy.yaml', SLACK_BOT_TOKEN: '' }, [], /SLACK_BOT_TOKEN is not set/],
  ] as const) {
    const { code, stderr } = await runWithEnv({ ...env, ...more }, 'serve', inUse, ...flags);
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
  }
});
