/** A machine's disk: a writable overlay layer, plus a plain folder for containerd, which cannot run on overlayfs. */
import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runHostCommand } from '../network/commands.ts';
import { MachineError } from './errors.ts';
import type { MachineSpec } from './model.ts';

const CONTAINERD = 'var/lib/containerd';

export interface MachineDisk {
  readonly folder: string;
  /** Mount point of the root file system, visible only in the machine's mount namespace. */
  readonly root: string;
  readonly upper: string;
  readonly work: string;
  readonly containerd: string;
  readonly console: string;
  /** File that records the machine's process, for cleanup after a crash. */
  readonly record: string;
}

export const machinesFolder = (home: string): string => join(home, 'machines');

export function machineDiskPaths(home: string, instanceId: string): MachineDisk {
  const folder = join(machinesFolder(home), instanceId);
  const at = (name: string): string => join(folder, name);
  return {
    folder,
    root: at('root'),
    upper: at('upper'),
    work: at('work'),
    containerd: at('containerd'),
    console: at('console.log'),
    record: at('machine.json'),
  };
}

/** Creates the disk's folders. On first boot, also copies containerd's data from the image. */
export async function prepareDisk(disk: MachineDisk, spec: MachineSpec): Promise<void> {
  for (const layer of spec.layers) {
    if (existsSync(layer)) continue;
    throw new MachineError(
      `Cannot boot machine "${spec.instanceId}": expected disk image layer "${layer}" to exist`,
    );
  }
  for (const folder of [disk.root, disk.upper, disk.work]) await mkdir(folder, { recursive: true });
  if (existsSync(disk.containerd)) return;
  const source = uppermostContainerd(spec.layers);
  // Copy directly from the layer. Reading through an overlay would hide the whiteouts in container images.
  if (source === undefined) await mkdir(disk.containerd, { mode: 0o711 });
  else await runHostCommand('cp', ['-a', '--reflink=auto', source, disk.containerd]);
}

/** Finds containerd's data folder in the topmost layer that has one. That layer holds the complete data. */
function uppermostContainerd(layers: readonly string[]): string | undefined {
  return layers.map((layer) => join(layer, CONTAINERD)).find((folder) => existsSync(folder));
}

/** Overlay mount options. Disables the features that tie a layer to specific lower layers. */
export function overlayOptions(disk: MachineDisk, layers: readonly string[]): string {
  return `lowerdir=${layers.join(':')},upperdir=${disk.upper},workdir=${disk.work},index=off,metacopy=off,redirect_dir=off`;
}

/** Moves the disk's writable layer to `folder`, including all of containerd's data. */
export async function moveWritableDiskLayer(disk: MachineDisk, folder: string): Promise<void> {
  if (existsSync(folder))
    throw new MachineError(
      `Cannot capture the machine's disk into "${folder}": expected that folder not to exist`,
    );
  if (!existsSync(disk.upper))
    throw new MachineError(
      `Cannot capture the disk in "${disk.folder}" as an image: the machine has not been booted`,
    );
  const own = join(disk.upper, CONTAINERD);
  if (existsSync(disk.containerd)) {
    await mkdir(dirname(own), { recursive: true });
    await rm(own, { recursive: true, force: true });
    await rename(disk.containerd, own);
  }
  await mkdir(dirname(folder), { recursive: true });
  await rename(disk.upper, folder);
  await rm(disk.work, { recursive: true, force: true });
}
