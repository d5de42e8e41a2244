/** Tests real machines: systemd and cloud-init boot from a source image in a VPC's network namespaces. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pythonProgram } from '../../machine/python.ts';
import { loopDevicesInFolder } from '../../sandbox/machines/loop-devices.ts';
import { instancesWithCgroups } from '../../sandbox/machines/cgroups.ts';
import { destroySandboxResources } from '../../sandbox/machines/cleanup.ts';
import { machineDiskPaths, machinesFolder } from '../../sandbox/machines/disk.ts';
import { MachineError } from '../../sandbox/machines/errors.ts';
import {
  pollUntilTrue,
  findNspawnProcessesInFolder,
  findProcessesByOverlayFolder,
} from '../../sandbox/machines/processes.ts';
import { listNetworkNamespaces } from '../../sandbox/network/destroy.ts';
import { waitForConsoleText, runInMachine, openTestSandbox } from './machines-fixture.ts';
import type { TestSandbox } from './machines-fixture.ts';
import { MACHINES_TEST_ADDRESSES, OWNER_TEST_ADDRESSES, model, tcp, allTraffic } from './network-fixture.ts';
import { AS_ROOT } from '../as-root.ts';

const cloudConfig = (...commands: string[]): string =>
  `#cloud-config\nruncmd:\n${commands.map((each) => `  - ${JSON.stringify(['sh', '-c', each])}\n`).join('')}`;
const IMAGE = join(import.meta.dirname, '../../examples/images/zone');
const echoToConsole = (text: string): string => `echo "${text}" >/dev/console`;
const SERVE = 'systemd-run --unit=web busybox httpd -f -p 80 -h /srv';

describe('machines', AS_ROOT, () => {
  let sandbox: TestSandbox;
  const network = model({
    securityGroups: [
      {
        id: 'sg-one',
        vpcId: 'vpc-one',
        ingress: [tcp(80, { securityGroupId: 'sg-one' })],
        egress: [allTraffic('0.0.0.0/0')],
      },
    ],
  });

  before(async () => {
    sandbox = await openTestSandbox(MACHINES_TEST_ADDRESSES, network);
    sandbox.userData(
      'i-b',
      cloudConfig('echo from-b >/srv/index.html', SERVE, echoToConsole('b serves on $(hostname)')),
    );
    sandbox.userData('i-a', cloudConfig(echoToConsole('a runs')));
    const { machines, spec } = sandbox;
    await Promise.all([machines.boot(spec('a')), machines.boot(spec('b'))]);
    await Promise.all([
      waitForConsoleText(machines, 'i-a', 'a runs'),
      waitForConsoleText(machines, 'i-b', 'b serves'),
    ]);
  });
  after(async () => {
    const { home } = sandbox;
    await sandbox[Symbol.asyncDispose]();
    assert.deepEqual(
      [findNspawnProcessesInFolder(machinesFolder(home)), findProcessesByOverlayFolder(machinesFolder(home))],
      [[], []],
    );
    assert.deepEqual(await listNetworkNamespaces(MACHINES_TEST_ADDRESSES.index), []);
    assert.deepEqual(
      instancesWithCgroups().filter((id) => /^i-[abc]$/.test(id)),
      [],
    );
    assert.doesNotMatch(await readFile('/proc/self/mounts', 'utf8'), new RegExp(home));
  });

  test('cloud-init runs the user data that the metadata service hands out', async () => {
    assert.match(await sandbox.machines.console('i-b'), /b serves on host-i-b/);
    assert.equal((await runInMachine(sandbox.home, 'i-a', 'hostname')).trim(), 'host-i-a');
    // The console output comes from the last stage, and the result file is written after that stage.
    await runInMachine(sandbox.home, 'i-a', 'cloud-init', 'status', '--wait');
    const result = JSON.parse(await runInMachine(sandbox.home, 'i-a', 'cat', '/run/cloud-init/result.json'));
    assert.deepEqual([result.v1.datasource, result.v1.errors], ['DataSourceEc2Local', []]);
  });

  test('every unit of the source image starts', async () => {
    await runInMachine(sandbox.home, 'i-a', 'systemctl', 'is-system-running', '--wait');
    assert.equal(
      (await runInMachine(sandbox.home, 'i-a', 'systemctl', '--failed', '--no-legend')).trim(),
      '',
    );
  });

  test('a recipe is installed although programs in /run cannot be executed, as on Debian', async () => {
    const { home } = sandbox;
    await assert.rejects(
      runInMachine(home, 'i-a', 'sh', '-c', 'cp /bin/true /run/true && /run/true'),
      /Permission denied/,
    );
    const recipe = `mkdir /srv/recipe && cd /srv/recipe
      echo '{"packages": [], "units": [], "install": "install.sh"}' >recipe.json
      printf '#!/bin/sh\\necho installed >/srv/installed\\n' >install.sh && chmod +x install.sh
      tar -czf /srv/recipe.tar.gz *`;
    await runInMachine(home, 'i-a', 'sh', '-ec', recipe);
    const install = `session, archive = Session(None, None, None), "/srv/recipe.tar.gz"
install(session, archive, unpack(session, archive))`;
    await runInMachine(
      home,
      'i-a',
      'python3',
      '-c',
      `${pythonProgram('store', 'session', 'install')}\n${install}`,
    );
    assert.equal(await runInMachine(home, 'i-a', 'cat', '/srv/installed'), 'installed\n');
  });

  test('machines in two subnets can connect as their security groups allow', async () => {
    const get = ['curl', '-s', '--max-time', '1', 'http://172.16.0.70'];
    assert.equal((await runInMachine(sandbox.home, 'i-a', ...get)).trim(), 'from-b');
    await runInMachine(
      sandbox.home,
      'i-b',
      'systemd-run',
      '--unit=other',
      'busybox',
      'httpd',
      '-f',
      '-p',
      '81',
      '-h',
      '/srv',
    );
    await assert.rejects(runInMachine(sandbox.home, 'i-a', ...get.slice(0, 4), 'http://172.16.0.70:81'));
  });

  test('units and login sessions on a machine get the AWS endpoint', async () => {
    const units = await runInMachine(sandbox.home, 'i-a', 'systemctl', 'show-environment');
    assert.match(units, /^AWS_ENDPOINT_URL=http:\/\/198\.18\.255\.1$/m);
    assert.match(await runInMachine(sandbox.home, 'i-a', 'cat', '/etc/environment'), /^AWS_ENDPOINT_URL=/m);
  });

  test('container cgroups are created under the machine’s cgroup', async () => {
    const cgroup = '/sys/fs/cgroup/memory/of-a-pod';
    if (!existsSync('/sys/fs/cgroup/memory')) return;
    await runInMachine(sandbox.home, 'i-a', 'mkdir', cgroup);
    assert.ok(existsSync('/sys/fs/cgroup/memory/zonewright-i-a/of-a-pod'));
  });

  test('booting is idempotent, and a running machine cannot be removed or captured', async () => {
    const { machines, spec, home } = sandbox;
    const before = await machines.console('i-a');
    await machines.boot(spec('a'));
    assert.ok((await machines.console('i-a')).startsWith(before));
    await assert.rejects(machines.remove('i-a'), MachineError);
    await assert.rejects(machines.captureLayer('i-a', join(home, 'layer')), MachineError);
    await assert.rejects(
      machines.boot({ ...spec('c'), layers: ['/nowhere'] }),
      /expected disk image layer "\/nowhere" to exist/,
    );
    assert.deepEqual([...machines.running()].toSorted(), ['i-a', 'i-b']);
  });

  test('the disk of a machine that powered itself off can be captured as another machine’s layer', async () => {
    const { machines, spec, home, exits } = sandbox;
    const fill = 'mkdir -p /var/lib/containerd/content && echo kept >/var/lib/containerd/content/blob';
    const work = 'echo baked >/baked; rm /etc/debian_version; mv /srv /served; ln -s served /srv';
    const clean = 'cloud-init clean --logs --machine-id';
    sandbox.userData('i-c', cloudConfig(fill, work, clean, 'poweroff'));
    await machines.boot(spec('c'));
    assert.ok(await pollUntilTrue(20_000, () => exits.some(([id]) => id === 'i-c')));
    assert.deepEqual(
      exits.find(([id]) => id === 'i-c'),
      ['i-c', 'poweroff'],
    );
    const layer = join(home, 'images', 'one');
    await machines.captureLayer('i-c', layer);
    await machines.remove('i-c');
    assert.equal(existsSync(machineDiskPaths(home, 'i-c').folder), false);

    const check =
      'cat /baked /var/lib/containerd/content/blob; readlink /srv; ls /etc/debian_version || echo gone';
    sandbox.userData('i-c', cloudConfig(`${echoToConsole('$( (' + check + ') 2>/dev/null | xargs)')}`));
    await machines.boot(spec('c', layer));
    await waitForConsoleText(machines, 'i-c', 'baked kept served gone');
    assert.equal(await readFile(join(layer, 'var/lib/containerd/content/blob'), 'utf8'), 'kept\n');
    await machines.stop('i-c', 10);
    await machines.remove('i-c');
  });

  test('stop shuts down gracefully and keeps the disk for the next boot', async () => {
    const { machines, spec, home, exits } = sandbox;
    await runInMachine(home, 'i-a', 'sh', '-c', 'touch /stays; ip link add left0 type bridge');
    await machines.stop('i-a', 20);
    assert.match(await machines.console('i-a'), /Halting system|Power-Off|System Halt/);
    assert.ok(!machines.running().includes('i-a'));
    assert.ok(!exits.some(([id]) => id === 'i-a'), 'a requested stop is not reported as an exit');
    await machines.boot(spec('a'));
    await runInMachine(home, 'i-a', 'test', '-e', '/stays');
    assert.doesNotMatch(
      await runInMachine(home, 'i-a', 'ip', 'link'),
      /left0/,
      'kernel state does not survive',
    );
  });

  test('a reboot from inside boots the same disk again', async () => {
    const { machines, home, exits } = sandbox;
    await waitForConsoleText(machines, 'i-a', 'Multi-User System');
    await runInMachine(home, 'i-a', 'touch', '/rebooted');
    await runInMachine(home, 'i-a', 'systemctl', 'reboot');
    assert.ok(
      await pollUntilTrue(10_000, () => exits.some(([id, reason]) => id === 'i-a' && reason === 'reboot')),
    );
    assert.ok(await pollUntilTrue(5000, () => machines.running().includes('i-a')));
    await waitForConsoleText(machines, 'i-a', 'Multi-User System');
    await runInMachine(home, 'i-a', 'test', '-e', '/rebooted');
  });

  test('a power cut does not close peers’ connections, and the disk survives', async () => {
    const { machines, spec, network: links, home } = sandbox;
    const socket =
      "require('net').connect(80, '172.16.0.70', () => console.log('open')).on('close', () => process.exit())";
    const peer = spawn('nsenter', [
      `--net=${links.machineNamespace('eni-c')}`,
      process.execPath,
      '-e',
      socket,
    ]);
    await once(peer.stdout, 'data');
    await machines.powerCut('i-b');
    assert.deepEqual(findProcessesByOverlayFolder(machineDiskPaths(home, 'i-b').folder), []);
    await sleep(500);
    assert.equal(peer.exitCode, null, 'the connection was not closed');
    peer.kill();
    await machines.boot(spec('b'));
    await runInMachine(home, 'i-b', 'cat', '/srv/index.html');
  });

  test('a machine killed from outside is reported', async () => {
    const { machines, home, exits } = sandbox;
    const [first] = findProcessesByOverlayFolder(machineDiskPaths(home, 'i-b').folder).toSorted(
      (one, other) => one - other,
    );
    assert.ok(first);
    process.kill(first, 'SIGKILL');
    assert.ok(
      await pollUntilTrue(5000, () => exits.some(([id, reason]) => id === 'i-b' && reason === 'killed')),
    );
    assert.ok(!machines.running().includes('i-b'));
  });

  test('a director mounts its attached etcd volume, and the data survives a move to another machine', async () => {
    const { machines, spec, home } = sandbox;
    const volume = { id: 'vol-1', gib: 1, attachedAs: '/dev/sdf' };
    const mount = (id: string) =>
      runInMachine(home, id, 'sh', '/usr/local/lib/zonewright/mount-disks', 'etcd');
    const start = (id: string) =>
      runInMachine(home, id, 'systemctl', 'start', 'zonewright-etcd-volume.service');
    const source = (id: string, folder = 'etcd') =>
      runInMachine(home, id, 'findmnt', '-n', '-o', 'SOURCE,FSTYPE', `/var/lib/${folder}`);
    const boot = async (id: string) => {
      sandbox.userData('i-c', cloudConfig(echoToConsole(`${id} runs`)));
      await machines.boot({ ...spec('c'), instanceId: id });
      await waitForConsoleText(machines, id, `${id} runs`);
      for (const [from, to] of [
        ['files/mount-disks', 'usr/local/lib/zonewright/mount-disks'],
        ['units/zonewright-etcd-volume.service', 'etc/systemd/system/zonewright-etcd-volume.service'],
      ] as const) {
        const program = `install -D -m 0755 /dev/stdin /${to} <<'END'\n${await readFile(join(IMAGE, from), 'utf8')}END\n`;
        await runInMachine(home, id, 'sh', '-c', program);
      }
    };
    await boot('i-c');
    await start('i-c');
    await assert.rejects(source('i-c'), 'without the marker file, the unit starts and mounts nothing');
    const mark = 'mkdir -p /etc/zonewright; touch /etc/zonewright/etcd-volume';
    await runInMachine(home, 'i-c', 'sh', '-c', mark);
    await assert.rejects(mount('i-c'), /expected one that is empty, got: none/, 'it is not attached yet');
    await machines.volumes.attach('i-c', volume);
    const resolveAlias = () => runInMachine(home, 'i-c', 'readlink', '-e', '/dev/sdf');
    assert.equal(await resolveAlias(), '/dev/nvme1n1\n');
    await mount('i-c');
    await start('i-c');
    assert.match(await source('i-c'), /^\/dev\/nvme1n1\[\/etcd\] +ext4/);
    assert.match(await source('i-c', 'etcd-discovery'), /^\/dev\/nvme1n1\[\/etcd-discovery\] +ext4/);
    await runInMachine(home, 'i-c', 'sh', '-c', 'echo kept >/var/lib/etcd/member; sync');
    await machines.powerCut('i-c');
    await machines.boot(spec('c'));
    await waitForConsoleText(machines, 'i-c', 'Multi-User System');
    assert.equal(await resolveAlias(), '/dev/nvme1n1\n');
    await start('i-c');
    await mount('i-c');
    assert.equal(await runInMachine(home, 'i-c', 'cat', '/var/lib/etcd/member'), 'kept\n');
    await machines.stop('i-c', 10);
    await machines.remove('i-c');
    await boot('i-d');
    await machines.volumes.attach('i-d', volume);
    await mount('i-d');
    assert.equal(await runInMachine(home, 'i-d', 'cat', '/var/lib/etcd/member'), 'kept\n');
    // A disk with another label is not formatted.
    const leave = 'umount /var/lib/etcd /var/lib/etcd-discovery /var/lib/zonewright/etcd-volume';
    await runInMachine(home, 'i-d', 'sh', '-c', `${leave}; e2label /dev/nvme1n1 other`);
    await assert.rejects(mount('i-d'), /expected one that is empty, got: none/);
    // If two volumes have the label, neither is mounted.
    await machines.volumes.attach('i-d', { id: 'vol-2', gib: 1, attachedAs: '/dev/sdg' });
    const label = 'e2label /dev/sdf zonewright-etcd; mkfs.ext4 -q -L zonewright-etcd /dev/sdg';
    await runInMachine(home, 'i-d', 'sh', '-ec', label);
    await assert.rejects(mount('i-d'), /expected one with the label .*got: \/dev\/nvme1n1 \/dev\/nvme2n1/);
    await machines.stop('i-d', 10);
    assert.ok(await pollUntilTrue(5000, () => loopDevicesInFolder(home).length === 0));
    await machines.remove('i-d');
    await machines.volumes.remove(volume.id);
  });

  test('the machines of a killed owner process are found and removed', async () => {
    const home = await mkdtemp(join(tmpdir(), 'zonewright-test-'));
    const args = [join(import.meta.dirname, 'machines-owner.ts'), home, sandbox.image];
    const owner = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(owner.stdout, 'data');
    owner.kill('SIGKILL');
    await once(owner, 'exit');
    const folder = machinesFolder(home);
    assert.notDeepEqual(findProcessesByOverlayFolder(folder), []);
    await destroySandboxResources(home, OWNER_TEST_ADDRESSES.index);
    assert.deepEqual([findNspawnProcessesInFolder(folder), findProcessesByOverlayFolder(folder)], [[], []]);
    assert.deepEqual(await listNetworkNamespaces(OWNER_TEST_ADDRESSES.index), []);
    assert.ok(!instancesWithCgroups().includes('i-owned'));
    assert.deepEqual(await readdir(home), []);
    await rm(home, { recursive: true });
  });
});
