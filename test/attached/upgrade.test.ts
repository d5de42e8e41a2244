/** The real `serve` of the previous release backs up a kubeadm cluster on a schedule, and is replaced in the middle of a backup. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { PREVIOUS_RELEASE } from '../../domain/release.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { envVariableForToolPath } from '../../toolchain/engine.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { openTestStore } from '../machine/stand-ins.ts';
import { obtainCheckout } from '../system/old-checkout.ts';
import { until } from '../waiting.ts';
import { startKubeadmCluster } from './kubeadm.ts';
import { attachCommand, ClusterUser } from './user.ts';

const tools = await obtainAllTools(['temporal', 'etcd', 'etcdutl']);
const checkout = await obtainCheckout(PREVIOUS_RELEASE);
const cluster = await startKubeadmCluster();
const store = await openTestStore();
const user = new ClusterUser();
const old = new ClusterUser([process.execPath, join(checkout, 'clients/cli/main.ts')]);
Object.assign(old.env, {
  ...Object.fromEntries(Object.entries(tools).map(([tool, path]) => [envVariableForToolPath(tool), path])),
  ZONEWRIGHT_CACHE: join(cacheRoot(), 'releases', PREVIOUS_RELEASE),
  ZONEWRIGHT_HOME: user.home,
});

after(async () => {
  await old.close();
  await user.close();
  await Promise.all([cluster.stop(), store[Symbol.asyncDispose]()]);
});

const json = async (who: ClusterUser, ...args: string[]) => JSON.parse(await who.good(...args, '--json'));
const provenBackups = async (who: ClusterUser): Promise<string[]> =>
  (await who.backups()).filter(({ state }) => state === 'proven').map(({ backup }) => backup);

/** A restore takes the cluster's lock, and so needs its lock manager. */
async function loseAndRestoreShop(who: ClusterUser, backup: string): Promise<void> {
  await cluster.kubectl('delete', 'namespace', 'shop');
  await who.good('etcd', 'restore', 'prod', backup, '--namespace=shop', '--yes');
  assert.match(await cluster.kubectl('-n', 'shop', 'get', 'configmap', 'look', '-o=yaml'), /colour: green/);
}

test('the schedule, the backups and the past operations survive, and the interrupted backup is repeated', async () => {
  await cluster.kubectl('create', 'namespace', 'shop');
  await cluster.kubectl('-n', 'shop', 'create', 'configmap', 'look', '--from-literal=colour=green');
  await old.good(...attachCommand(cluster, store), `--kubeconfig=${cluster.kubeconfig}`);
  await user.useFreePorts();
  old.addresses = user.addresses;
  await old.serve();
  // A daily time keeps a further run out of this test.
  await old.good('etcd', 'backup', 'prod', `--cron=0 ${(new Date().getUTCHours() + 12) % 24} * * *`);
  const { result } = await json(old, 'schedule', 'trigger', 'backup-prod');
  const [past] = (await json(old, 'op', 'list', '--all')).operations;
  await loseAndRestoreShop(old, result.backup);
  const [schedule] = (await json(old, 'schedule', 'list')).schedules;

  const { pid } = (await old.health()).processes.find(({ name }) => name === 'worker');
  const scratch = join(user.home, 'attached/backups/prod');
  const trigger = old.start('schedule', 'trigger', 'backup-prod');
  await until('the snapshot starts', 60, async () => readdirSync(scratch).length > 0, 5);
  process.kill(pid, 'SIGKILL');
  trigger.kill('SIGKILL');
  await old.stopServing();

  await user.serve();
  const isRepeated = async () => (await provenBackups(user)).length === 2;
  await until('the backup is repeated', 120, isRepeated, 3_000).catch(() => assert.fail(user.log));
  assert.equal((await provenBackups(user))[1], result.backup);
  const states = async () => (await json(user, 'op', 'list', '--all')).operations.map(({ state }) => state);
  await until('the backup ends', 60, async () => (await states()).join() === 'done,terminated,done,done');
  assert.partialDeepStrictEqual(await json(user, 'op', 'show', past.operation), {
    operation: { state: 'done' },
    result: { backup: result.backup },
  });
  const { id, everyMs, cron, paused } = schedule;
  assert.partialDeepStrictEqual((await json(user, 'schedule', 'list')).schedules, [
    { id, everyMs, cron, paused },
  ]);
  assert.equal(paused, false);

  await loseAndRestoreShop(user, result.backup);
  assert.equal((await user.health()).healthy, true);
  assert.doesNotMatch(user.log, /"level":"ERROR"|cannot take over/);
});
