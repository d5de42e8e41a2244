/** Users access the shared zone through its border with one-hour certificates. Invalid certificates are refused. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { parse } from 'yaml';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import type { KeyPair } from '../../activities/pki/certificate.ts';
import { signPublicKey, requireStrongKey } from '../../activities/pki/sign-request.ts';
import { signSshCertificate, sshPublicKey } from '../../activities/pki/ssh-certificate.ts';
import { loadContext } from '../../connections/contexts.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { inside, type Machine } from '../system/machines.ts';
import { json, USER_ENV, root, run, until } from '../system/cli.ts';
import { DOMAIN, sharedZone, ZONE } from './shared-zone.ts';

interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

const HOUR_MS = 3_600_000;
const folder = mkdtempSync(join(tmpdir(), 'zonewright-people-'));
const { publicKey, privateKey } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});

suite('user access', { timeout: 600_000 }, () => {
  let machines: ReadonlyMap<string, Machine>;
  let clients: WorkerAwsClients;
  const machine = (name: string): Machine => {
    const found = machines.get(name);
    assert.ok(found, name);
    return found;
  };

  before(async () => {
    machines = await sharedZone();
    process.env['PATH'] = `${dirname(await obtainToolByName('kubectl'))}:${process.env['PATH']}`;
    clients = createAwsClients({ ...loadContext('sandbox').aws, requestTimeoutMs: 10_000 });
    writeFileSync(join(folder, 'key'), privateKey, { mode: 0o600 });
  });
  after(() => {
    for (const client of Object.values(clients ?? {})) client.destroy();
    rmSync(folder, { recursive: true });
  });

  const runZoneCommand = async (...args: string[]): Promise<CommandResult> => {
    const { stdout, stderr } = await run('zone', ...args.toSpliced(2, 0, '--json'));
    assert.ok(stdout !== '', stderr);
    return JSON.parse(stdout) as CommandResult;
  };
  const authorityOf = (profile: string): Promise<KeyPair> => {
    const { bucket } = loadContext('sandbox').store;
    const place = { bucket, prefix: `zones/${ZONE}/pki`, profile };
    return loadCaKeyPair(clients, place, AbortSignal.timeout(10_000));
  };

  test('kubectl authenticates as the user through a tunnel that lasts as long as the command', async () => {
    const whoami = await runZoneCommand('tunnel', ZONE, '--', 'kubectl', 'auth', 'whoami', '-o', 'json');
    assert.equal(whoami.exitCode, 0, whoami.stderr);
    const { userInfo } = JSON.parse(whoami.stdout).status;
    assert.deepEqual(
      [userInfo.username, userInfo.groups],
      ['sandbox-admin', ['zonewright:cluster-admin', 'system:authenticated']],
    );
    const nodes = await runZoneCommand('tunnel', ZONE, '--', 'kubectl', 'get', 'nodes', '-o', 'name');
    assert.match(nodes.stdout, new RegExp(`node/${machine('worker-0').id}`));
    const missing = await runZoneCommand('tunnel', ZONE, '--', 'kubectl', 'get', 'pod', 'nobody');
    assert.deepEqual([missing.exitCode, /NotFound/.test(missing.stderr)], [1, true]);
  });

  test('--merge adds to a kubeconfig with mode 0600, and expired or foreign certificates are refused', async () => {
    const file = join(folder, 'kubeconfig');
    const other = { name: 'other', cluster: { server: 'https://other.example.com' } };
    writeFileSync(file, JSON.stringify({ clusters: [other], 'current-context': 'other' }), { mode: 0o644 });
    process.env['KUBECONFIG'] = file;
    const { port, expiresAt } = await json<{ port: number; expiresAt: string }>(
      'zone',
      'kubeconfig',
      ZONE,
      '--merge',
    );
    delete process.env['KUBECONFIG'];
    assert.ok(Math.abs(Date.parse(expiresAt) - Date.now() - HOUR_MS) < 60_000, expiresAt);
    const config = parse(readFileSync(file, 'utf8'));
    assert.deepEqual([statSync(file).mode & 0o777, config.clusters[0]], [0o600, other]);
    assert.equal(config['current-context'], DOMAIN);
    const tunnel = spawn(process.execPath, [join(root, 'clients/cli/main.ts'), 'zone', 'tunnel', ZONE], {
      env: { ...process.env, ...USER_ENV },
      stdio: 'ignore',
    });
    const ended = new Promise((resolve) => tunnel.once('exit', resolve));
    const ca = Buffer.from(config.clusters[1].cluster['certificate-authority-data'], 'base64');
    const statusWith = (cert: string | Buffer, key: string | Buffer): Promise<number | undefined> =>
      new Promise((resolve, reject) =>
        get({ host: '127.0.0.1', port, path: '/api/v1/nodes', ca, cert, key, agent: false }, (answer) => {
          answer.resume();
          resolve(answer.statusCode);
        }).on('error', reject),
      );
    const pem = (name: string) => Buffer.from(config.users[0].user[`client-${name}-data`], 'base64');
    await until(
      'the tunnel is open',
      60,
      async () => (await statusWith(pem('certificate'), pem('key'))) === 200,
    );
    const kubernetes = await authorityOf('kubernetes');
    const sign = (authority: KeyPair, agoMs: number): string =>
      signPublicKey(requireStrongKey(publicKey, 'mallory'), {
        authority,
        notBefore: new Date(Date.now() - agoMs),
        serial: newSerial(),
        profile: {
          id: 'mallory',
          commonName: 'sandbox-admin',
          organization: 'zonewright:cluster-admin',
          dnsNames: [],
          ipAddresses: [],
          usages: ['client'],
          lifetimeDays: 1 / 24,
        },
      });
    assert.equal(await statusWith(sign(kubernetes, 60_000), privateKey), 200, 'a valid certificate');
    assert.equal(
      await statusWith(sign(kubernetes, HOUR_MS + 60_000), privateKey),
      401,
      'an expired certificate',
    );
    const elsewhere = await createSelfSignedCa({ commonName: 'kubernetes-ca', organization: 'zone06' }, 1);
    assert.equal(await statusWith(sign(elsewhere, 60_000), privateKey), 401, "another zone's certificate");
    tunnel.kill();
    await ended;
    await assert.rejects(statusWith(pem('certificate'), pem('key')), /ECONNREFUSED/);
  });

  test('zone ssh preserves arguments and the exit code, and sshd logs the user', async () => {
    const result = await runZoneCommand(
      'ssh',
      ZONE,
      'worker-0',
      '--',
      'sh',
      '-c',
      'hostname; echo "$1" >&2; exit 7',
      '-',
      "it's  me",
    );
    assert.deepEqual(result, {
      format: 'ran/1',
      exitCode: 7,
      stdout: `${machine('worker-0').id}.worker-0.zone.local\n`,
      stderr: "it's  me\n",
    });
    for (const name of ['border-0', 'director-0'])
      assert.equal((await runZoneCommand('ssh', ZONE, name, '--', 'id -u')).stdout, '0\n', name);
    const journal = await inside(machine('worker-0'), 'journalctl', '-t', 'sshd', '--no-pager', '-o', 'cat');
    assert.match(
      journal,
      /Accepted publickey for root from \S+ port \d+ ssh2: RSA-CERT \S+ ID sandbox-admin /,
    );
    const port = await runZoneCommand(
      'tunnel',
      ZONE,
      '--to',
      'worker-0:10250',
      '--port',
      '16999',
      '--',
      'curl',
      '-sk',
      'https://127.0.0.1:16999/pods',
    );
    assert.match(port.stdout, /Unauthorized/);
  });

  test('sshd refuses invalid certificates, and ssh refuses a host key from another CA', async () => {
    const { publicIp = '', id } = machine('border-0');
    const people = await authorityOf('ssh-people');
    const hosts = await authorityOf('ssh-hosts');
    const stranger = await createSelfSignedCa({ commonName: 'ssh-people-ca', organization: 'zone06' }, 1);
    const sshAs = async (
      principal: string,
      authority: KeyPair,
      agoMs: number,
      command: readonly string[],
      known = hosts,
      more: readonly string[] = [],
    ) => {
      const from = new Date(Date.now() - agoMs);
      const contents = { of: 'person', publicKey, keyId: 'mallory', principals: [principal], from } as const;
      const to = new Date(from.getTime() + HOUR_MS);
      writeFileSync(join(folder, 'key-cert.pub'), signSshCertificate({ ...contents, to }, authority));
      writeFileSync(join(folder, 'known'), `@cert-authority * ${sshPublicKey(known.certificatePem)}\n`);
      const options = {
        IdentityFile: join(folder, 'key'),
        UserKnownHostsFile: join(folder, 'known'),
        HostKeyAlias: `${id}.border.zone.local`,
        BatchMode: 'yes',
        IdentitiesOnly: 'yes',
        GlobalKnownHostsFile: '/dev/null',
      };
      const args = Object.entries(options).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
      const child = spawn('ssh', ['-F', 'none', ...args, ...more, `root@${publicIp}`, ...command]);
      let output = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk) => (output += String(chunk)));
      child.stdin.end();
      const code = await new Promise((resolve) => child.once('close', resolve));
      return `${code as number} ${output}`.trim();
    };
    const minute = 60_000;
    assert.equal(await sshAs('cluster-admin', people, minute, ['echo in']), '0 in');
    assert.match(
      await sshAs('cluster-admin', people, HOUR_MS + minute, ['echo in']),
      /^255 .*Permission denied \(publickey\)/,
    );
    assert.match(
      await sshAs('cluster-admin', stranger, minute, ['echo in']),
      /^255 .*Permission denied \(publickey\)/,
    );
    assert.match(
      await sshAs('somebody', people, minute, ['echo in']),
      /^255 .*Permission denied \(publickey\)/,
    );
    assert.match(
      await sshAs('cluster-admin', people, minute, ['echo in'], stranger),
      /^255 .*Host key verification failed/s,
    );
    // A user with the view role can reach the API server and nothing else.
    assert.equal(await sshAs('view', people, minute, ['echo in']), '1');
    const etcd = `${machine('director-0').privateIp}:2379`;
    assert.match(await sshAs('view', people, minute, [], hosts, ['-W', etcd]), /administratively prohibited/);
    assert.doesNotMatch(
      await sshAs('view', people, minute, [], hosts, ['-W', '127.0.0.1:6443']),
      /prohibited/,
    );
  });
});
