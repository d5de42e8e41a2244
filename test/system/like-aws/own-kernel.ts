/** Boots chosen instances of the sandbox in QEMU, with their own kernel, in the place of their container in the VPC. */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createDiskFromLayers } from '../kernel/disk.ts';
import { HAS_KVM, startVm } from '../kernel/vm.ts';
import { OWN_KERNEL_FILE } from './settings.ts';
import { internetFiles } from './source-image.ts';
import { readSandboxState } from '../../../sandbox/state.ts';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { MACHINE_LINK } from '../../../sandbox/network/names.ts';
import { VPC_RESOLVER_ADDRESS } from '../../../sandbox/network/router-rules.ts';
import { machinesFolder } from '../../../sandbox/machines/disk.ts';
import { volumesFolder } from '../../../sandbox/machines/volumes.ts';
import { until } from '../../waiting.ts';
import { subnetAddress } from '../../../sandbox/network/addresses.ts';

/** Returns the instance's name if it is to boot in QEMU. */
async function chosenName(home, instanceId) {
  if (!existsSync(OWN_KERNEL_FILE)) return undefined;
  const pattern = new RegExp(readFileSync(OWN_KERNEL_FILE, 'utf8'));
  const inventory = await (await fetch(`${readSandboxState(home).awsEndpoint}/_sandbox/inventory`)).json();
  const { Name } = inventory.find(({ id }) => id === instanceId).tags;
  if (!pattern.test(Name)) return undefined;
  rmSync(OWN_KERNEL_FILE);
  return Name;
}

/** Gives the link's addresses to the guest: a bridge joins it to `tap0`, and DHCP answers as in a VPC. */
async function connectGuest(namespace) {
  const inside = (script) => runHostCommand('nsenter', [`--net=${namespace}`, 'sh', '-ec', script]);
  const [
    {
      address: macAddress,
      addr_info: [{ local, prefixlen }],
    },
  ] = JSON.parse(await inside(`ip -json address show ${MACHINE_LINK}`));
  const inSubnet = (offset) => subnetAddress(`${local}/${prefixlen}`, offset);
  await inside(`ip address flush dev ${MACHINE_LINK}
    ip link add br0 up type bridge
    ip link set ${MACHINE_LINK} address 02:00:00:00:00:01 master br0
    ip tuntap add tap0 mode tap
    ip link set tap0 up master br0
    ip address add ${inSubnet(3)}/${prefixlen} dev br0`);
  const options = [
    '--keep-in-foreground',
    '--conf-file=/dev/null',
    '--port=0',
    '--leasefile-ro',
    '--pid-file',
    '--user=root',
    '--interface=br0',
    `--dhcp-range=${local},static,3600`,
    `--dhcp-host=${macAddress},${local}`,
    `--dhcp-option=3,${inSubnet(1)}`,
    `--dhcp-option=6,${VPC_RESOLVER_ADDRESS}`,
  ];
  return {
    macAddress,
    dhcp: spawn('nsenter', [`--net=${namespace}`, 'dnsmasq', ...options], { stdio: 'inherit' }),
  };
}

/** A guest boots once, and can have one volume. The control plane's root disk is slow. */
export function withOwnKernels(containers, { home, network }) {
  const guests = new Map();
  const folderOf = (id) => join(machinesFolder(home), id);

  async function boot(spec) {
    const { instanceId, layers, interfaceId, memoryMiB } = spec;
    const name = await chosenName(home, instanceId);
    if (name === undefined) return containers.boot(spec);
    const hasSlowDisk = name.includes('control-plane');
    const folder = folderOf(instanceId);
    const namespace = network.machineNamespace(interfaceId);
    mkdirSync(folder, { recursive: true });
    // The lowest layer is the source image, with its changes for containers.
    const disk = await createDiskFromLayers(folder, layers.slice(0, -1), internetFiles());
    const { macAddress, dhcp } = await connectGuest(namespace);
    guests.set(instanceId, {
      dhcp,
      // With all the CPU features that QEMU 7.2 emulates, V8 often aborts while Node loads the servers.
      vm: await startVm(
        folder,
        disk,
        { macAddress },
        { namespace, memoryMiB, hasSlowDisk, ...(!HAS_KVM && { cpu: 'Westmere' }) },
      ),
    });
  }

  async function stop({ vm, dhcp }, graceSeconds) {
    await Promise.race([vm.stop(), sleep(graceSeconds * 1_000)]);
    vm.kill();
    dhcp.kill();
  }

  async function attach({ vm }, { id, gib }) {
    const folder = join(volumesFolder(home), id);
    mkdirSync(folder, { recursive: true });
    await runHostCommand('truncate', ['--size', `${gib}G`, join(folder, 'data')]);
    await until('the guest to start', 60, async () => vm.console() !== '');
    vm.attachVolume(join(folder, 'data'));
  }

  const either =
    (owner, name, forGuest) =>
    (id, ...rest) =>
      guests.has(id) ? forGuest(guests.get(id), ...rest) : owner[name](id, ...rest);
  const own = {
    boot,
    stop: either(containers, 'stop', stop),
    console: either(containers, 'console', async ({ vm }) => vm.console()),
    volumes: {
      attach: either(containers.volumes, 'attach', attach),
      detach: (id) => containers.volumes.detach(id),
      remove: (id) => containers.volumes.remove(id),
    },
    async destroy() {
      for (const guest of guests.values()) await stop(guest, 0);
      await containers.destroy();
    },
  };
  return new Proxy(containers, { get: (_, name) => own[name] ?? containers[name]?.bind(containers) });
}
