/** Finds sandbox resources that remain on the host, by querying the kernel instead of trusting the state file. */
import { existsSync } from 'node:fs';
import { instancesWithCgroups } from './machines/cgroups.ts';
import { machinesFolder } from './machines/disk.ts';
import { loopDevicesInFolder } from './machines/loop-devices.ts';
import { mountPoints } from './machines/mount-points.ts';
import { findNspawnProcessesInFolder, findProcessesByOverlayFolder } from './machines/processes.ts';
import { listNetworkNamespaces } from './network/destroy.ts';
import { hostLinkName } from './network/names.ts';
import { findSandboxProcesses } from './processes.ts';

export interface SandboxIdentifiers {
  readonly home: string;
  /** The sandbox index, which appears in its network names. Undefined if it never reserved one. */
  readonly index: number | undefined;
  /** Ids of the sandbox's instances, which appear in their cgroup names. */
  readonly instances: readonly string[];
}

/** Returns one description per leftover resource. */
export async function findLeftoverSandboxResources({
  home,
  index,
  instances,
}: SandboxIdentifiers): Promise<string[]> {
  const cgroups = instancesWithCgroups().filter((id) => instances.includes(id));
  return [
    ...processesOf(home).map((pid) => `process ${pid}`),
    ...mountsBelow(home).map((point) => `mount ${point}`),
    ...loopDevicesInFolder(home).map((device) => `loop device ${device}`),
    ...cgroups.map((id) => `cgroup zonewright-${id}`),
    ...(index === undefined ? [] : await networkLeftovers(index)),
  ];
}

/** Finds the sandbox's pids: services by an environment variable, and processes in machines by their root mount. */
function processesOf(home: string): number[] {
  const machines = machinesFolder(home);
  const marked = findSandboxProcesses(home).map(({ pid }) => pid);
  return [
    ...new Set([
      ...marked,
      ...findNspawnProcessesInFolder(machines),
      ...findProcessesByOverlayFolder(machines),
    ]),
  ];
}

async function networkLeftovers(index: number): Promise<string[]> {
  const link = hostLinkName(index);
  const namespaces = await listNetworkNamespaces(index);
  return [
    ...namespaces.map((name) => `network namespace ${name}`),
    ...(existsSync(`/sys/class/net/${link}`) ? [`link ${link}`] : []),
  ];
}

/** Mount points strictly below a folder. */
const mountsBelow = (folder: string): string[] =>
  mountPoints().filter((point) => point.startsWith(`${folder}/`));
