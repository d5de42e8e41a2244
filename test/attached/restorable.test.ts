/**
 * What can make backups useless, through the CLI with a real etcd and S3 server. The rules keep only the newest backup, so each
 * other backup that stays is kept for a reason. The tests run in order, and each ends without an open problem.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { obtainAllTools } from '../../toolchain/index.ts';
import { startEtcd } from '../activities/etcd-fixture.ts';
import { openTestStore } from '../machine/stand-ins.ts';
import { putNamespace } from './kubernetes-etcd.ts';
import { attachCommand, ClusterUser } from './user.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';

const { etcdutl } = await obtainAllTools(['temporal', 'etcd', 'etcdutl']);
const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const store = stack.use(await openTestStore());
let etcd = stack.adopt(await startEtcd(), (one) => one.stop());
let pings = 0;
let refusesDeletions = false;

/** The outside monitor, and a proxy of the store that can refuse deletions as a bucket policy would. */
const proxy = createServer((incoming, response) => {
  const { method, url, headers } = incoming;
  if (url === '/ping') return void response.end(String(++pings));
  if (method === 'DELETE' && refusesDeletions)
    return void response
      .writeHead(403)
      .end('<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>');
  const forward = request(store.endpoint + url, { method, headers }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
  );
  incoming.pipe(forward.on('error', () => response.destroy()));
});
await once(stack.use(proxy).listen(0, '127.0.0.1'), 'listening');
const endpoint = `http://127.0.0.1:${proxy.address().port}`;

const [user, colleague] = [0, 1].map(() => stack.adopt(new ClusterUser(), (one) => one.close()));
user.env.ZONEWRIGHT_BACKUP_PING_URL = `${endpoint}/ping`;
const { good, refused } = user;
const [keyFile, savedKey] = ['backup.key', 'saved.key'].map((name) => join(user.folder, name));
const attach = (source = etcd) => [
  ...attachCommand({ etcd: source.access }, { endpoint }),
  `--key-file=${keyFile}`,
];
const BACKUP = [
  'etcd',
  'backup',
  'prod',
  '--strict',
  ...['last', 'hourly', 'daily', 'weekly'].map((rule) => `--keep-${rule}=0`),
];

const backUp = async () => JSON.parse(await good(...BACKUP, '--json')).result.backup;
const names = async () => (await user.backups()).map(({ backup }) => backup);
const fill = (prefix, count) =>
  Promise.all(
    Array.from({ length: count }, (_, n) => etcd.client.put(`/registry/${prefix}-${n}`).value('x').exec()),
  );
const download = async (selector, ...flags) =>
  JSON.parse(
    await good(
      'etcd',
      'download',
      'prod',
      selector,
      join(user.folder, randomBytes(4).toString('hex')),
      '--json',
      ...flags,
    ),
  );

async function assertBackupFails(message) {
  const earlier = pings;
  await refused(message, ...BACKUP);
  assert.equal(pings, earlier);
}

async function assertDoctorFails(message) {
  const { code, stdout } = await user.run('doctor');
  assert.match(stdout, message);
  assert.notEqual(code, 0);
}

/** Starts an etcd from a snapshot, as the manual says. Its cluster id depends on `peer`. */
async function restore({ file }, peer) {
  const flags = [
    `--data-dir=${file}-${new URL(peer).port}`,
    '--name=director-0',
    `--initial-cluster=director-0=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  execFileSync(
    etcdutl,
    ['snapshot', 'restore', file, ...flags, '--bump-revision=1000000000', '--mark-compacted'],
    { stdio: 'pipe' },
  );
  return stack.adopt(await startEtcd(...flags), (one) => one.stop());
}

for (const namespace of ['kube-system', 'shop']) await putNamespace(etcd.client, namespace);
await Promise.all([fill('clusterroles/role', 200), fill('configmaps/shop/config', 100)]);

test("the guide's first line keeps an existing key", () => {
  const [line] = /^.*openssl rand.*$/m.exec(
    readFileSync(join(import.meta.dirname, '../../docs/start/existing-cluster.md'), 'utf8'),
  );
  execFileSync('sh', ['-ec', `${line}\ncp backup.key saved.key\n${line}`], {
    cwd: user.folder,
    env: { ...process.env, HOME: user.folder },
  });
  assert.deepEqual(readFileSync(keyFile), readFileSync(savedKey));
});

test('an overwritten key file is refused and reported, and a backup for the saved key stays', async () => {
  await good(...attach());
  await user.useFreePorts();
  const first = await backUp();
  assert.equal(pings, 1);
  writeFileSync(keyFile, randomBytes(32).toString('base64'));
  await refused(/does not have key \w+, which encrypts its backups[^]*--replace-key/, ...attach());
  await assertDoctorFails(/the key file does not have its key/);
  await assertBackupFails(/the key file of prod has been replaced/);
  assert.equal((await download('latest', `--key-file=${savedKey}`)).backup, first);
  assert.match(await good(...attach(), '--replace-key'), /the key has changed/);
  await good('doctor');
  await good('etcd', 'unpin', 'prod', first);
});

// Scripts of earlier releases change the key by naming a new file, so without a terminal that only warns.
test('a key is rotated by a new first line, or replaced by naming a new file, without an alarm', async () => {
  const [last] = await names();
  writeFileSync(keyFile, `${randomBytes(32).toString('base64')}\n${readFileSync(keyFile).toString()}`);
  assert.deepEqual([await backUp(), last], await names());
  assert.match(await good('etcd', 'attach', 'prod', `--key-file=${savedKey}`), /the key has changed/);
  await good(...attach());
});

test('at a terminal, a new key file needs an answer', async () => {
  const main = join(import.meta.dirname, '../../clients/cli/main.ts');
  const line = `${process.execPath} ${main} etcd attach prod --key-file=${savedKey}`;
  const child = spawn('script', ['--quiet', '--return', '--command', line, '/dev/null'], { env: user.env });
  let output = '';
  child.stdout.on('data', (part) => {
    if (!output.includes('[y/N]') && (output += part).includes('[y/N]')) child.stdin.write('n\n');
  });
  assert.deepEqual(await once(child, 'close'), [3, null], output);
  assert.match(output, /has another key than/);
  await good('doctor');
});

test('a backup without its snapshot is not proven', async () => {
  for (const file of globSync(join(store.bucketFolder, '**/snapshot.db'))) rmSync(file);
  assert.deepEqual(
    (await user.backups()).map(({ state }) => state),
    ['missing', 'missing'],
  );
  await assertDoctorFails(/cannot be restored: its snapshot is not in the bucket/);
  await refused(/its snapshot is not in the bucket/, 'etcd', 'download', 'prod', 'latest', 'none.db');
  assert.match(await good(...BACKUP), /warning: .* cannot be restored/);
});

test('the loss of every Secret and volume claim is a problem until they are back', async () => {
  const create = () =>
    Promise.all([fill('secrets/shop/secret', 60), fill('persistentvolumeclaims/shop/claim', 30)]);
  await create();
  const before = await backUp();
  for (const kind of ['secrets', 'persistentvolumeclaims'])
    await etcd.client.delete().prefix(`/registry/${kind}/`);
  await assertBackupFails(
    /persistentvolumeclaims fell from 30 to 0, and the number of secrets fell from 60 to 0/,
  );
  await create();
  await backUp();
  assert.ok((await names()).includes(before));
  await good('etcd', 'unpin', 'prod', before);
});

test('a loss is reported although deletions fail, and in each run until a user acknowledges it', async () => {
  const [before] = await names();
  const told = new RegExp(`lost much of its content.*Backup ${before} `);
  await etcd.client.delete().prefix('/registry/configmaps/');
  refusesDeletions = true;
  await assertBackupFails(told);
  refusesDeletions = false;
  await assertBackupFails(told);
  await good('etcd', 'pin', 'prod', before);
  await good('doctor');
});

test('a restore to an older state is reported, and the last backup from before it stays', async () => {
  const old = await download('latest');
  await fill('secrets/shop/newer', 5);
  const before = await backUp();
  const { members } = await etcd.client.cluster.memberList({});
  await etcd.stop();
  etcd = await restore(old, members[0].peerURLs[0]);
  await good(...attach());
  await assertBackupFails(new RegExp(`etcd was restored.*revision jumped.*Backup ${before} `));
  assert.deepEqual((await names()).slice(0, 2), [(await download('latest')).backup, before]);
  await good('etcd', 'unpin', 'prod', before);
});

test("a rehearsal's copy does not become latest, and two live clusters are an error", async () => {
  const real = await download('latest');
  const copy = await restore(real, `http://127.0.0.1:${await findFreeLocalPort()}`);
  assert.match(await colleague.good(...attach(copy)), /this is not the etcd that was attached/);
  await colleague.useFreePorts();
  await colleague.refused(/a copy of the cluster was backed up/, ...BACKUP);
  const [ofCopy] = await names();
  const { backup, warnings } = await download('latest');
  assert.equal(backup, real.backup);
  assert.match(warnings.join(), /may be only a copy/);
  await assertBackupFails(/two live clusters are backed up under this name/);
  await good('etcd', 'unpin', 'prod', ofCopy);
  await backUp();
  assert.ok(!(await names()).includes(ofCopy));
});

test('a discarded rehearsal is acknowledged as a copy, and the next backup passes', async () => {
  const real = await download('latest');
  const copy = await restore(real, `http://127.0.0.1:${await findFreeLocalPort()}`);
  await colleague.good(...attach(copy));
  await colleague.refused(new RegExp(`acknowledge prod ${real.backup} --restored.*--copy`), ...BACKUP);
  await refused(/specify --restored or --copy/, 'etcd', 'acknowledge', 'prod', real.backup);
  assert.match((await user.run('etcd', 'pin', 'prod', real.backup)).stderr, /warning: .*prod was restored/);
  assert.deepEqual(JSON.parse(await good('etcd', 'acknowledge', 'prod', real.backup, '--copy', '--json')), {
    format: 'acknowledged-problem/1',
    zone: 'prod',
    backup: real.backup,
    latest: real.backup,
  });
  await backUp();
});
