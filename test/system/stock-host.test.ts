/**
 * `zonewright start` on a computer like a user's: Debian's own kernel in QEMU, with systemd, cgroup v2 and Docker's firewall
 * rules, and without the sandbox's modules and packages. The virtual machine has no network and may have no acceleration, so
 * it gets its downloads and a baked image from this computer.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { obtainAllTools, TOOLS } from '../../toolchain/index.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { CHECKOUT, copyCheckout } from '../project/checkout-copy.ts';
import { artifactPath } from '../runner/artifacts.ts';
import { ACCELERATION, HAS_KVM } from './kernel/vm.ts';
import { DEBIAN_SUITE, unpackPackages, debianArchive } from '../../toolchain/debian-archive.ts';
import { runCommand } from '../../toolchain/run.ts';

const HOME = '/var/lib/zonewright/stock-host';
const CACHED_TOOLS = 'base-root coredns etcd kubernetes node temporal unbound versitygw'.split(' ');
/** What the root file system has for EC2 and for zone machines. */
const UNUSED_UNITS =
  'cloud-init-local cloud-init cloud-config cloud-final containerd haproxy ssh unattended-upgrades'.split(
    ' ',
  );
/** How this computer reaches package registries. */
const NETWORK_SETTINGS = [
  '/etc/resolv.conf',
  '/etc/apt/apt.conf.d',
  '/etc/pip.conf',
  '/etc/ssl/certs/ca-certificates.crt',
];

const UNIT = `[Unit]
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
Type=oneshot
WorkingDirectory=/opt/zonewright
Environment=HOME=/root ZONEWRIGHT_SANDBOX_HOME=${HOME} ZONEWRIGHT_CACHE=${cacheRoot()}
Environment=ZONEWRIGHT_REQUEST_TIMEOUT_MS=120000 ZONEWRIGHT_LONGEST_REQUEST_MS=120000
ExecStart=/bin/bash -c 'bash test/system/kernel/stock-host.sh 2>&1 | cat >/dev/ttyS1'
TasksMax=infinity
[Install]
WantedBy=multi-user.target
`;

async function bakeImage(): Promise<void> {
  const env = { ZONEWRIGHT_SANDBOX_HOME: HOME, ZONEWRIGHT_CONTEXT: '' };
  const { code, stderr } = await zonewright(['start', '--zone-only', '--once'], { env });
  assert.equal(code, 0, stderr);
}

async function fillRoot(root: string): Promise<void> {
  const inRoot = (...command: string[]) =>
    runHostCommand('chroot', [root, 'env', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin', ...command]);
  const copy = (from: string, to = from) => {
    mkdirSync(dirname(join(root, to)), { recursive: true });
    return runHostCommand('cp', ['-aHT', '--remove-destination', from, join(root, to)]);
  };
  const tools = await obtainAllTools(['kernel-root', 'node', 'temporal', 'unbound', 'versitygw'], {
    pinned: true,
  });
  await runHostCommand('tar', ['-xf', tools['kernel-root'], '-C', root, '--numeric-owner']);
  copyCheckout(join(root, 'opt/zonewright'));
  await copy(join(CHECKOUT, 'node_modules'), '/opt/zonewright/node_modules');
  await copy(tools.node, '/usr/local/bin/node');
  // Debian 12's own Python is too old for the AWS emulator.
  const python = (await runCommand('python3', ['-c', 'import sys; print(sys.base_prefix)'])).trim();
  await copy(python, '/opt/python');
  await inRoot('ln', '-s', '/opt/python/bin/python3', '/usr/local/bin/python3');
  const cached = [
    'agents',
    'bundles',
    'recipes',
    'source-image',
    ...CACHED_TOOLS.map((name) => `tools/${name}`),
  ];
  for (const path of [
    HOME,
    ...cached.map((one) => join(cacheRoot(), one)),
    ...NETWORK_SETTINGS.filter(existsSync),
  ])
    await copy(path);
  const zone = readFileSync(join(CHECKOUT, 'examples/zone.yaml'), 'utf8').replace(
    /^ {4}count: 2/m,
    '    count: 1',
  );
  writeFileSync(join(root, 'opt/zonewright/examples/small-zone.yaml'), zone);
  await inRoot('apt-get', 'update');
  await inRoot(
    'apt-get',
    'install',
    '--yes',
    '--download-only',
    '--no-install-recommends',
    ...(TOOLS['debian-packages'].source.packages as string[]),
  );
  // The emulator has to match the Python that runs it.
  const install =
    'mount -t proc proc /proc && node /opt/zonewright/clients/cli/main.ts toolchain install moto';
  await inRoot(`ZONEWRIGHT_CACHE=${cacheRoot()}`, 'TMPDIR=/tmp', 'unshare', '--mount', 'sh', '-c', install);
  // Its first start compiles its Python files, which takes minutes in a virtual machine without acceleration.
  await inRoot('sh', '-c', `${cacheRoot()}/tools/moto/*/bin/moto_server --help`);
  writeFileSync(join(root, 'etc/systemd/system/demo.service'), UNIT);
  writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost\n');
  await inRoot('systemctl', 'mask', ...UNUSED_UNITS);
  await inRoot('systemctl', 'enable', 'demo');
}

/** Writes `disk`, `vmlinuz` and `initrd.img` into the folder. */
async function createDisk(folder: string): Promise<void> {
  const disk = join(folder, 'disk');
  const root = join(folder, 'root');
  await runHostCommand('mkfs.ext4', ['-q', disk, '40G']);
  await runHostCommand('mount', ['--mkdir', '-o', 'loop', disk, root]);
  try {
    await fillRoot(root);
    for (const name of ['vmlinuz', 'initrd.img'])
      cpSync(globSync(`${root}/boot/${name}-*`)[0]!, join(folder, name));
  } finally {
    await runHostCommand('umount', [root]);
  }
}

/**
 * Without KVM, programs run about twenty times slower. Their timeouts would expire, and their polling would take most of
 * the CPU. So QEMU's clocks, and with them the guest's, run eight times slower.
 */
const slowClock = (root: string) => [
  `LD_PRELOAD=${root}/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1`,
  'FAKETIME=+0 x0.125',
];

/** Node crashes under the emulation of Debian 12's QEMU 7.2, so this takes the backport. Returns arguments for `env`. */
async function unpackQemu(to: string) {
  const sources = `${to}.list`;
  const backports = `${DEBIAN_SUITE}-backports`;
  const archive = await debianArchive({ run: runCommand });
  writeFileSync(sources, `${archive} ${DEBIAN_SUITE} main\n${archive} ${backports} main\n`);
  await unpackPackages(
    [`--target-release=${backports}`, 'qemu-system-x86', 'libfaketime'],
    to,
    { run: runCommand },
    sources,
  );
  const libraries = `${to}/lib/x86_64-linux-gnu`;
  return [
    `LD_LIBRARY_PATH=${libraries}:${to}/usr/lib/x86_64-linux-gnu`,
    ...(HAS_KVM ? [] : slowClock(to)),
    `${libraries}/ld-linux-x86-64.so.2`,
    `${to}/usr/bin/qemu-system-x86_64`,
    ...['qemu', 'seabios'].flatMap((name) => ['-L', `${to}/usr/share/${name}`]),
  ];
}

test('on stock Debian, the demo creates a zone in which a pod resolves a Service name', async (t) => {
  const folder = mkdtempSync('/var/tmp/zonewright-stock-');
  t.after(() => rmSync(folder, { recursive: true }));
  const qemu = await unpackQemu(join(folder, 'qemu'));
  await bakeImage();
  await createDisk(folder);
  const log = artifactPath('stock-host.log');
  const args = [
    ACCELERATION,
    '-cpu Westmere -smp 2 -m 8192 -nodefaults -display none -no-reboot -device virtio-rng-pci'.split(' '),
    '-kernel vmlinuz -initrd initrd.img -drive file=disk,if=virtio,format=raw,cache=unsafe'.split(' '),
    ['-append', 'root=/dev/vda rw console=ttyS0 mitigations=off tsc=reliable'],
    ['-serial', `file:${artifactPath('stock-host-console.log')}`, '-serial', `file:${log}`],
  ];
  await once(spawn('env', [...qemu, ...args.flat()], { cwd: folder, stdio: 'inherit' }), 'exit');

  const output = readFileSync(log, 'utf8');
  console.log(output);
  const { pod, ...facts } = Object.fromEntries(
    [...output.matchAll(/^fact (\w+)=(.*)/gm)].map((match) => match.slice(1)),
  );
  const before = {
    init: 'systemd',
    cgroups: 'cgroup2fs',
    forward: '-P FORWARD DROP',
    modules: '0',
    nspawn: '',
  };
  assert.deepEqual(facts, { ...before, start: '0', bridges: '0', down: '0' });
  // CreateZone reports this pod only after it has resolved kubernetes.default.svc.cluster.local.
  assert.match(pod, /^10\.64\./);
});
