/** The only director's image has a newer etcd than its volume. Real etcd 3.6 and 3.7 and an API server run in their own network namespace. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { obtainToolByName } from '../../toolchain/index.ts';
import { deadlineMs, untilValue } from '../waiting.ts';
import { openDirector } from './director-fixture.ts';
import { machineConfig } from './machine-fixture.ts';

const PRIVATE_IP = '172.16.0.70';
const CLIENT_URL = 'http://127.0.0.1:12379';

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a newer etcd is tried on a copy of the data', { timeout: deadlineMs(300) }, async () => {
    const env = { ZONEWRIGHT_TEST_INSIDE: await obtainToolByName('etcd-3.6'), NODE_TEST_CONTEXT: undefined };
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test "$1"`;
    const { status, stdout } = spawnSync(
      'unshare',
      ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
      { env: { ...process.env, ...env }, encoding: 'utf8' },
    );
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 2/);
  });
} else {
  test('the previous etcd still opens the volume if the API server does not start', async (context) => {
    const director = await directorOnOlderData(context, { 'feature-gates': ['Nonsense=true'] });
    await assert.rejects(director.join(15_000), /unrecognized feature gate: Nonsense/);
    assert.match(director.machine.files.read('/etcd.service.log'), /"cluster-version":"3\.7"/);
    await director.systemd.stop([...director.running.keys()]);
    assert.equal(await withOlderEtcd(director, 'get', 'kept', '--print-value-only'), 'yes\n');
  });

  test('a director that works serves the volume, and no client has reached the copy', async (context) => {
    const director = await directorOnOlderData(context, {});
    const commands = [];
    const restart = director.systemd.restart.bind(director.systemd);
    director.systemd.restart = async (units) => {
      await restart(units);
      commands.push(units.flatMap((unit) => director.running.get(unit)?.spawnargs ?? []).join(' '));
    };
    await director.join();
    assert.deepEqual(
      commands.map((command) => [
        /etcd-trial/.test(command),
        /--bind-address=127\.0\.0\.1( |$)/.test(command.split('kube-controller')[0]),
      ]),
      [
        [true, true],
        [false, false],
      ],
    );
    assert.ok(!existsSync(director.at('/var/lib/etcd-trial')));
    assert.equal(director.machine.files.read('/var/lib/etcd/served-by'), '3.7');
    await director.systemd.stop([...director.running.keys()].toReversed());
    // This is why the trial is needed.
    await assert.rejects(withOlderEtcd(director, 'get', 'kept'), /etcd 3\.6 has exited/);
  });
}

async function directorOnOlderData(context, apiServer) {
  const { etcd } = machineConfig('director', PRIVATE_IP).cluster;
  const director = await openDirector(PRIVATE_IP, {
    apiServer,
    etcd: { ...etcd, ownVolume: true, initialState: 'existing' },
  });
  context.after(() => director.stop());
  await withOlderEtcd(director, 'put', 'kept', 'yes');
  return director;
}

/** Runs one command against etcd 3.6 on the director's volume. It then dies, as on a terminated machine. */
async function withOlderEtcd(director, ...command) {
  const peer = `https://${PRIVATE_IP}:2380`;
  const flags = [
    '--name=director-0',
    `--data-dir=${director.at('/var/lib/etcd/member')}`,
    `--initial-cluster=director-0=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--listen-client-urls=${CLIENT_URL}`,
    `--advertise-client-urls=${CLIENT_URL}`,
  ];
  const etcd = spawn(process.env['ZONEWRIGHT_TEST_INSIDE'], flags, { stdio: 'ignore' });
  const exited = once(etcd, 'exit');
  const etcdctl = (...args) =>
    spawnSync(director.tools.etcdctl, [`--endpoints=${CLIENT_URL}`, '--command-timeout=2s', ...args], {
      encoding: 'utf8',
    });
  try {
    const isUp = () =>
      /"storageVersion":"3\.6/.test(etcdctl('endpoint', 'status', '--write-out=json').stdout);
    await untilValue(() => etcd.exitCode !== null || isUp());
    if (etcd.exitCode !== null) throw new Error('etcd 3.6 has exited');
    return etcdctl(...command).stdout;
  } finally {
    etcd.kill('SIGKILL');
    await exited;
  }
}
