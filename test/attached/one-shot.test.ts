/**
 * The README's two commands from the installed package, and then the bad days of docs/start/existing-cluster.md, all
 * without `serve`. The tests share one cluster and one bucket, and run in order.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { obtainAllTools } from '../../toolchain/index.ts';
import { openTestStore } from '../machine/stand-ins.ts';
import { installPackage } from '../project/installed-package.ts';
import { until } from '../waiting.ts';
import { startKubeadmCluster } from './kubeadm.ts';
import { attachCommand, ClusterUser } from './user.ts';

const { etcdutl } = await obtainAllTools(['temporal', 'etcd', 'etcdutl']);
const shared = mkdtempSync(join(tmpdir(), 'zonewright-one-shot-'));
const zonewright = [installPackage(shared)];
const [cluster, store] = await Promise.all([startKubeadmCluster({ etcd: 'etcd' }), openTestStore()]);
const { kubectl } = cluster;
const [keyFile, notifyFile, notified] = ['backup.key', 'notify.yaml', 'notified'].map((name) =>
  join(shared, name),
);
writeFileSync(keyFile, randomBytes(32).toString('base64'));
writeFileSync(
  notifyFile,
  JSON.stringify({
    receivers: { log: { command: ['sh', '-c', `cat >> ${notified}; echo >> ${notified}`] } },
  }),
);

const pings: string[] = [];
const monitor = createServer((request, response) => response.end(String(pings.push(request.url ?? ''))));
await once(monitor.listen(0, '127.0.0.1'), 'listening');

const users: ClusterUser[] = [];
function newMachine() {
  const one = new ClusterUser(zonewright);
  users.push(one);
  one.env.ZONEWRIGHT_NOTIFY = notifyFile;
  one.env.ZONEWRIGHT_BACKUP_PING_URL = `http://127.0.0.1:${monitor.address().port}/secret-token`;
  return one;
}
const user = newMachine();
const { good, refused, backups } = user;

after(async () => {
  monitor.close();
  for (const one of users) await one.close();
  await Promise.all([cluster.stop(), store[Symbol.asyncDispose]()]);
  rmSync(shared, { recursive: true });
});

/** Returns the texts that were sent since the last call. */
function takeNotifications() {
  const lines = existsSync(notified) ? readFileSync(notified, 'utf8').trim().split('\n') : [];
  rmSync(notified, { force: true });
  return lines.map((line) => JSON.parse(line).text);
}

/** The processes that have inherited a user's environment. */
const processesOf = ({ home }: ClusterUser) =>
  globSync('/proc/[0-9]*/environ')
    .filter((file) => {
      try {
        return readFileSync(file, 'utf8').includes(`ZONEWRIGHT_HOME=${home}`);
      } catch {
        return false;
      }
    })
    .map((file) => readFileSync(join(dirname(file), 'cmdline'), 'utf8'));

const states = async () => (await backups()).map(({ state }) => state);
const [, , , ...WHERE] = attachCommand(cluster, store);
const STORE = WHERE.slice(0, 2);
const ONLY_NEWEST = ['last', 'hourly', 'daily', 'weekly'].map((rule) => `--keep-${rule}=0`);
const restore = (backup) => ['etcd', 'restore', 'prod', backup, '--namespace=shop', '--yes'];

async function attachOnNewMachine(etcdOf = cluster) {
  const other = newMachine();
  await other.good(
    ...attachCommand(etcdOf, store),
    `--key-file=${keyFile}`,
    `--kubeconfig=${etcdOf.kubeconfig}`,
  );
  await other.useFreePorts();
  return other;
}

test("the README's two commands take a proven backup, and leave nothing running", async () => {
  const readme = readFileSync(join(import.meta.dirname, '../../README.md'), 'utf8');
  const block = /Already have a cluster[^]*?```sh\n([^]*?)```/.exec(readme)?.[1] ?? '';
  const [attach, backup, ...more] = block
    .trim()
    .split('\n')
    .map((line) => line.replace(/ +#.*/, '').split(' ').slice(1));
  assert.deepEqual(more, []);
  await kubectl('create', 'namespace', 'shop');
  const configMaps = Array.from({ length: 30 }, (_, n) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: `item-${n}` },
    data: { n: String(n) },
  }));
  writeFileSync(
    join(shared, 'shop.json'),
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items: configMaps }),
  );
  await kubectl('-n', 'shop', 'create', '-f', join(shared, 'shop.json'));

  // The added flags say where this test's cluster and store are.
  await good(...attach, ...WHERE);
  await user.useFreePorts();
  assert.match(await good(...backup), /^backup-prod\S*: proven/);

  assert.deepEqual(processesOf(user), []);
  assert.deepEqual([pings, takeNotifications()], [['/secret-token'], []]);
  assert.throws(() => execFileSync('grep', ['-r', 'secret-token', store.bucketFolder, user.home]), {
    status: 1,
  });
  assert.match(await good('doctor'), /backups of prod/);
});

test('turning on encryption names the backups that stay readable', async () => {
  const attached = await good(
    'etcd',
    'attach',
    'prod',
    `--key-file=${keyFile}`,
    `--kubeconfig=${cluster.kubeconfig}`,
  );
  assert.match(attached, /1 earlier backups are not encrypted/);
  assert.match(await good('etcd', 'backups', 'prod'), /ENCRYPTED[^]*proven +no /);
});

test('what needs a running server is refused', async () => {
  await refused(
    /Cannot use --every.*nothing would be left running[^]*--cron-job/,
    'etcd',
    'backup',
    'prod',
    '--every=1h',
  );
  await refused(/Cannot use --detach/, 'etcd', 'backup', 'prod', '--detach');
});

/** Starts a backup, and sends a signal to its command once its folder is in the bucket. */
async function interruptBackup(signal) {
  const folders = () => globSync(join(store.bucketFolder, 'zones/prod/backups/*/backup.json')).length;
  const before = folders();
  const command = user.start('etcd', 'backup', 'prod');
  await until('the backup begins', 90, async () => folders() > before, 5);
  command.kill(signal);
  const [code] = await once(command, 'exit');
  await until('its processes end', 10, async () => processesOf(user).length === 0, 50);
  return code;
}

test('SIGTERM undoes the backup, as Ctrl-C does', async () => {
  assert.equal(await interruptBackup('SIGTERM'), 1);
  assert.deepEqual(await states(), ['proven']);
  assert.match(takeNotifications().join(), /has failed: Aborted/);
});

let other: ClusterUser;

test('a killed backup does not stop the next one, on another machine, which cannot tell that it has ended', async () => {
  await interruptBackup('SIGKILL');
  assert.deepEqual(await states(), ['under way', 'proven']);
  other = await attachOnNewMachine();
  await other.good('etcd', 'backup', 'prod');
  assert.deepEqual(await states(), ['proven', 'under way', 'proven']);
});

let beforeLoss: string;

test('the last backup from before a loss is kept against all rules, and the user is told', async () => {
  [{ backup: beforeLoss }] = await backups();
  await kubectl('delete', 'namespace', 'shop');
  const told = new RegExp(
    `lost much of its content: the number of application objects fell from 3\\d to \\d\\. Backup ${beforeLoss} `,
  );
  pings.length = 0;
  await refused(told, 'etcd', 'backup', 'prod', '--strict', ...ONLY_NEWEST);
  assert.match(takeNotifications().join(), told);
  assert.deepEqual(pings, []);
  assert.deepEqual(readdirSync(join(user.home, 'attached/backups/prod')), []);

  assert.match(await good('etcd', 'backup', 'prod'), told);
  assert.match(takeNotifications().join(), told);
  assert.deepEqual(pings, []);
  assert.deepEqual(
    (await backups())
      .slice(1)
      .filter(({ state }) => state === 'proven')
      .map(({ backup }) => backup),
    [beforeLoss],
  );
  const { stderr } = await user.run('etcd', 'download', 'prod', 'latest', 'after-loss.db');
  assert.match(stderr, new RegExp(`warning: .* ${beforeLoss} is the last backup from before`));
});

test('a restore names the newest backup that has the namespace, and works from any machine', async () => {
  await refused(new RegExp(`the newest backup that has it is ${beforeLoss}`), ...restore('latest'));
  assert.match(await good(...restore(beforeLoss)), /3\d created, 0 overwritten/);
  await kubectl('-n', 'shop', 'patch', 'configmap', 'item-7', '-p', '{"data":{"n":"changed"}}');
  assert.match(await other.good(...restore(beforeLoss)), /0 created, 1 overwritten/);
  assert.equal(await kubectl('-n', 'shop', 'get', 'configmap', 'item-7', '-o=jsonpath={.data.n}'), '7');
});

test('after etcd has lost its disk, the backup fails, says so and deletes nothing', async () => {
  // The loss is cured by the first backup that has the namespace again.
  await user.serve(
    ({ processes, backupProblems }) =>
      backupProblems.length === 1 && processes.every(({ state }) => state === 'ready'),
  );
  await good('etcd', 'backup', 'prod', '--every=24h');
  await good('etcd', 'backup', 'prod', '--strict');
  await user.stopServing();
  const before = await backups();
  takeNotifications();
  pings.length = 0;

  await cluster.loseEtcdDisk();
  await refused(/etcd holds another cluster[^]*No backup was deleted/, 'etcd', 'backup', 'prod');
  assert.deepEqual(await backups(), before);
  assert.match(takeNotifications().join(), /etcd holds another cluster/);
  assert.deepEqual(pings, []);
  assert.match((await user.run('doctor')).stdout, /etcd holds another cluster/);
});

test('with only the bucket and the key, the manual leads to a running control plane and its schedule', async (t) => {
  await cluster.stop();
  const rescuer = newMachine();
  await rescuer.refused(/Cannot find backups of "prd"[^]*one of prod/, 'etcd', 'backups', 'prd', ...STORE);
  const manual = readFileSync(join(import.meta.dirname, '../../docs/start/existing-cluster.md'), 'utf8');
  const section = manual.slice(manual.indexOf('## Restore the whole cluster'));
  const commandOf = (start) =>
    new RegExp(`^(?:sudo )?(${start}[^#\\n]*)`, 'm')
      .exec(section.replaceAll('\\\n', ''))[1]
      .trim()
      .split(/ +/)
      .slice(1);
  writeFileSync(join(rescuer.folder, 'backup.key'), readFileSync(keyFile));

  assert.match(await rescuer.good(...commandOf('zonewright etcd backups'), ...STORE), new RegExp(beforeLoss));
  const open = commandOf('zonewright etcd open');
  assert.match(await rescuer.good(...open.toSpliced(open.indexOf('--'), 0, ...STORE)), /shop/);
  await rescuer.good(...commandOf('zonewright etcd download'), ...STORE);
  const recovered = await startKubeadmCluster({
    etcd: 'etcd',
    async prepare(folder) {
      const peer = /--initial-advertise-peer-urls=https:\/\/(\S+)/.exec(
        readFileSync(join(folder, 'manifests/etcd.yaml'), 'utf8'),
      )[1];
      const here = (word) =>
        word
          .replace('/var/lib/etcd', join(folder, 'etcd'))
          .replace('$NODE', 'control-plane')
          .replace('$IP:2380', peer);
      rmSync(join(folder, 'etcd'), { recursive: true, force: true });
      execFileSync(etcdutl, commandOf('etcdutl snapshot restore').map(here), {
        cwd: rescuer.folder,
        stdio: 'pipe',
      });
    },
  });
  t.after(recovered.stop);
  assert.equal(
    await recovered.kubectl('-n', 'shop', 'get', 'configmap', 'item-7', '-o=jsonpath={.data.n}'),
    '7',
  );

  const node = await attachOnNewMachine(recovered);
  await node.serve();
  await until('the schedule is back', 30, async () =>
    /backup-prod/.test(await node.good('schedule', 'list')),
  );
  await node.good('schedule', 'trigger', 'backup-prod');
  await node.stopServing();
  const { problems } = JSON.parse(await node.good('etcd', 'backups', 'prod', '--json'));
  assert.deepEqual(
    problems.map(({ kind }) => kind),
    ['restore'],
  );
  await node.good('etcd', 'pin', 'prod', problems[0].backup);
  assert.equal((await node.backups())[0].ofCopy, undefined);
  assert.match(await node.good('etcd', 'detach', 'prod', '--yes'), /deleted schedule backup-prod/);
  await node.serve();
  await until('the schedule is gone', 30, async () =>
    /No schedules/.test(await node.good('schedule', 'list')),
  );
});
