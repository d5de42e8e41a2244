/** Persistent volumes: files on the host that machines see as block devices. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runHostCommand } from '../network/commands.ts';
import { MachineError } from './errors.ts';
import { loopDevicesInFolder } from './loop-devices.ts';

export interface MachineVolume {
  readonly id: string;
  readonly gib: number;
  /** True for an instance store volume. */
  readonly isEphemeral?: true;
  /** The device name in AttachVolume, such as `/dev/sdf`. */
  readonly attachedAs?: string | undefined;
}

export interface VolumesAttachedAtBoot {
  /** Each is `<host device>:<device name in the machine>`. */
  readonly devices: readonly string[];
  /** Symbolic links to create for the devices, each as `<link>:<target>`. */
  readonly links: readonly string[];
}

export const volumesFolder = (home: string): string => join(home, 'volumes');
const folderOf = (home: string, id: string): string => join(volumesFolder(home), id);

/** How long to wait for an exited machine's file system to release its volume. */
const RELEASE_TIMEOUT_MS = 30_000;

/** Attaches the volume's file to a loop device on the host, creating an empty file on first use. */
async function openVolume(home: string, { id, gib }: MachineVolume): Promise<string> {
  const folder = folderOf(home, id);
  const file = join(folder, 'data');
  const end = Date.now() + RELEASE_TIMEOUT_MS;
  // Two loop devices on the same file would not see each other's writes.
  while (loopDevicesInFolder(folder).length > 0) {
    if (Date.now() > end)
      throw new MachineError(`Cannot attach volume "${id}": its previous machine has not released it`);
    await sleep(50);
  }
  await mkdir(folder, { recursive: true, mode: 0o700 });
  if (!existsSync(file)) await runHostCommand('truncate', ['--size', `${gib}G`, file]);
  return (await runHostCommand('losetup', ['--find', '--show', file])).trim();
}

/** Detaches a volume's loop devices. Idempotent. The kernel detaches a busy device when its last user closes it. */
async function closeVolume(home: string, id: string): Promise<void> {
  for (const device of loopDevicesInFolder(folderOf(home, id)))
    await runHostCommand('losetup', ['--detach', `/dev/${device}`]);
}

/** Deletes a volume's data from the host. Idempotent. */
const removeVolume = (home: string, id: string): Promise<void> =>
  rm(folderOf(home, id), { recursive: true, force: true });

/** The device path in the machine. `place` counts the non-root volumes from 1. */
const deviceName = ({ id, isEphemeral }: MachineVolume, place: number): string =>
  isEphemeral ? `/dev/disk/by-id/nvme-Amazon_EC2_NVMe_Instance_Storage_${id}` : `/dev/nvme${place}n1`;

/**
 * The links that udev creates for an EBS volume: one by serial number, and one by attachment name (from the rules in
 * Debian's amazon-ec2-utils).
 */
function linksOf(volume: MachineVolume, place: number): readonly { name: string; target: string }[] {
  if (volume.isEphemeral) return [];
  const names = [`/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${volume.id.replace('-', '')}`];
  if (volume.attachedAs !== undefined) names.push(`/dev/${basename(volume.attachedAs)}`);
  return names.map((name) => ({ name, target: relative(dirname(name), deviceName(volume, place)) }));
}

/** Tracks the volumes attached to each machine, whether it is running or not. */
export class Volumes {
  readonly #home: string;
  readonly #initOf: (instanceId: string) => number | undefined;
  /** Keyed by instance id, in device order. */
  readonly #attached = new Map<string, readonly MachineVolume[]>();

  /** @param initOf returns the host pid of a running machine's PID 1 */
  constructor(home: string, initOf: (instanceId: string) => number | undefined) {
    this.#home = home;
    this.#initOf = initOf;
  }

  #of(instanceId: string): readonly MachineVolume[] {
    return this.#attached.get(instanceId) ?? [];
  }

  /**
   * Attaches a volume as `/dev/nvme1n1`, `/dev/nvme2n1` and so on: immediately if the machine is running, and at every boot.
   */
  async attach(instanceId: string, volume: MachineVolume): Promise<void> {
    const init = this.#initOf(instanceId);
    const attached = [...this.#of(instanceId), volume];
    if (init !== undefined) {
      const device = await openVolume(this.#home, volume);
      const numbers = readFileSync(`/sys/block/${basename(device)}/dev`, 'utf8')
        .trim()
        .split(':');
      const path = `/proc/${init}/root${deviceName(volume, attached.length)}`;
      await runHostCommand('mknod', ['--mode=0600', path, 'b', ...numbers]);
      for (const { name, target } of linksOf(volume, attached.length)) {
        const link = `/proc/${init}/root${name}`;
        await mkdir(dirname(link), { recursive: true });
        await rm(link, { force: true });
        await symlink(target, link);
      }
    }
    this.#attached.set(instanceId, attached);
  }

  /** Detaches a volume. It must be its machine's most recently attached one, as device names depend on position. */
  async detach(id: string): Promise<void> {
    const [instanceId, all] = [...this.#attached].findLast(([, some]) => some.at(-1)?.id === id) ?? [];
    if (instanceId === undefined || all === undefined)
      throw new MachineError(
        `Cannot detach volume "${id}": the sandbox can detach only a machine's most recently attached volume`,
      );
    const init = this.#initOf(instanceId);
    const volume = all.at(-1)!;
    const links = linksOf(volume, all.length).map(({ name }) => name);
    if (init !== undefined)
      for (const name of [...links, deviceName(volume, all.length)])
        await rm(`/proc/${init}/root${name}`, { force: true });
    await closeVolume(this.#home, id);
    this.#attached.set(instanceId, all.slice(0, -1));
  }

  /** Opens the volumes that a machine boots with. */
  async open(instanceId: string): Promise<VolumesAttachedAtBoot> {
    const devices: string[] = [];
    const links: string[] = [];
    for (const [index, volume] of this.#of(instanceId).entries()) {
      devices.push(`${await openVolume(this.#home, volume)}:${deviceName(volume, index + 1)}`);
      links.push(...linksOf(volume, index + 1).map(({ name, target }) => `${name}:${target}`));
    }
    return { devices, links };
  }

  /** Releases the loop devices after the machine has exited. */
  async close(instanceId: string): Promise<void> {
    for (const { id } of this.#of(instanceId)) await closeVolume(this.#home, id);
  }

  /** Deletes the data of a detached volume. Idempotent. */
  remove(id: string): Promise<void> {
    return removeVolume(this.#home, id);
  }
}
