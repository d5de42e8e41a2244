/** Follows docs/start/existing-cluster.md without root, on a kubeadm control plane and a store that has only S3. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { withEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { openTestStore } from '../machine/stand-ins.ts';
import { until } from '../waiting.ts';
import { startKubeadmCluster } from './kubeadm.ts';
import { attachCommand, ClusterUser } from './user.ts';
import * as fc from 'fast-check';
import { parseCronJobSettings } from '../../clients/etcd/cron-job.ts';
import { parseCron } from '../../domain/cron.ts';
import { creationTimeOfStoredNamespace } from '../../domain/etcd/identity.ts';
import { cronProblem } from '../../domain/schedules.ts';
import { seed } from '../sampling.ts';

const apiServerKey = randomBytes(32).toString('base64');
const snapshotKey = randomBytes(32).toString('base64');

await obtainAllTools(['temporal', 'etcd', 'etcdutl']);
const cluster = await startKubeadmCluster({
  encryptionConfiguration: JSON.stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    // Secrets stay readable, for the warning. Restoring a ConfigMap still needs the key.
    resources: [
      {
        resources: ['configmaps'],
        providers: [{ aescbc: { keys: [{ name: 'one', secret: apiServerKey }] } }],
      },
    ],
  }),
});
const { kubectl, etcd } = cluster;
const store = await openTestStore();
const user = new ClusterUser();
const { folder, home, good, refused, health } = user;
const scratch = join(home, 'attached/backups/prod');

after(async () => {
  await user.close();
  await Promise.all([cluster.stop(), store[Symbol.asyncDispose]()]);
});

const worker = async () => (await health()).processes.find(({ name }) => name === 'worker');
const backupStates = async () =>
  JSON.parse(await good('etcd', 'backups', 'prod', '--json')).backups.map(({ state }) => state);

const ATTACH = attachCommand(cluster, store);
const RESTORE = ['etcd', 'restore', 'prod', 'latest', '--namespace=shop', '--yes'];

test('bad input is refused, and no context is written', async () => {
  await refused(/reserved for zones/, ...ATTACH.with(2, 'zone03'));
  await refused(/A folder of letters/, ...ATTACH, '--store=s3://bucket/../other');
  await refused(/Cannot use the kubeconfig/, ...ATTACH, `--kubeconfig=${etcd.keyFile}`);
  await refused(/Cannot use bucket "missing"/, ...ATTACH, '--store=s3://missing');
  assert.ok(!existsSync(join(home, 'contexts')));
});

test('attaching needs no Temporal, and the plan warns until the snapshots are encrypted', async () => {
  await kubectl('create', 'namespace', 'shop');
  await kubectl('-n', 'shop', 'create', 'secret', 'generic', 'db', '--from-literal=password=correct-horse');
  await kubectl('-n', 'shop', 'create', 'configmap', 'look', '--from-literal=colour=green');
  await kubectl('-n', 'shop', 'create', 'deployment', 'web', '--image=web');

  assert.match(await good(...ATTACH), /etcd 3\.5\..*no kubeconfig/);
  await user.useFreePorts();
  assert.match(await good('etcd', 'backup', 'prod', '--plan'), /Secrets are stored readable/);
  await refused(/it has no kubeconfig/, ...RESTORE);

  writeFileSync(join(folder, 'backup.key'), snapshotKey);
  const attachWith = async (file) => {
    const options = [
      '--key-file=backup.key',
      `--kubeconfig=${cluster.kubeconfig}`,
      `--encryption-config=${file}`,
    ];
    return good('etcd', 'attach', 'prod', ...options);
  };
  const wrong = readFileSync(cluster.encryptionConfigFile, 'utf8').replace(apiServerKey, snapshotKey);
  writeFileSync(join(folder, 'wrong.yaml'), wrong);
  assert.match(await attachWith('wrong.yaml'), /wrong\.yaml" does not decrypt the configmaps .* key "one"/);
  assert.doesNotMatch(await attachWith(cluster.encryptionConfigFile), /does not decrypt/);
  assert.doesNotMatch(await good('etcd', 'backup', 'prod', '--plan'), /readable/);
});

test("a namespace's stored value gives the creation time that kubectl prints", async () => {
  for (const { metadata } of JSON.parse(await kubectl('get', 'namespaces', '-o=json')).items) {
    const value = await withEtcdVoters(etcd, (client) =>
      client.get(`/registry/namespaces/${metadata.name}`).string('latin1'),
    );
    assert.equal(creationTimeOfStoredNamespace(value), Date.parse(metadata.creationTimestamp));
  }
});

test('Kubernetes accepts the schedule of the CronJob for each generated expression that we accept', async () => {
  const field = (min, max, ...names) => {
    const value = fc.oneof(fc.integer({ min, max }).map(String), fc.constantFrom(`0${min}`, ...names));
    const range = fc.oneof(
      fc.constantFrom('*', '?'),
      value,
      fc.tuple(value, value).map((ends) => ends.join('-')),
    );
    const item = fc.tuple(range, fc.constantFrom('', '', '/1', '/2', '/15')).map((parts) => parts.join(''));
    return fc.oneof(fc.constant('*'), fc.array(item, { minLength: 1, maxLength: 2 }).map(String));
  };
  const fields = fc.tuple(
    field(0, 59),
    field(0, 23),
    field(1, 31),
    field(1, 12, 'jan', 'Sept', 'DECEMBER'),
    field(0, 7, 'sat', 'sun', 'Tues', 'Sunday'),
  );
  const accepted = fields.map((parts) => parts.join(' ')).filter((one) => cronProblem(one) === undefined);
  const expressions = [
    '@Daily',
    '0 2 * * 7',
    ' 0\t2 1-31 * sat-sun',
    ...(await fc.sample(accepted, { seed: Number(seed), numRuns: 200 })),
  ];
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  const items = expressions.map((expression, at) => {
    const { schedule } = parseCronJobSettings(expression, 'a');
    assert.deepEqual(parseCron(schedule), parseCron(expression));
    // Otherwise Kubernetes would run it on the days of either field.
    assert.match(schedule, / \*( \S+ \S+)?$/);
    return {
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata: { name: `job-${at}` },
      spec: { schedule, jobTemplate: { spec: { template } } },
    };
  });
  writeFileSync(join(folder, 'jobs.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await kubectl('create', '--dry-run=server', '-f', join(folder, 'jobs.json'));
});

test("another cluster cannot take an attached cluster's name", async () => {
  const record = await store.get('attached/prod.json');
  await store.put('attached/prod.json', JSON.stringify({ ...JSON.parse(record), uid: 'another' }));
  await refused(/another cluster is attached/, ...ATTACH).finally(() =>
    store.put('attached/prod.json', record),
  );
});

test("attaching again keeps a later release's fields", async () => {
  const record = async () => JSON.parse(await store.get('attached/prod.json'));
  const changed = { ...(await record()), later: [1] };
  await store.put('attached/prod.json', JSON.stringify(changed));
  await good('etcd', 'attach', 'prod');
  assert.deepEqual(await record(), changed);
});

test('a scheduled backup is proven although its Temporal worker is killed, and writes nothing', async () => {
  assert.ok(existsSync(join(home, 'contexts/backups.yaml')));
  await user.serve();
  assert.equal((await health()).credentials, 'valid');
  const { pid } = await worker();

  // A daily time keeps a second run out of this test.
  const due = new Date(Date.now() + 80_000);
  await good('etcd', 'backup', 'prod', `--cron=${due.getUTCMinutes()} ${due.getUTCHours()} * * *`);
  await until('the snapshot starts', 180, async () => readdirSync(scratch).length > 0, 5);
  process.kill(pid, 'SIGKILL');
  await until('the proof ends', 180, async () => (await backupStates()).includes('proven'), 3_000);

  assert.deepEqual(await backupStates(), ['proven']);
  assert.equal((await worker()).restarts, 1);
  assert.deepEqual(readdirSync(scratch), []);
  assert.doesNotMatch((await withEtcdVoters(etcd, (client) => client.getAll().keys())).join(), /zonewright/);
  assert.doesNotMatch(user.log, /defragment/);
});

test('a backup can be proven again, and opened', async () => {
  await good('etcd', 'prove', 'prod', 'latest', '--yes');
  const keys = ['--key-file=backup.key', `--encryption-config=${cluster.encryptionConfigFile}`];
  assert.match(
    await good('etcd', 'open', 'latest', '--zone=prod', ...keys, '--export=shop'),
    /colour: green/,
  );
});

test('a deleted namespace is restored, after a safety backup of what it overwrites', async () => {
  await kubectl('delete', 'namespace', 'shop');
  assert.match(await good(...RESTORE), /4 created, 0 overwritten/);
  assert.equal(
    atob(await kubectl('-n', 'shop', 'get', 'secret', 'db', '-o=jsonpath={.data.password}')),
    'correct-horse',
  );

  // From here on, the kubeconfig has a token instead of a certificate.
  await kubectl('create', 'serviceaccount', 'restorer');
  await kubectl(
    'create',
    'clusterrolebinding',
    'restorer',
    '--clusterrole=cluster-admin',
    '--serviceaccount=default:restorer',
  );
  const kubeconfig = JSON.parse(await kubectl('config', 'view', '--flatten', '-o=json'));
  kubeconfig.users[0].user = { token: (await kubectl('create', 'token', 'restorer')).trim() };
  writeFileSync(cluster.kubeconfig + '.token', JSON.stringify(kubeconfig));
  await good('etcd', 'attach', 'prod', `--kubeconfig=${cluster.kubeconfig}.token`);
  await kubectl('-n', 'shop', 'patch', 'configmap', 'look', '-p', '{"data":{"colour":"red"}}');
  assert.match(await good(...RESTORE), /0 created, 1 overwritten/);
  assert.equal(
    await kubectl('-n', 'shop', 'get', 'configmap', 'look', '-o=jsonpath={.data.colour}'),
    'green',
  );
  assert.deepEqual(await backupStates(), ['proven', 'proven']);
});

test("no key or Secret reaches the bucket or Temporal's database", () => {
  const secrets = [
    'correct-horse',
    btoa('correct-horse'),
    apiServerKey,
    snapshotKey,
    readFileSync(etcd.keyFile, 'utf8').split('\n')[2],
  ];
  const args = ['-rlF', ...secrets.flatMap((one) => ['-e', one]), store.bucketFolder, home];
  assert.throws(() => execFileSync('grep', args), { status: 1 });
});

test('detaching stops the schedule, and keeps the backups', async () => {
  assert.match(await good('etcd', 'detach', 'prod', '--yes'), /deleted schedule backup-prod/);
  assert.match(await good('schedule', 'list'), /No schedules/);
  await good('etcd', 'download', 'prod', 'latest', 'snapshot.db', '--key-file=backup.key');
  assert.ok(readFileSync(join(folder, 'snapshot.db')).includes('correct-horse'));
  await refused(/it is detached/, 'etcd', 'backup', 'prod');
  assert.deepEqual(await backupStates(), ['proven', 'proven']);
});
