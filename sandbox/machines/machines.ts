/** Boots, stops and captures machines, and reports why a machine exited. */
import type { ChildProcess } from 'node:child_process';
import { rm, writeFile } from 'node:fs/promises';
import { KeyedMutex } from '../mutex.ts';
import type { Network } from '../network/model.ts';
import { createCgroups, removeCgroups, limitMemory } from './cgroups.ts';
import { removeMachines } from './cleanup.ts';
import { readConsole } from './console.ts';
import { moveWritableDiskLayer, machineDiskPaths, prepareDisk } from './disk.ts';
import type { MachineDisk } from './disk.ts';
import { MachineError } from './errors.ts';
import { NSPAWN_REBOOT_EXIT_CODE, launchMachine } from './launch.ts';
import { HALT_SECONDS, type ExitReason, type MachineSpec, type Machines } from './model.ts';
import { pollUntilTrue, containerInitPid, hasStartedSystemd, processStartTimeInTicks } from './processes.ts';
import { RunningMachine } from './running-machine.ts';
import { Volumes } from './volumes.ts';

const BOOT_MILLISECONDS = 20_000;

export interface MachinesSettings {
  /** The sandbox's state folder. Machines are stored in its `machines/` subfolder. */
  readonly home: string;
  readonly network: Pick<Network, 'machineNamespace' | 'setLink' | 'renewMachine'>;
  /** Limits each machine to the memory of its instance type. */
  readonly limitsMemory?: boolean;
}

/** Creates the manager of the sandbox's machines, after removing any that an earlier run left in `home`. */
export async function openMachines(settings: MachinesSettings): Promise<Machines> {
  await removeMachines(settings.home);
  return new SystemdMachines(settings);
}

class SystemdMachines implements Machines {
  readonly #settings: MachinesSettings;
  readonly #running = new Map<string, RunningMachine>();
  readonly #listeners: Array<(instanceId: string, reason: ExitReason) => void> = [];
  /** Serializes operations per machine. */
  readonly #order = new KeyedMutex();
  readonly #cutOff = new Set<string>();
  readonly volumes: Volumes;
  /** Interfaces that a machine has already booted with. */
  readonly #used = new Set<string>();
  #closed = false;

  constructor(settings: MachinesSettings) {
    this.#settings = settings;
    this.volumes = new Volumes(settings.home, (id) => containerInitPid(this.#running.get(id)?.pid ?? 0));
  }

  boot(spec: MachineSpec): Promise<void> {
    return this.#order.run(spec.instanceId, () => this.#boot(spec));
  }

  stop(instanceId: string, graceSeconds: number): Promise<void> {
    return this.#order.run(instanceId, () => this.#stop(instanceId, graceSeconds));
  }

  reboot(instanceId: string): Promise<void> {
    return this.#order.run(instanceId, async () => {
      const machine = this.#running.get(instanceId);
      if (machine === undefined)
        throw new MachineError(`Cannot reboot machine "${instanceId}": it is not running`);
      await this.#stop(instanceId, HALT_SECONDS);
      await this.#boot(machine.spec);
    });
  }

  powerCut(instanceId: string): Promise<void> {
    return this.#order.run(instanceId, async () => {
      const machine = this.#running.get(instanceId);
      if (machine === undefined) return;
      // Cut the link first, so that peers do not see connections closing cleanly.
      this.#cutOff.add(machine.spec.interfaceId);
      await this.#settings.network.setLink(machine.spec.interfaceId, false);
      await machine.kill();
    });
  }

  remove(instanceId: string): Promise<void> {
    return this.#order.run(instanceId, async () => {
      if (this.#running.has(instanceId)) {
        throw new MachineError(`Cannot remove machine "${instanceId}": expected it to be stopped`);
      }
      await removeCgroups(instanceId);
      await rm(this.#disk(instanceId).folder, { recursive: true, force: true });
    });
  }

  console(instanceId: string): Promise<string> {
    return readConsole(this.#disk(instanceId));
  }

  captureLayer(instanceId: string, folder: string): Promise<void> {
    return this.#order.run(instanceId, async () => {
      if (this.#running.has(instanceId)) {
        throw new MachineError(
          `Cannot capture machine "${instanceId}" as an image: expected it to be stopped`,
        );
      }
      await moveWritableDiskLayer(this.#disk(instanceId), folder);
    });
  }

  running(): readonly string[] {
    return [...this.#running.keys()];
  }

  onExit(listener: (instanceId: string, reason: ExitReason) => void): void {
    this.#listeners.push(listener);
  }

  async destroy(): Promise<void> {
    this.#closed = true;
    const machines = [...this.#running.values()];
    await Promise.all(machines.map((machine) => machine.kill()));
    await removeMachines(this.#settings.home);
  }

  #disk(instanceId: string): MachineDisk {
    return machineDiskPaths(this.#settings.home, instanceId);
  }

  async #boot(spec: MachineSpec): Promise<void> {
    if (this.#running.has(spec.instanceId)) return;
    if (this.#closed) {
      throw new MachineError(`Cannot boot machine "${spec.instanceId}": the sandbox is shutting down`);
    }
    const disk = this.#disk(spec.instanceId);
    await prepareDisk(disk, spec);
    const namespace = await this.#prepareNetwork(spec.interfaceId);
    const volumes = await this.volumes.open(spec.instanceId);
    const cgroups = createCgroups(spec.instanceId);
    if (this.#settings.limitsMemory && spec.memoryMiB !== undefined) limitMemory(cgroups, spec.memoryMiB);
    const child = launchMachine(spec, disk, cgroups, namespace, volumes);
    const machine = this.#watch(spec, child);
    const record = {
      instanceId: spec.instanceId,
      pid: machine.pid,
      startTicks: processStartTimeInTicks(machine.pid),
    };
    await writeFile(disk.record, JSON.stringify(record));
    const isSettled = () => child.exitCode !== null || hasStartedSystemd(machine.pid);
    if ((await pollUntilTrue(BOOT_MILLISECONDS, isSettled)) && child.exitCode === null) return;
    await machine.kill();
    const consoleOutput = (await this.console(spec.instanceId)).trim();
    throw new MachineError(
      `Cannot boot machine "${spec.instanceId}": expected systemd to start, got: ${consoleOutput}`,
    );
  }

  /** Returns the machine's network namespace. A reused one is reset first, since a real reboot clears its state. */
  async #prepareNetwork(interfaceId: string): Promise<string> {
    const { network } = this.#settings;
    if (this.#used.has(interfaceId)) await network.renewMachine?.(interfaceId);
    this.#used.add(interfaceId);
    if (this.#cutOff.delete(interfaceId)) await network.setLink(interfaceId, true);
    return network.machineNamespace(interfaceId);
  }

  #watch(spec: MachineSpec, child: ChildProcess): RunningMachine {
    const machine = new RunningMachine(spec, child, (status) => this.#finish(machine, status));
    this.#running.set(spec.instanceId, machine);
    return machine;
  }

  async #finish(machine: RunningMachine, status: number | null): Promise<void> {
    const { instanceId } = machine.spec;
    // Failures are ignored here. Removing the machine tries again and reports them.
    await removeCgroups(instanceId).catch(() => undefined);
    await this.volumes.close(instanceId).catch(() => undefined);
    this.#running.delete(instanceId);
    if (machine.expected) return;
    const reason = status === 0 ? 'poweroff' : status === NSPAWN_REBOOT_EXIT_CODE ? 'reboot' : 'killed';
    this.#notifyExit(instanceId, reason);
    if (reason === 'reboot') void this.boot(machine.spec).catch(() => this.#notifyExit(instanceId, 'killed'));
  }

  #notifyExit(instanceId: string, reason: ExitReason): void {
    for (const listener of this.#listeners) listener(instanceId, reason);
  }

  async #stop(instanceId: string, graceSeconds: number): Promise<void> {
    await this.#running.get(instanceId)?.halt(graceSeconds);
  }
}
