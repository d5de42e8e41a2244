/**
 * Runs a worker node on its own kernel, with udev, networkd, cgroups and AppArmor as on EC2 and no sandbox workarounds.
 * With the production recipe, user data and agents, it is baked, joins, mounts its data volume, reboots, enforces a
 * NetworkPolicy and is removed.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { obtainAllTools, SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';
import { openDirector, type Director } from '../agents/director-fixture.ts';
import { machineConfig } from '../agents/machine-fixture.ts';
import { BUCKET, REGION } from '../machine/stand-ins.ts';
import { bake } from './kernel/bake.ts';
import { startVm, type VirtualMachine } from './kernel/vm.ts';
import { GIB, createDisk, type Disk } from './kernel/disk.ts';
import { NODE, observeNode, type ZoneNode } from './kernel/node.ts';
import * as around from './kernel/simulated-vpc.ts';
import { until } from '../waiting.ts';

const MINUTE = 60_000;
/** Long enough for a busy host without KVM. */
const JOIN_SECONDS = 900;
/** Lifetime of the first certificates. The machine renews them when a third of it is left. */
const SHORT_LIFE_DAYS = 10 / 1440;

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a worker node runs on its own kernel in QEMU', { timeout: 60 * MINUTE }, async () => {
    await obtainAllTools([
      'qemu',
      'kernel-root',
      'official-containerd',
      'official-runc',
      'official-cni-plugins',
    ]);
    const inside = ['--net', process.execPath, '--test', import.meta.filename];
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const { status, stdout } = spawnSync('unshare', inside, { env, encoding: 'utf8', maxBuffer: 2 ** 28 });
    console.log(stdout);
    assert.equal(status, 0, stdout.slice(-8000));
  });
} else {
  insideNamespace();
}

/** Returns a function that logs a milestone with the seconds since this call. */
function stopwatch(t: TestContext): (what: string) => void {
  const began = performance.now();
  return (what) => t.diagnostic(`${what} after ${Math.round((performance.now() - began) / 1000)} s`);
}

function insideNamespace(): void {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-kernel-'));
  let vpc: around.SimulatedVpc;
  let director: Director;
  let disk: Disk;
  let vm: VirtualMachine | undefined;
  let node: ZoneNode;
  let certificate: string;

  before(async () => {
    await around.createNetwork();
    vpc = await around.openSimulatedVpc();
    director = await openDirector(around.DIRECTOR);
    node = observeNode(vpc, director, JOIN_SECONDS);
  });
  after(async () => {
    vm?.kill();
    await director?.stop();
    await vpc?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  test('a builder boots and bakes the image', { timeout: 20 * MINUTE }, async () => {
    disk = await createDisk(folder, vpc);
    vpc.serveNames(disk.root);
    await bake(folder, disk, vpc, JOIN_SECONDS);
    // The worker's root volume is larger than the image.
    truncateSync(disk.image, 8 * GIB);
  });

  test('the node boots, joins and runs a pod', { timeout: 30 * MINUTE }, async (t) => {
    const logMilestone = stopwatch(t);
    const config = { ...machineConfig('worker'), region: REGION, bucket: BUCKET };
    const cluster = { ...config.cluster, versions: { kubernetes: SANDBOX_KUBERNETES } };
    const networkPolicy = { machineCidrs: ['172.16.0.0/23'] };
    const machine = { ...config, cluster, disks: ['data' as const], networkPolicy };
    vpc.serveMetadata(around.WORKER_INSTANCE, nodeUserData(machine));
    vm = await startVm(folder, disk, around.WORKER_INSTANCE);
    await director.join();
    await until(
      'the machine to request certificates',
      JOIN_SECONDS,
      async () => (await node.sign(SHORT_LIFE_DAYS), true),
    );
    logMilestone('certificates requested');
    await until('the machine to wait for its volume', JOIN_SECONDS, async () =>
      (await node.report()).detail?.includes('waiting for the volume of /srv/data'),
    );
    vm.attachVolume();
    await until('the machine to be ready', JOIN_SECONDS, async () => (await node.report()).phase === 'ready');
    logMilestone('ready');
    await until('its node to be ready', JOIN_SECONDS, async () => node.isReady());
    logMilestone('node ready');
    const runtime = ['-o', 'jsonpath={.status.nodeInfo.containerRuntimeVersion}'];
    const { version } = TOOLS['official-containerd'];
    assert.equal(node.kubectl('get', 'node', NODE, ...runtime), `containerd://${version}`);
    await node.serves('first');
    logMilestone('a pod responds, resolves names and reaches the internet');
    certificate = await node.certificate();
  });

  test('pods run with the pinned runc and CNI plugins', { timeout: 15 * MINUTE }, async () => {
    const script = 'chroot /host sh -c "/usr/sbin/runc --version; /usr/lib/cni/bridge" 2>&1';
    const output = await node.inspect('versions', script);
    assert.ok(output.includes(`runc version ${TOOLS['official-runc'].version}\n`), output);
    assert.match(output, /^libseccomp: \d/m);
    assert.ok(output.includes(`bridge plugin v${TOOLS['official-cni-plugins'].version}\n`), output);
  });

  test(
    'the node mounts an empty NVMe volume that has two device names',
    { timeout: 15 * MINUTE },
    async () => {
      const script =
        'cat /host/proc/1/mounts; echo "sdf is $(readlink /host/dev/sdf)"; echo kept >/host/srv/data/file';
      const output = await node.inspect('writer', script);
      assert.match(output, /^\/dev\/nvme1n1 \/srv\/data ext4 rw,noatime/m);
      // Without these two, the test would not be about Debian's image for EC2.
      assert.match(output, /^sdf is nvme1n1$/m);
      assert.match(output, /^tmpfs \/run tmpfs \S*noexec/m);
    },
  );

  test(
    'the node stops its units in order, and recovers after a reboot',
    { timeout: 30 * MINUTE },
    async (t) => {
      const { bootId } = await node.report();
      const logMilestone = stopwatch(t);
      await vm?.stop();
      logMilestone('off');
      const consoleOutput = vm?.console() ?? '';
      const stops = ['zonewright-presence', 'kubelet', 'zonewright-pods', 'containerd'].map((unit) =>
        consoleOutput.lastIndexOf(`systemd[1]: Stopped ${unit}.service`),
      );
      assert.ok(!stops.includes(-1), consoleOutput.slice(-4000));
      assert.deepEqual(
        stops,
        stops.toSorted((a, b) => a - b),
        consoleOutput.slice(-4000),
      );
      vm = await startVm(folder, disk, around.WORKER_INSTANCE, { withVolume: true });
      const again = async () => {
        await node.sign().catch(() => undefined); // Needed only if the certificates expired while it was off.
        const now = await node.report();
        return now.bootId !== bootId && now.phase === 'ready';
      };
      await until('the machine to be ready again', JOIN_SECONDS, again);
      logMilestone('ready again');
      await node.serves('second');
      logMilestone('a pod answers again');
    },
  );

  test('the node finds its volume by label, with the data intact', { timeout: 15 * MINUTE }, async () => {
    assert.equal(await node.inspect('reader', 'cat /host/srv/data/file'), 'kept');
  });

  test(
    'the kubelet gets a renewed certificate and its pods keep running',
    { timeout: 30 * MINUTE },
    async () => {
      await until('another certificate', JOIN_SECONDS, async () => {
        await node.sign().catch(() => undefined);
        return (await node.certificate()) !== certificate;
      });
      await until(
        'the machine to be ready',
        JOIN_SECONDS,
        async () => (await node.report()).phase === 'ready',
      );
      // Kubelets before 1.36 are restarted for it. The Node can be Ready while the new process is still loading its pods.
      const exec = async () => node.kubectl('exec', 'second', '--', 'echo', 'still here');
      assert.match(await until('exec to work again', 180, exec, 2_000), /still here/);
      // A new kubelet reports NotReady if it posts its status before it has checked the container runtime.
      await until('its node to be ready', 60, async () => node.isReady());
      const restarts = ['-o', 'jsonpath={.status.containerStatuses[0].restartCount}'];
      assert.equal(node.kubectl('get', 'pod', 'second', ...restarts), '0');
    },
  );

  test('a NetworkPolicy blocks other pods, the node and the internet', { timeout: 20 * MINUTE }, async () => {
    await node.serves('third');
    const second = node.kubectl('get', 'pod', 'second', '-o', 'jsonpath={.status.podIP}');
    const urls = [`${second}:8080`, `${around.WORKER}:10256/healthz`, around.INTERNET_HOST];
    const reached = () => Promise.all(urls.map((url) => node.reaches('third', `http://${url}`)));
    assert.deepEqual(await reached(), [true, true, true]);
    node.kubectl('apply', '-f', join(import.meta.dirname, '../../examples/resources/default-deny.yaml'));
    await until('the policy to take effect', 300, async () => !(await reached()).includes(true));
    node.kubectl('delete', 'networkpolicy', 'default-deny');
    await until('the policy to be lifted', 300, async () => !(await reached()).includes(false));
  });

  test('the node is drained and removed', { timeout: 10 * MINUTE }, async () => {
    node.kubectl('drain', NODE, '--ignore-daemonsets', '--force', '--timeout=300s');
    await vm?.stop();
    node.kubectl('delete', 'node', NODE);
    assert.equal(node.kubectl('get', 'nodes', '-o', 'name'), '');
  });
}
