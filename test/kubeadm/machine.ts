/** A machine that boots, on the bridge of the test's own network namespace. It has zonewright's command, and no agent. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CODE_ROOT } from '../../bin/installation.ts';
import { createCgroups, removeCgroups } from '../../sandbox/machines/cgroups.ts';
import { machineDiskPaths, prepareDisk, type MachineDisk } from '../../sandbox/machines/disk.ts';
import { launchMachine } from '../../sandbox/machines/launch.ts';
import type { MachineSpec } from '../../sandbox/machines/model.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { until } from '../waiting.ts';
import { writeBelow } from './node-image.ts';

export const BRIDGE = { name: 'br0', address: '10.77.0.1' };
/** Machine N has the address 10.77.0.N, and its pods have 10.244.N.0/24. */
const NUMBERS = [10, 11, 12, 13, 14, 15, 16];
const podRoute = (number: number) => `route add 10.244.${number}.0/24 via 10.77.0.${number}`;
const ip = (line: string) => runHostCommand('ip', line.split(' '));

export async function createBridge() {
  await ip(`link add ${BRIDGE.name} address 02:00:00:00:00:01 type bridge`);
  await ip(`address add ${BRIDGE.address}/24 dev ${BRIDGE.name}`);
  await ip(`link set ${BRIDGE.name} up`);
}

/** This computer's Node. At its own path, such as /usr/local/bin, it could hide the machine's programs. */
export const NODE = '/opt/node/bin/node';

const COMMAND = `#!/bin/sh
export ZONEWRIGHT_CACHE=${cacheRoot()} ZONEWRIGHT_RELEASE_DOWNLOADS=off NODE_COMPILE_CACHE=/var/tmp/compile-cache
exec ${NODE} ${CODE_ROOT}/clients/cli/main.ts "$@"
`;
const SHARED = [
  ...[CODE_ROOT, realpathSync(join(CODE_ROOT, 'node_modules'))].map((folder) => `--bind-ro=${folder}`),
  `--bind-ro=${process.execPath}:${NODE}`,
  `--bind=${cacheRoot()}`,
];

/** How systemd-nspawn reports that its container has asked for a reboot. */
const REBOOT_EXIT_CODE = 133;

export interface StartedScript {
  /** What it has printed so far. */
  output: string;
  readonly ended: Promise<{ code: number; output: string; stdout: string }>;
}

export class Machine {
  readonly name: string;
  readonly number: number;
  readonly address: string;
  readonly spec: MachineSpec;
  readonly disk: MachineDisk;
  readonly namespace: string;
  #nspawn: ChildProcess | undefined;
  #init = '';
  #booting: Promise<void> | undefined;
  #isDestroyed = false;

  /** @param image the folder of its root file system */
  constructor(home: string, image: string, name: string, number: number) {
    this.name = name;
    this.number = number;
    this.address = `10.77.0.${number}`;
    this.spec = {
      instanceId: `kubeadm-${randomBytes(4).toString('hex')}`,
      hostname: name,
      layers: [image],
      interfaceId: `v${number}`,
    };
    this.disk = machineDiskPaths(home, this.spec.instanceId);
    this.namespace = join(this.disk.folder, 'network');
    mkdirSync(this.disk.containerd, { recursive: true });
    const ipam = {
      type: 'host-local',
      dataDir: '/run/cni-ipam',
      subnet: `10.244.${number}.0/24`,
      routes: [{ dst: '0.0.0.0/0' }],
    };
    const pods = { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] };
    writeBelow(this.disk.upper, 'etc/cni/net.d/10-pods.conflist', JSON.stringify(pods));
    writeBelow(this.disk.upper, 'etc/hosts', `127.0.0.1 localhost\n${this.address} ${name}\n`);
    writeBelow(this.disk.upper, 'usr/local/bin/zonewright', COMMAND, 0o755);
  }

  /** Each boot has a new network namespace, so no rule of kube-proxy survives. */
  async #plugIn() {
    const { number, namespace } = this;
    writeFileSync(namespace, '');
    await runHostCommand('unshare', [`--net=${namespace}`, 'sysctl', '-qw', 'net.ipv4.ip_forward=1']);
    await ip(
      `link add v${number} type veth peer name eth0 address 02:00:00:00:00:${number} netns ${namespace}`,
    );
    await ip(`link set v${number} master ${BRIDGE.name} up`);
    const lines = [
      'link set lo up',
      `address add ${this.address}/24 dev eth0`,
      'link set eth0 up',
      `route add default via ${BRIDGE.address}`,
      ...NUMBERS.filter((other) => other !== number).map(podRoute),
    ];
    for (const line of lines)
      await runHostCommand('nsenter', [`--net=${namespace}`, 'ip', ...line.split(' ')]);
  }

  async boot() {
    const { spec, disk, namespace } = this;
    await prepareDisk(disk, spec);
    await this.#plugIn();
    const noVolumes = { devices: [], links: [] };
    this.#nspawn = launchMachine(spec, disk, createCgroups(spec.instanceId), namespace, noVolumes, SHARED);
    const { pid } = this.#nspawn;
    await until(`containerd runs on ${this.name}`, 90, async () => {
      this.#init = (await runHostCommand('pgrep', ['--parent', String(pid), '--exact', 'systemd'])).trim();
      return (await this.run('ctr version')).code === 0;
    }).catch((cause) => assert.fail(`${cause.message}\n${readFileSync(disk.console, 'utf8')}`));
  }

  /** The processes die at once. What they have written without a sync survives, unlike in a real power cut. */
  async cutPower() {
    const nspawn = this.#nspawn;
    if (nspawn === undefined) return;
    this.#nspawn = undefined;
    await ip(`link delete v${this.number}`);
    if (nspawn.exitCode === null) {
      process.kill(Number(this.#init), 'SIGKILL');
      await once(nspawn, 'exit');
    }
    await runHostCommand('umount', ['--lazy', this.namespace]);
    await removeCgroups(this.spec.instanceId);
  }

  /** From now on, the machine boots again this long after it has shut down for a reboot. */
  rebootAfter(offMs: number) {
    const nspawn = this.#nspawn;
    nspawn?.once('exit', async (code) => {
      if (code !== REBOOT_EXIT_CODE || this.#nspawn !== nspawn) return;
      await Promise.all([this.cutPower(), sleep(offMs)]);
      if (!this.#isDestroyed) await (this.#booting = this.boot().then(() => this.rebootAfter(offMs)));
    });
  }

  /** Copies a file or a folder of this computer. */
  async copyIn(from: string, to: string) {
    await runHostCommand('cp', ['-a', from, `/proc/${this.#init}/root${to}`]);
  }

  async destroy() {
    this.#isDestroyed = true;
    await this.#booting;
    await this.cutPower();
    rmSync(this.disk.folder, { recursive: true, force: true });
  }

  /** Starts a shell script as root. `output` grows with what it prints, and `ended` resolves to its result. */
  start(script: string, input = ''): StartedScript {
    const environment = [
      'HOME=/root',
      'PATH=/usr/local/bin:/usr/sbin:/usr/bin',
      'KUBECONFIG=/etc/kubernetes/admin.conf',
    ];
    const shell = ['env', '-i', '--chdir=/root', ...environment, 'bash', '-ec', script];
    const child = spawn('nsenter', [`--target=${this.#init}`, '--all', ...shell]);
    let stdout = '';
    const started: StartedScript = {
      output: '',
      ended: once(child, 'close').then(([code]) => ({ code, output: started.output, stdout })),
    };
    child.stdin.on('error', () => undefined).end(input);
    child.stdout.on('data', (text) => (stdout += text));
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (started.output += text));
    return started;
  }

  run = (script: string, input?: string) => this.start(script, input).ended;

  /** Asserts that the script succeeds, and returns its standard output. */
  async good(script: string, input?: string) {
    const { code, output, stdout } = await this.run(script, input);
    assert.equal(code, 0, `${this.name}: ${script}\n${output}`);
    return stdout.trim();
  }
}
