/** Gives each machine a cgroup in every hierarchy of the host. Its containers' cgroups are nested inside. */
import { existsSync, mkdirSync, readFileSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const cgroupName = (instanceId: string): string => `zonewright-${instanceId}`;

/** Mount points of all cgroup hierarchies, version 1 and 2. */
function hierarchies(): readonly string[] {
  return readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
    .flatMap(([, point, type]) =>
      point !== undefined && (type === 'cgroup' || type === 'cgroup2') ? [point] : [],
    );
}

/** Creates the machine's cgroups and returns their folders. A process joins one through `cgroup.procs`. */
export function createCgroups(instanceId: string): readonly string[] {
  return hierarchies().flatMap((root) => {
    const folder = join(root, cgroupName(instanceId));
    try {
      mkdirSync(folder, { recursive: true });
    } catch (error) {
      // Inside a container, a hierarchy may be read-only. Machines then stay in their parent's cgroup.
      if ((error as NodeJS.ErrnoException).code === 'EROFS') return [];
      throw error;
    }
    inheritCpus(root, folder);
    return [folder];
  });
}

export function limitMemory(cgroups: readonly string[], mib: number): void {
  const file = cgroups
    .flatMap((folder) => [join(folder, 'memory.max'), join(folder, 'memory.limit_in_bytes')])
    .find((path) => existsSync(path));
  if (file === undefined)
    throw new Error("Cannot limit a machine's memory: no cgroup has the memory controller");
  writeFileSync(file, `${mib}M`);
}

/** Copies the parent's CPUs and memory nodes to a new cgroup v1 cpuset, which accepts no processes while empty. */
function inheritCpus(root: string, folder: string): void {
  for (const file of ['cpuset.cpus', 'cpuset.mems']) {
    if (existsSync(join(folder, 'cgroup.controllers')) || !existsSync(join(folder, file))) continue;
    writeFileSync(join(folder, file), readFileSync(join(root, file)));
  }
}

/** How long to wait for a cgroup to empty. A killed process leaves it only when next scheduled. */
const REMOVE_TIMEOUT_MS = 30_000;

/** Removes the machine's cgroups recursively, waiting until they contain no processes. */
export async function removeCgroups(instanceId: string): Promise<void> {
  for (const root of hierarchies()) {
    const folder = join(root, cgroupName(instanceId));
    const deadline = Date.now() + REMOVE_TIMEOUT_MS;
    while (existsSync(folder)) {
      try {
        removeTree(folder);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EBUSY' || Date.now() > deadline) throw error;
        await sleep(20);
      }
    }
  }
}

function removeTree(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) removeTree(join(folder, entry.name));
  }
  rmdirSync(folder);
}

/** Ids of the instances that have a cgroup on this host, across all sandboxes. */
export function instancesWithCgroups(): readonly string[] {
  const prefix = cgroupName('');
  const names = hierarchies().flatMap((root) => readdirSync(root).filter((name) => name.startsWith(prefix)));
  return [...new Set(names.map((name) => name.slice(prefix.length)))];
}
