/**
 * A worker with a kernel of its own: udev, networkd, cgroups and AppArmor as on EC2, none of the sandbox's differences.
 * From the same recipe, user data and agents it is baked, boots, joins, mounts its data volume, serves, comes back and goes.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { obtainAll, SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';
import { openDirector, type Director } from '../agents/director-fixture.ts';
import { machineConfig } from '../agents/machine-fixture.ts';
import { BUCKET, REGION } from '../machine/stand-ins.ts';
import { bake } from './kernel/bake.ts';
import { switchOn, type Computer } from './kernel/computer.ts';
import { GIB, makeDisk, type Disk } from './kernel/disk.ts';
import { NODE, nodeOf, type ZoneNode } from './kernel/node.ts';
import * as around from './kernel/surroundings.ts';
import { until } from './until.ts';

const MINUTE = 60_000;
/** Without acceleration, on a busy computer. */
const JOIN_SECONDS = 900;
/** Of its first certificates: they are renewed once the machine has had a third of this left. */
const SHORT_LIFE_DAYS = 10 / 1440;

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a machine with its own kernel', { timeout: 60 * MINUTE }, async () => {
    await obtainAll(['qemu', 'kernel-root', 'official-containerd']);
    const inside = ['--net', process.execPath, '--test', import.meta.filename];
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const { status, stdout } = spawnSync('unshare', inside, { env, encoding: 'utf8', maxBuffer: 2 ** 28 });
    console.log(stdout);
    assert.equal(status, 0, stdout.slice(-8000));
  });
} else {
  insideNamespace();
}

/** Says how long after now something came to be. */
function stopwatch(t: TestContext): (what: string) => void {
  const began = performance.now();
  return (what) => t.diagnostic(`${what} after ${Math.round((performance.now() - began) / 1000)} s`);
}

function insideNamespace(): void {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-kernel-'));
  let surroundings: around.Surroundings;
  let director: Director;
  let disk: Disk;
  let computer: Computer | undefined;
  let node: ZoneNode;
  let certificate: string;

  before(async () => {
    await around.makeNetwork();
    surroundings = await around.openSurroundings();
    director = await openDirector(around.DIRECTOR);
    node = nodeOf(surroundings, director, JOIN_SECONDS);
  });
  after(async () => {
    computer?.kill();
    await director?.stop();
    await surroundings?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  test('the image is baked on a machine that has booted', { timeout: 20 * MINUTE }, async () => {
    disk = await makeDisk(folder, surroundings);
    surroundings.serveNames(disk.root);
    await bake(folder, disk, surroundings, JOIN_SECONDS);
    // The worker's root volume is larger than the image.
    truncateSync(disk.image, 8 * GIB);
  });

  test('it boots, joins and serves', { timeout: 30 * MINUTE }, async (t) => {
    const passed = stopwatch(t);
    const config = { ...machineConfig('worker'), region: REGION, bucket: BUCKET };
    const cluster = { ...config.cluster, versions: { kubernetes: SANDBOX_KUBERNETES } };
    surroundings.serveMetadata(around.WORKER_INSTANCE, nodeUserData({ ...config, cluster, disks: ['data'] }));
    computer = await switchOn(folder, disk, around.WORKER_INSTANCE);
    await director.join();
    await until(
      'its certificates to be asked for',
      JOIN_SECONDS,
      async () => (await node.sign(SHORT_LIFE_DAYS), true),
    );
    passed('asks for certificates');
    await until('it to wait for its volume', JOIN_SECONDS, async () =>
      (await node.report()).detail?.includes('waiting for the volume of /srv/data'),
    );
    computer.attachVolume();
    await until('the machine to be ready', JOIN_SECONDS, async () => (await node.report()).phase === 'ready');
    passed('ready');
    await until('its node to be ready', JOIN_SECONDS, async () => node.isReady());
    passed('node ready');
    const runtime = ['-o', 'jsonpath={.status.nodeInfo.containerRuntimeVersion}'];
    const { version } = TOOLS['official-containerd'];
    assert.equal(node.kubectl('get', 'node', NODE, ...runtime), `containerd://${version}`);
    await node.serves('first');
    passed('a pod answers, resolves names and reaches the world');
    certificate = await node.certificate();
  });

  test('its empty NVMe volume, which has two names, is mounted', { timeout: 15 * MINUTE }, async () => {
    const script =
      'cat /host/proc/1/mounts; echo "sdf is $(readlink /host/dev/sdf)"; echo kept >/host/srv/data/file';
    const seen = await node.inspect('writer', script);
    assert.match(seen, /^\/dev\/nvme1n1 \/srv\/data ext4 rw,noatime/m);
    // Without these two, the test would not be about Debian's image for EC2.
    assert.match(seen, /^sdf is nvme1n1$/m);
    assert.match(seen, /^tmpfs \/run tmpfs \S*noexec/m);
  });

  test('it stops in order, boots again by itself, and serves', { timeout: 30 * MINUTE }, async (t) => {
    const { bootId } = await node.report();
    const passed = stopwatch(t);
    await computer?.stop();
    passed('off');
    const said = computer?.console() ?? '';
    const stops = ['zonewright-presence', 'kubelet', 'zonewright-pods', 'containerd'].map((unit) =>
      said.lastIndexOf(`systemd[1]: Stopped ${unit}.service`),
    );
    assert.ok(!stops.includes(-1), said.slice(-4000));
    assert.deepEqual(
      stops,
      stops.toSorted((a, b) => a - b),
      said.slice(-4000),
    );
    computer = await switchOn(folder, disk, around.WORKER_INSTANCE, { withVolume: true });
    const again = async () => {
      await node.sign().catch(() => undefined); // Only where its certificates ran out meanwhile.
      const now = await node.report();
      return now.bootId !== bootId && now.phase === 'ready';
    };
    await until('the machine to be ready again', JOIN_SECONDS, again);
    passed('ready again');
    await node.serves('second');
    passed('a pod answers again');
  });

  test('its volume is found by its label, with what was written', { timeout: 15 * MINUTE }, async () => {
    assert.equal(await node.inspect('reader', 'cat /host/srv/data/file'), 'kept');
  });

  test('its kubelet has a renewed certificate, and runs on', { timeout: 30 * MINUTE }, async () => {
    await until('another certificate', JOIN_SECONDS, async () => {
      await node.sign().catch(() => undefined);
      return (await node.certificate()) !== certificate;
    });
    await until('the machine to be ready', JOIN_SECONDS, async () => (await node.report()).phase === 'ready');
    // Kubelets before 1.36 are restarted for it. The Node stays Ready while the new process is still loading its pods.
    const exec = async () => node.kubectl('exec', 'second', '--', 'echo', 'still here');
    assert.match(await until('exec to work again', 180, exec, 2_000), /still here/);
    assert.ok(node.isReady());
    const restarts = ['-o', 'jsonpath={.status.containerStatuses[0].restartCount}'];
    assert.equal(node.kubectl('get', 'pod', 'second', ...restarts), '0');
  });

  test('it is drained, and gone', { timeout: 10 * MINUTE }, async () => {
    node.kubectl('drain', NODE, '--ignore-daemonsets', '--force', '--timeout=300s');
    await computer?.stop();
    node.kubectl('delete', 'node', NODE);
    assert.equal(node.kubectl('get', 'nodes', '-o', 'name'), '');
  });
}
