/** Tests a border's join with real S3, keys, CSRs and certificates. The metadata service and STS are stand-ins. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { after, before, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { joinZone } from '../../agents/join/join.ts';
import type { JoinDependencies } from '../../agents/join/machine.ts';
import { JoinReport } from '../../agents/join/report.ts';
import { renewalTimeOf } from '../../agents/host/key-pairs.ts';
import { readMachineMetadata } from '../../agents/host/metadata.ts';
import { openMachineStore } from '../../agents/host/store.ts';
import type { Systemd } from '../../agents/host/systemd.ts';
import { zoneStoreKeysOfMachine, joinPhaseReportSchema } from '../../domain/machine-config.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { RENEWAL_OVERDUE_METRIC, TEXTFILE_METRICS_DIR } from '../../domain/machines/monitoring.ts';
import {
  BUCKET,
  openMetadata,
  openSts,
  openTestStore,
  REGION,
  type StandIn,
  type TestStore,
} from '../machine/stand-ins.ts';
import { Scrape } from '../workers/scrape.ts';
import {
  machineConfig,
  makeAuthorities,
  makeRoot,
  memoryStore,
  nodeFacts,
  requestsIn,
  signRequests,
  type Authorities,
  profileIds,
} from './machine-fixture.ts';
import { deadlineMs } from '../waiting.ts';

const YEAR_MS = 365 * 86_400_000;
const USER_ID = 'AROAEXAMPLE:i-0123456789abcdef0';
const keys = zoneStoreKeysOfMachine(USER_ID, 'stores/');
const PROFILES = profileIds('border');
const config = { ...machineConfig('border'), region: REGION, bucket: BUCKET, storePrefix: 'stores/' };
let store: TestStore;
let metadata: StandIn;
let sts: StandIn;
let authorities: Authorities;
let root: ReturnType<typeof makeRoot>;
let calls: string[];

before(async () => {
  store = await openTestStore();
  metadata = await openMetadata();
  sts = await openSts(USER_ID);
  authorities = await makeAuthorities();
  process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = metadata.url;
  // The agent takes its credentials from the metadata service above.
  delete process.env['AWS_EC2_METADATA_DISABLED'];
  process.env['AWS_ENDPOINT_URL'] = sts.url;
  process.env['AWS_ENDPOINT_URL_S3'] = store.endpoint;
});
after(async () => {
  for (const each of [sts, metadata, store]) await each?.[Symbol.asyncDispose]();
});
beforeEach((context) => {
  root = makeRoot(config);
  calls = [];
  if ('after' in context) context.after(() => root.remove());
});

const systemd: Systemd = {
  enable: async (units) => void calls.push(`enable ${units.join(' ')}`),
  start: async (units) => void calls.push(`start ${units.join(' ')}`),
  restart: async (units) => void calls.push(`restart ${units.join(' ')}`),
  states: async (units) => units.map(() => 'active'),
  stop: async (units) => void calls.push(`stop ${units.join(' ')}`),
  joinAgain: async (afterMs) => void (nextJoinMs = afterMs),
};
let nextJoinMs: number;

const machine = (): JoinDependencies => ({
  files: root.files,
  systemd,
  report: new JoinReport('boot-1'),
  readFacts: readMachineMetadata,
  openStore: openMachineStore,
  pollMs: 100,
  healthMs: 5000,
});

/** Runs the join and signs its CSRs as they appear, as the Temporal worker does. */
async function joinSigned(): Promise<void> {
  let joined = false;
  const joining = joinZone(machine()).finally(() => (joined = true));
  while (!joined) {
    await sleep(100);
    await sign().catch((error: unknown) => assert.equal((error as Error).name, 'NoSuchKey'));
  }
  await joining;
}

async function sign(): Promise<void> {
  const requests = await Promise.all(
    PROFILES.map(async (id) => [id, await store.get(keys.request(id))] as const),
  );
  const signed = signRequests(new Map(requests), authorities, 'border', nodeFacts());
  await store.put(keys.certificates, JSON.stringify(signed));
}

const report = async () => joinPhaseReportSchema.parse(JSON.parse(await store.get(keys.phase)));
const UNITS =
  'zonewright-api-proxy.service zonewright-ssh.service zonewright-border-agent.service zonewright-haproxy.service zonewright-names.service zonewright-zone-worker.service';

test('an agent refuses an object whose metadata names a newer format', async () => {
  const own = await openMachineStore(config);
  const Key = keys.secrets('newer');
  const put = (format: string): Promise<unknown> =>
    store.client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: '{}', Metadata: { format } }));
  await put('1');
  assert.equal(await own.get(Key), '{}');
  await put('2');
  await assert.rejects(own.get(Key), /secrets\/newer\.json.*upgrade zonewright/s);
});

test('a machine gets its credentials from a metadata service that takes over a second to answer', async (t) => {
  await using slow = await openMetadata({ delayMs: 1500 });
  process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = slow.url;
  t.after(() => (process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = metadata.url));
  const own = await openMachineStore(config);
  await own.put('slow.txt', 'written');
  assert.equal(await store.get('slow.txt'), 'written');
});

test('a border joins, and a second boot reuses its keys and certificates', async () => {
  await joinSigned();
  const { phase, history, software } = await report();
  assert.equal(phase, 'ready');
  assert.deepEqual(software, {
    release: ZONEWRIGHT_VERSION,
    agents: ['join', 'api-proxy', 'ssh', 'border', 'haproxy', 'names', 'zone-worker'],
  });
  assert.deepEqual(
    history.map((entry) => entry.phase),
    ['metadata', 'hostname', 'keys', 'requests', 'certificates', 'configuration', 'units', 'health', 'ready'],
  );
  assert.match(await store.get(keys.log), /certificates[\s\S]*ready/);
  assert.deepEqual(calls, [`enable ${UNITS}`, `restart ${UNITS}`]);
  assert.deepEqual(metadata.withoutToken, []);

  const at = (path: string): string => root.files.at(path);
  assert.equal(statSync(at('/etc/zonewright/pki/operator.key')).mode & 0o777, 0o600);
  for (const name of ['operator', 'etcd-client']) {
    const ca = at(name === 'operator' ? '/etc/kubernetes/pki/ca.crt' : '/etc/etcd/pki/ca.crt');
    assert.match(
      execFileSync('openssl', ['verify', '-CAfile', ca, at(`/etc/zonewright/pki/${name}.crt`)], {
        encoding: 'utf8',
      }),
      /OK/,
    );
  }
  assert.deepEqual(
    readFileSync(at('/etc/resolv.conf'), 'utf8').match(/^nameserver .*$/gm),
    ['nameserver 172.16.0.10', 'nameserver 169.254.169.253'],
    'the border comes first, with the VPC resolver as fallback',
  );
  assert.equal(
    readFileSync(at('/proc/sys/kernel/hostname'), 'utf8'),
    'i-0123456789abcdef0.border-0.zone.local',
  );
  assert.match(
    readFileSync(at('/etc/hosts'), 'utf8'),
    /^127\.0\.0\.1 localhost\n172\.16\.0\.70 \S+\.border-0\.zone\.local i-0123456789abcdef0\.border\.zone\.local node\.zone\.local/,
  );
  assert.match(readFileSync(at('/etc/zonewright/node.env'), 'utf8'), /^ZW_PRIVATE_IP=172\.16\.0\.70$/m);

  const left = new Scrape(readFileSync(at(`${TEXTFILE_METRICS_DIR}/join.prom`), 'utf8'));
  // Renewal is due after two thirds of the year, and overdue halfway between then and expiry.
  const late = left.value(RENEWAL_OVERDUE_METRIC, { certificate: 'operator' }) ?? 0;
  assert.ok(Math.abs(late * 1_000 - Date.now() - (YEAR_MS * 5) / 6) < 600_000);

  const key = readFileSync(at('/etc/zonewright/pki/operator.key'), 'utf8');
  calls = [];
  await joinZone(machine());
  assert.deepEqual(calls, [`enable ${UNITS}`, `start ${UNITS}`]);
  assert.equal(readFileSync(at('/etc/zonewright/pki/operator.key'), 'utf8'), key);
  assert.ok(!(await report()).history.some((entry) => entry.phase === 'requests'));
});

test('a machine renews certificates after two thirds of their lifetime and restarts units that do not reload them', async () => {
  await joinSigned();
  assert.ok(Math.abs(nextJoinMs - (2 / 3) * YEAR_MS) < 600_000);
  const path = root.files.at('/etc/zonewright/pki/operator.crt');
  const requests = new Map([['operator', await store.get(keys.request('operator'))]]);
  const aged = signRequests(
    requests,
    authorities,
    'border',
    nodeFacts(),
    new Date(Date.now() - 0.7 * YEAR_MS),
  );
  writeFileSync(path, aged.certificates['operator'] ?? '');
  calls = [];
  await joinSigned();
  const restarted = 'zonewright-ssh.service zonewright-names.service zonewright-zone-worker.service';
  assert.deepEqual(calls, [`enable ${UNITS}`, `start ${UNITS}`, `restart ${restarted}`]);
  assert.ok(renewalTimeOf(readFileSync(path, 'utf8')) > Date.now() + YEAR_MS / 2);
});

test('a recreated machine ignores certificates for other keys and waits for its own', async () => {
  // The store still holds the certificates of the previous test's machine.
  const joining = joinZone(machine());
  for (let left = 100; (await report()).phase !== 'certificates' && left > 0; left--) {
    await sleep(50);
  }
  assert.match((await report()).detail ?? 'waiting', /waiting/);
  while ((await report()).phase !== 'ready') {
    await sign();
    await sleep(100);
  }
  await joining;
  assert.equal((await report()).phase, 'ready');
});

test(
  'CSRs that were uploaded while others were being signed are uploaded again',
  { timeout: deadlineMs(20) },
  async () => {
    let puts = 0;
    const signer = memoryStore((all, key) => {
      if (!key.includes('/csr/')) return;
      puts += 1;
      // The signer read only the first CSR. The others are older than its response, so they look already signed.
      if (puts > 1 && puts <= PROFILES.length) return;
      const signed = signRequests(requestsIn(all), authorities, 'border', nodeFacts());
      all.objects.set(all.keys.certificates, JSON.stringify(signed));
    });
    await joinZone({ ...machine(), openStore: async () => signer, pollMs: 5 });
    assert.equal(puts, PROFILES.length + PROFILES.length - 1, 'a signed CSR is not uploaded again');
  },
);

test('the join fails if a certificate has no key', async () => {
  await joinSigned();
  rmSync(root.files.at('/etc/zonewright/pki/operator.key'));
  await assert.rejects(
    joinZone(machine()),
    /"\/etc\/zonewright\/pki\/operator": its certificate exists, its key does not/,
  );
});

test('a worker node imports its images while it waits for its certificates', async () => {
  const worker = { ...machineConfig('worker'), region: REGION, bucket: BUCKET };
  writeFileSync(root.files.at('/etc/zonewright/machine.json'), JSON.stringify(worker));
  const start = (units: readonly string[]) => Promise.reject(new Error(`started first: ${String(units)}`));
  await assert.rejects(
    joinZone({ ...machine(), systemd: { ...systemd, restart: start } }),
    /^Error: started first: containerd\.service,zonewright-images\.service$/,
  );
  assert.match(root.files.read('/etc/containerd/config.toml'), /sandbox_image/);
});

test('an invalid configuration is rejected with its file path', async () => {
  writeFileSync(root.files.at('/etc/zonewright/machine.json'), '{"role": "border"}');
  await assert.rejects(joinZone(machine()), /machine\.json[\s\S]*zone: \(missing\)/);
});

test('in an existing VPC, a new machine finds the zone store without the DNS servers of DHCP', async () => {
  const inVpc = { ...config, format: 3, cluster: { ...config.cluster, zoneCidr: '172.16.0.0/23' } };
  root.files.write({ path: '/etc/zonewright/machine.json', text: JSON.stringify(inVpc) });
  root.files.write({ path: '/etc/resolv.conf', text: 'nameserver 10.0.0.53\n' });
  const openStore = () => Promise.reject(new Error(root.files.read('/etc/resolv.conf')));
  await assert.rejects(joinZone({ ...machine(), openStore }), { message: 'nameserver 169.254.169.253\n' });
  await joinSigned();
  await assert.rejects(joinZone({ ...machine(), openStore }), /nameserver 172.16.0.10/);
});
