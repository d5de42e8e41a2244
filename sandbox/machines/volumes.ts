/** Volumes that outlive machines: files, which machines see as block devices. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../network/commands.ts';
import { MachineError } from './errors.ts';
import { loopDevicesBelow } from './loop-devices.ts';

export interface MachineVolume {
  readonly id: string;
  readonly gib: number;
  /** It comes with the machine's type. */
  readonly isEphemeral?: true;
  /** The device name in AttachVolume, such as `/dev/sdf`. */
  readonly attachedAs?: string | undefined;
}

export interface BootVolumes {
  /** Each as `device of the computer:name on the machine`. */
  readonly devices: readonly string[];
  /** Each as `link:target`. */
  readonly links: readonly string[];
}

export const volumesFolder = (home: string): string => join(home, 'volumes');
const folderOf = (home: string, id: string): string => join(volumesFolder(home), id);

/** How long the file system of a machine that has ended may still be written to. */
const LEAVING_MS = 30_000;

/** The volume as a device of the computer; empty at the first time. */
async function openVolume(home: string, { id, gib }: MachineVolume): Promise<string> {
  const folder = folderOf(home, id);
  const file = join(folder, 'data');
  const end = Date.now() + LEAVING_MS;
  // Two devices of one file would not know what the other has written.
  while (loopDevicesBelow(folder).length > 0) {
    if (Date.now() > end)
      throw new MachineError(`Cannot attach volume "${id}": expected its last machine to let go of it`);
    await sleep(50);
  }
  await mkdir(folder, { recursive: true, mode: 0o700 });
  if (!existsSync(file)) await run('truncate', ['--size', `${gib}G`, file]);
  return (await run('losetup', ['--find', '--show', file])).trim();
}

/** Succeeds on nothing; a device that is still in use goes with its last user. */
async function closeVolume(home: string, id: string): Promise<void> {
  for (const device of loopDevicesBelow(folderOf(home, id)))
    await run('losetup', ['--detach', `/dev/${device}`]);
}

/** Succeeds on nothing. */
const removeVolume = (home: string, id: string): Promise<void> =>
  rm(folderOf(home, id), { recursive: true, force: true });

/** How a machine finds its volumes beside the root's, from 1: as its kernel calls them, or udev. */
const deviceName = ({ id, isEphemeral }: MachineVolume, place: number): string =>
  isEphemeral ? `/dev/disk/by-id/nvme-Amazon_EC2_NVMe_Instance_Storage_${id}` : `/dev/nvme${place}n1`;

/**
 * The links that udev makes to an EBS volume: one by its serial number, and, by the rules of Debian's amazon-ec2-utils, one with the
 * name that it was attached as.
 */
function linksOf(volume: MachineVolume, place: number): readonly { name: string; target: string }[] {
  if (volume.isEphemeral) return [];
  const names = [`/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${volume.id.replace('-', '')}`];
  if (volume.attachedAs !== undefined) names.push(`/dev/${basename(volume.attachedAs)}`);
  return names.map((name) => ({ name, target: relative(dirname(name), deviceName(volume, place)) }));
}

/** Which volumes machines have, whether they run or not. */
export class Volumes {
  readonly #home: string;
  readonly #initOf: (instanceId: string) => number | undefined;
  /** By instance, in the order in which its machine names them. */
  readonly #attached = new Map<string, readonly MachineVolume[]>();

  /** @param initOf first process of a machine that runs */
  constructor(home: string, initOf: (instanceId: string) => number | undefined) {
    this.#home = home;
    this.#initOf = initOf;
  }

  #of(instanceId: string): readonly MachineVolume[] {
    return this.#attached.get(instanceId) ?? [];
  }

  /**
   * Gives a machine a volume, which it finds as `/dev/nvme1n1`, `/dev/nvme2n1` …: at once where it runs, and at each boot.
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
      await run('mknod', ['--mode=0600', path, 'b', ...numbers]);
      for (const { name, target } of linksOf(volume, attached.length)) {
        const link = `/proc/${init}/root${name}`;
        await mkdir(dirname(link), { recursive: true });
        await rm(link, { force: true });
        await symlink(target, link);
      }
    }
    this.#attached.set(instanceId, attached);
  }

  /** Of several only the last: the names of the others are their places. */
  async detach(id: string): Promise<void> {
    const [instanceId, all] = [...this.#attached].findLast(([, some]) => some.at(-1)?.id === id) ?? [];
    if (instanceId === undefined || all === undefined)
      throw new MachineError(`Cannot detach volume "${id}": expected the one that its machine got last`);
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
  async open(instanceId: string): Promise<BootVolumes> {
    const devices: string[] = [];
    const links: string[] = [];
    for (const [index, volume] of this.#of(instanceId).entries()) {
      devices.push(`${await openVolume(this.#home, volume)}:${deviceName(volume, index + 1)}`);
      links.push(...linksOf(volume, index + 1).map(({ name, target }) => `${name}:${target}`));
    }
    return { devices, links };
  }

  /** Once the machine has ended. */
  async close(instanceId: string): Promise<void> {
    for (const { id } of this.#of(instanceId)) await closeVolume(this.#home, id);
  }

  /** Deletes the data of a volume that no machine has. Succeeds on nothing. */
  remove(id: string): Promise<void> {
    return removeVolume(this.#home, id);
  }
}
