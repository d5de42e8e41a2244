/** A sandbox's network, metadata service and machines, without the AWS API proxy. Tests supply the user data. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { destroySandboxResources } from '../../sandbox/machines/cleanup.ts';
import { machineDiskPaths } from '../../sandbox/machines/disk.ts';
import { openMachines } from '../../sandbox/machines/machines.ts';
import { startMetadataService } from '../../sandbox/machines/metadata/metadata.ts';
import type { ExitReason, InstanceMetadata, MachineSpec, Machines } from '../../sandbox/machines/model.ts';
import { containerInitPid } from '../../sandbox/machines/processes.ts';
import { obtainSourceImage } from '../../sandbox/machines/source-image.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { AWS_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import type {
  InterfaceModel,
  NetworkModel,
  ObservableNetwork,
  SandboxAddresses,
} from '../../sandbox/network/model.ts';
import { openNetwork } from '../../sandbox/network/network.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { settings } from './network-fixture.ts';
import { sourceImageFiles } from '../../sandbox/machines/source-image-files.ts';

export interface TestSandbox extends AsyncDisposable {
  readonly home: string;
  readonly network: ObservableNetwork;
  readonly machines: Machines;
  /** Folder of the source image. */
  readonly image: string;
  readonly exits: readonly (readonly [instanceId: string, reason: ExitReason])[];
  /** Sets the `#cloud-config` that an instance boots with. */
  userData(instanceId: string, text: string): void;
  readonly spec: (name: string, ...layers: string[]) => MachineSpec;
}

export async function openTestSandbox(
  addresses: SandboxAddresses,
  model: NetworkModel,
): Promise<TestSandbox> {
  const image = await sourceImage();
  const home = await mkdtemp(join(tmpdir(), 'zonewright-test-'));
  const network = await openNetwork(settings(addresses));
  const userData = new Map<string, string>();
  const source = {
    facts: async (vpcId: string, privateIp: string) => {
      const nic = model.interfaces.find((each) => each.vpcId === vpcId && each.privateIp === privateIp);
      return nic && factsOf(nic, userData.get(nic.instanceId));
    },
    credentials: async () => undefined,
  };
  const metadata = await startMetadataService({ network, source });
  await network.apply(model);
  const machines = await openMachines({ home, network });
  const exits: (readonly [string, ExitReason])[] = [];
  machines.onExit((instanceId, reason) => exits.push([instanceId, reason]));
  return {
    home,
    network,
    machines,
    image,
    exits,
    userData: (instanceId, text) => userData.set(instanceId, text),
    spec: (name, ...layers) => ({
      instanceId: `i-${name}`,
      layers: [...layers, image],
      hostname: `booting-${name}`,
      interfaceId: `eni-${name}`,
    }),
    [Symbol.asyncDispose]: async () => {
      await metadata.close();
      await machines.destroy();
      await destroySandboxResources(home, addresses.index);
      await rm(home, { recursive: true, force: true });
    },
  };
}

export const sourceImage = async (): Promise<string> =>
  obtainSourceImage({
    baseRootTar: await obtainToolByName('base-root'),
    cache: cacheRoot(),
    files: sourceImageFiles({ awsEndpoint: `http://${AWS_SERVICE_ADDRESS}` }),
  });

function factsOf(nic: InterfaceModel, userData: string | undefined): InstanceMetadata {
  return {
    instanceId: nic.instanceId,
    imageId: 'ami-source',
    instanceType: 't3.small',
    hostname: `host-${nic.instanceId}.eu-central-1.compute.internal`,
    privateIp: nic.privateIp,
    macAddress: nic.macAddress,
    interfaceId: nic.id,
    subnetId: nic.subnetId,
    subnetCidr: '172.16.0.0/26',
    vpcId: nic.vpcId,
    vpcCidrs: ['172.16.0.0/23'],
    rootDeviceName: '/dev/xvda',
    availabilityZone: 'eu-central-1a',
    region: 'eu-central-1',
    accountId: '123456789012',
    securityGroupNames: ['one'],
    tags: {},
    tagsInMetadata: false,
    ...(userData === undefined ? {} : { userData: Buffer.from(userData) }),
  };
}

/** Waits until the console contains `text`. The timeout error includes the console output. */
export async function waitForConsoleText(
  machines: Machines,
  instanceId: string,
  text: string,
  seconds = 30,
): Promise<void> {
  const end = Date.now() + seconds * 1000;
  for (;;) {
    const shown = await machines.console(instanceId);
    if (shown.includes(text)) return;
    if (Date.now() > end)
      throw new Error(`Expected "${text}" on the console of ${instanceId}, got:\n${shown}`);
    await sleep(50);
  }
}

/** Runs a command as root inside a running machine. */
export async function runInMachine(home: string, instanceId: string, ...command: string[]): Promise<string> {
  const { pid } = JSON.parse(await readFile(machineDiskPaths(home, instanceId).record, 'utf8')) as {
    pid: number;
  };
  const init = containerInitPid(pid);
  return runHostCommand('nsenter', [
    '-t',
    String(init),
    '--mount',
    '--uts',
    '--ipc',
    '--net',
    '--pid',
    ...command,
  ]);
}
