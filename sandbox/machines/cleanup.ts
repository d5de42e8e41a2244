/** Removes what a sandbox's machines left on the host, based on kernel state and the machine folders. */
import { existsSync, readFileSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LIGHT_SANDBOX_INDEX } from '../addresses.ts';
import { runHostCommand } from '../network/commands.ts';
import { destroyNetwork } from '../network/destroy.ts';
import { readSandboxState } from '../state.ts';
import { removeCgroups } from './cgroups.ts';
import { machineDiskPaths, machinesFolder } from './disk.ts';
import { MachineError } from './errors.ts';
import { mountPoints } from './mount-points.ts';
import { volumesFolder } from './volumes.ts';
import {
  pollUntilTrue,
  containerInitPid,
  killProcesses,
  findNspawnProcessesInFolder,
  findProcessesByOverlayFolder,
  processStartTimeInTicks,
} from './processes.ts';

/**
 * Removes every process, mount, cgroup, disk, namespace and link of the sandbox in `home`, even if its proxy process was
 * killed. Idempotent. `index` defaults to the one in the state file.
 */
export async function destroySandboxResources(
  home: string,
  index = readSandboxState(home)?.addresses.index,
): Promise<void> {
  await removeMachines(home);
  await rm(volumesFolder(home), { recursive: true, force: true });
  await removeMounts(home);
  if (index !== undefined && index !== LIGHT_SANDBOX_INDEX) await destroyNetwork(index);
}

/** Kills all machines of a sandbox and removes their disks and cgroups. Idempotent. */
export async function removeMachines(home: string): Promise<void> {
  const folder = machinesFolder(home);
  if (!existsSync(folder)) return;
  const instances = await readdir(folder);
  await killMachines(home, instances);
  await removeMounts(folder);
  for (const instanceId of instances) await removeCgroups(instanceId);
  await rm(folder, { recursive: true, force: true });
}

async function killMachines(home: string, instances: readonly string[]): Promise<void> {
  const folder = machinesFolder(home);
  const left = (): number[] => [
    ...new Set([
      ...instances.flatMap((id) => recordedProcess(home, id)),
      ...findNspawnProcessesInFolder(folder),
      ...findProcessesByOverlayFolder(folder),
    ]),
  ];
  // Repeat, because a machine that is still starting may appear after the first scan.
  const gone = await pollUntilTrue(10_000, () => {
    const pids = left();
    // Kill each machine's PID 1 first. Killing systemd-nspawn first would orphan it.
    killProcesses(pids.map((pid) => containerInitPid(pid)).filter((pid) => pid !== undefined));
    killProcesses(pids);
    return pids.length === 0;
  });
  if (!gone)
    throw new MachineError(
      `Cannot stop the machines in "${folder}": processes ${left().join(', ')} survived SIGKILL`,
    );
}

/** The systemd-nspawn pid recorded at the instance's last boot, if that process is still running. */
function recordedProcess(home: string, instanceId: string): number[] {
  const path = machineDiskPaths(home, instanceId).record;
  if (!existsSync(path)) return [];
  const record = parseRecord(readFileSync(path, 'utf8'));
  return record !== undefined && processStartTimeInTicks(record.pid) === record.startTicks
    ? [record.pid]
    : [];
}

/** Parses a machine's process record. Returns undefined if a crash truncated it; scanning /proc covers that case. */
function parseRecord(text: string): { readonly pid: number; readonly startTicks: string } | undefined {
  try {
    return JSON.parse(text) as { pid: number; startTicks: string };
  } catch {
    return undefined;
  }
}

/** Unmounts what is mounted at or below a folder, innermost first. */
async function removeMounts(folder: string): Promise<void> {
  const points = mountPoints().filter((point) => point === folder || point.startsWith(join(folder, '/')));
  for (const point of points.toReversed()) await runHostCommand('umount', ['--lazy', point]);
}
