/** A zone whose certificates last ten minutes rotates all its keys under load. The tests build on each other. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ListedKey, ZoneKeys } from '../../clients/zones/keys.ts';
import { ENCRYPTION_CONFIG_PATH } from '../../domain/pki/secrets-encryption.ts';
import type { LoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { good, json, run, until } from '../system/cli.ts';
import { inside, kubectl, machinesOf } from '../system/machines.ts';
import { OwnZone } from './own-zone.ts';
import { assertCanaries, createCanaries, runWithKilledWorkers, type Canaries } from './recovery-checks.ts';

const NO_QUESTIONS = ['--yes', '--on-failure', 'keep'];
const ANONYMOUS = [
  '--kubeconfig=/dev/null',
  '--server=https://127.0.0.1:6443',
  '--certificate-authority=/etc/kubernetes/pki/ca.crt',
];
const TOKEN_SECRET = {
  apiVersion: 'v1',
  kind: 'Secret',
  type: 'kubernetes.io/service-account-token',
  metadata: { name: 'token', annotations: { 'kubernetes.io/service-account.name': 'default' } },
};

suite('the rotation of keys', { timeout: 2_300_000 }, () => {
  const zone = new OwnZone(11);
  let canaries: Canaries;
  let load: LoadGenerator;
  let backup: string;
  let first: readonly ListedKey[];
  let afterTrust: readonly ListedKey[];
  /** The kubectl options that present credentials from before the rotation. */
  let old: Readonly<Record<'certificate' | 'token' | 'secretToken', readonly string[]>>;
  let oldEncryptionKeys: string[];

  const list = () => json<ZoneKeys>('pki', 'list', zone.name);
  const admin = async (...args: string[]) => kubectl(await zone.machine('border-0'), ...args);
  const secretToken = async () => atob(await admin('get', 'secret', 'token', '-o', 'jsonpath={.data.token}'));
  const whoAmI = async (credentials: readonly string[]) =>
    inside(await zone.machine('border-0'), 'kubectl', ...ANONYMOUS, ...credentials, 'auth', 'whoami');
  const assertSshWorks = async () =>
    assert.match((await good('zone', 'ssh', zone.name, 'worker-0', '--', 'hostname')).stdout, /worker-0/);

  async function encryptionKeysOfDirectors(): Promise<string[]> {
    const directors = [...(await machinesOf(zone.name, 'director-*')).values()];
    const texts = await Promise.all(directors.map((one) => inside(one, 'cat', ENCRYPTION_CONFIG_PATH)));
    return [...new Set(texts.join().match(/key-[0-9a-f]{8}/g))];
  }

  /** CoreDNS learns of a new Service only if its pods have the current CA and a current token. */
  async function assertDnsLearnsOf(service: string): Promise<void> {
    await admin('create', 'service', 'clusterip', service, '--tcp=80');
    const address = await admin('get', 'service', service, '-o', 'jsonpath={.spec.clusterIP}');
    const worker = await zone.machine('worker-0');
    const pods = ['get', 'pods', '-l', 'k8s-app=kube-dns', '-o', 'jsonpath={.items[*].status.podIP}'];
    const allResolve = async () => {
      for (const server of (await admin('-n', 'kube-system', ...pods)).split(' ')) {
        const script = `dns.setServers(['${server}:1053']); dns.resolve4('${service}.default.svc.cluster.local', (_, all) => console.log(all))`;
        assert.ok((await inside(worker, 'node', '-e', script)).includes(address), server);
      }
      return true;
    };
    await until(`CoreDNS to know the Service "${service}"`, 90, allResolve, 3_000);
  }

  /** A user's certificate lasts an hour, so it is refused for its CA and not for its age. */
  async function issueCredentials(): Promise<typeof old> {
    const border = await zone.machine('border-0');
    const write = (path: string, base64: string) =>
      inside(border, 'sh', '-c', `echo ${base64} | base64 -d > ${path}`);
    const text = readFileSync((await json<{ file: string }>('zone', 'kubeconfig', zone.name)).file, 'utf8');
    await write('/root/old.crt', /client-certificate-data: (\S+)/.exec(text)?.[1] ?? '');
    await write('/root/old.key', /client-key-data: (\S+)/.exec(text)?.[1] ?? '');
    await write('/root/secret.json', btoa(JSON.stringify(TOKEN_SECRET)));
    await admin('apply', '-f', '/root/secret.json');
    return {
      certificate: ['--client-certificate=/root/old.crt', '--client-key=/root/old.key'],
      token: [`--token=${(await admin('create', 'token', 'default', '--duration=2h')).trim()}`],
      secretToken: [
        `--token=${await until('a token in the Secret', 30, async () => (await secretToken()) || undefined)}`,
      ],
    };
  }

  before(async () => {
    await zone.create({ 'director.count': 3, certificates: { lifetimeMinutes: 10 } });
    await zone.serve(2);
    canaries = await createCanaries(zone);
    old = await issueCredentials();
    oldEncryptionKeys = await encryptionKeysOfDirectors();
    ({ backup } = (await json<{ result: { backup: string } }>('etcd', 'backup', zone.name)).result);
    first = (await list()).keys;
    load = zone.load();
  });
  after(async () => {
    await load?.stop();
    await zone.destroy();
  });

  test('stops after "trust", refuses a second rotation, and says how to continue', async () => {
    await good('pki', 'rotate', zone.name, 'all', '--until', 'trust', ...NO_QUESTIONS);
    afterTrust = (await list()).keys;
    assert.equal(afterTrust.filter(({ use }) => use === 'next').length, 9);
    for (const credentials of Object.values(old)) await whoAmI(credentials);
    const second = await run('pki', 'rotate', zone.name, 'etcd-ca', '--plan');
    assert.equal(second.code, 3);
    assert.match(second.stderr, /has finished phase "trust".*--resume/s);
    assert.match((await run('zone', 'health', zone.name)).stdout, /warning: the rotation of machine-keys/);
  });

  test('lets a worker node join half way', async () => {
    await good('node', 'join', zone.name, '--role', 'worker', ...NO_QUESTIONS);
    await assertSshWorks();
  });

  test('is resumed and finished, although the Temporal workers are killed', async (t) => {
    const point = { id: `rotate-${zone.name}`, step: /^use\/director-1$/ };
    const { seconds } = await runWithKilledWorkers(
      point,
      'pki',
      'rotate',
      zone.name,
      '--resume',
      ...NO_QUESTIONS,
    );
    t.diagnostic(`"use" and "drop" took ${seconds} s`);
    const { keys, rotation } = await list();
    assert.equal(rotation, null);
    const kept = keys.filter(({ keyId }) => keyId && first.some((one) => one.keyId === keyId));
    assert.deepEqual(
      new Set(kept.map(({ name, use }) => `${name} ${use ?? ''}`.trim())),
      new Set(['secrets-encryption retired', 'bootstrap-admin']),
    );
    assert.deepEqual(
      keys.filter(({ kind, signedBy }) => kind === 'machine' && !signedBy),
      [],
    );
  });

  test('ends with the old credentials refused', async () => {
    for (const credentials of Object.values(old))
      await assert.rejects(whoAmI(credentials), /Unauthorized|must be logged in/);
    const keys = await encryptionKeysOfDirectors();
    assert.equal(keys.length, 1);
    assert.notDeepEqual(keys, oldEncryptionKeys);
    const clientCas = ['configmap', 'extension-apiserver-authentication', '-o', 'jsonpath={.data}'];
    assert.equal((await admin('-n', 'kube-system', 'get', ...clientCas)).match(/BEGIN CERT/g)?.length, 2);
  });

  test('leaves users, Secrets and pods with credentials that work', async () => {
    await assertSshWorks();
    await assertCanaries(zone, canaries);
    await whoAmI([`--token=${await secretToken()}`]);
    await assertDnsLearnsOf('late');
  });

  test('outlives its certificates, and no request to the service has failed', async () => {
    const renewed = afterTrust.filter(({ kind, name }) => kind === 'machine' && name !== 'bootstrap-admin');
    const lastExpiry = Math.max(...renewed.map(({ expiresAt }) => Date.parse(expiresAt ?? '')));
    assert.ok(lastExpiry < Date.now() + 600_000);
    await sleep(Math.max(0, lastExpiry + 5_000 - Date.now()));
    await zone.waitUntilHealthy();
    assertRequests(await load.stop(), { minSent: 8_000 });
  });

  test('still proves and restores a backup from before the rotation', async () => {
    await good('etcd', 'prove', zone.name, backup);
    await admin('-n', canaries.namespace, 'delete', 'secret', 'canary');
    await good('etcd', 'restore', zone.name, backup, ...NO_QUESTIONS);
    await assertCanaries(zone, canaries);
    await whoAmI([`--token=${await secretToken()}`]);
    await assertDnsLearnsOf('restored');
    await zone.waitUntilHealthy();
  });
});
