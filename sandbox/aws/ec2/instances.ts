/**
 * Implements the EC2 instance lifecycle. Keeps each instance's state, its machine and the emulator's record in sync.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-lifecycle.html
 */
import type { LimitFunction } from 'p-limit';
import type { Machines } from '../../machines/model.ts';
import { KeyedMutex } from '../../mutex.ts';
import { AwsError } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import type { ImageStore } from './images.ts';
import {
  BOOT_FAILED,
  changeInstanceState,
  INSTANCE_INITIATED_SHUTDOWN,
  USER_SHUTDOWN,
  type InstanceRecord,
} from './instance-record.ts';
import type { NetworkMirror } from './network-mirror.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

export interface InstancesDependencies {
  readonly emulator: Emulator;
  readonly machines: Machines;
  readonly images: ImageStore;
  readonly mirror: NetworkMirror;
  readonly ec2Lock: LimitFunction;
  readonly haltSeconds: number;
}

export class Instances {
  readonly #parts: InstancesDependencies;
  readonly #records = new Map<string, InstanceRecord>();
  readonly #order = new KeyedMutex();
  #closing = false;
  hollowType: string | undefined;

  constructor(parts: InstancesDependencies) {
    this.#parts = parts;
    parts.machines.onExit((id, reason) => void this.#exited(id, reason));
  }

  get all(): readonly InstanceRecord[] {
    return [...this.#records.values()];
  }

  get(id: string): InstanceRecord | undefined {
    return this.#records.get(id);
  }

  /** Starts ignoring machine exits, for sandbox shutdown. */
  close(): void {
    this.#closing = true;
  }

  /** Registers a new instance and boots its machine once its network exists. */
  launch(record: InstanceRecord): void {
    this.#records.set(record.id, record);
    this.#boot(record);
  }

  start(record: InstanceRecord): void {
    record.state = 'pending';
    delete record.reason;
    delete record.reasonTime;
    this.#boot(record);
  }

  /** Stops an instance. With `force`, cuts the power instead of shutting down cleanly. */
  stop(record: InstanceRecord, force: boolean): void {
    changeInstanceState(record, 'stopping', USER_SHUTDOWN);
    this.#enqueue(record, async () => {
      const { machines, haltSeconds } = this.#parts;
      await (force ? machines.powerCut(record.id) : machines.stop(record.id, haltSeconds));
      if (record.state === 'stopping') record.state = 'stopped';
    });
  }

  terminate(record: InstanceRecord, reason = USER_SHUTDOWN): void {
    changeInstanceState(record, 'shutting-down', reason);
    this.#enqueue(record, () => this.#end(record));
  }

  reboot(record: InstanceRecord): void {
    this.#enqueue(record, async () => {
      if (record.state === 'running' && !record.isHollow) await this.#parts.machines.reboot(record.id);
    });
  }

  /**
   * Saves the instance's disk as a read-only image layer, which is reused until the disk changes.
   * A running instance is stopped and rebooted, as EC2 does unless NoReboot is set.
   */
  async capture(record: InstanceRecord): Promise<readonly string[]> {
    await this.#order.run(record.id, async () => {
      const running = record.state === 'running';
      if (running) await this.#parts.machines.stop(record.id, this.#parts.haltSeconds);
      if (record.captured !== true) {
        const layer = this.#parts.images.newLayer();
        await this.#parts.machines.captureLayer(record.id, layer.path);
        record.layers = [layer.name, ...record.layers];
        record.captured = true;
        layer.settle();
      }
      if (running) this.#boot(record);
    });
    return record.layers;
  }

  async console(record: InstanceRecord): Promise<string> {
    return record.lastConsole ?? this.#parts.machines.console(record.id);
  }

  /** Resolves when all tasks queued for the instance have finished. */
  settled(id: string): Promise<void> {
    return this.#order.run(id, () => Promise.resolve());
  }

  #boot(record: InstanceRecord): void {
    this.#enqueue(record, async () => {
      if (record.state !== 'pending' && record.state !== 'running') return;
      try {
        if (!record.isHollow) await this.#bootMachine(record);
        if (record.state === 'pending') record.state = 'running';
      } catch (error) {
        console.error(`Cannot boot ${record.id}`, error);
        changeInstanceState(record, 'shutting-down', BOOT_FAILED);
        await this.#end(record);
      }
    });
  }

  async #bootMachine(record: InstanceRecord): Promise<void> {
    const { machines, images, mirror, ec2Lock } = this.#parts;
    if (record.captured === true) {
      // A captured layer is read-only, so the machine needs a new writable layer on top.
      await machines.remove(record.id);
      record.captured = false;
      await ec2Lock(() => mirror.apply());
    }
    if (record.state === 'pending') for (const id of record.diskIds) await machines.volumes.remove(id);
    // Wait for RunInstances, which holds the EC2 lock until it has set up the instance's network.
    await ec2Lock(() => Promise.resolve());
    await machines.boot({
      instanceId: record.id,
      layers: images.layerPaths(record.layers),
      hostname: `ip-${record.privateIp.replaceAll('.', '-')}`,
      interfaceId: record.interfaceId,
      memoryMiB: record.memoryMiB,
    });
  }

  async #end(record: InstanceRecord): Promise<void> {
    const { machines, emulator, ec2Lock, mirror, images } = this.#parts;
    await machines.stop(record.id, Math.min(this.#parts.haltSeconds, 10));
    record.lastConsole = await machines.console(record.id).catch(() => '');
    await machines.remove(record.id);
    for (const id of record.diskIds) await machines.volumes.remove(id);
    await ec2Lock(async () => {
      await releaseRecords(emulator, record);
      if (!record.isHollow) await mirror.apply();
    });
    await images.removeUnused(this.layersInUse(record));
    record.state = 'terminated';
    record.terminatedAt = Date.now();
  }

  /** Layers used by instances that are not terminated, ignoring the instance `except`. */
  layersInUse(except?: InstanceRecord): string[] {
    const live = this.all.filter((record) => record.state !== 'terminated' && record !== except);
    return live.flatMap(({ layers }) => layers);
  }

  async #exited(id: string, reason: 'poweroff' | 'reboot' | 'killed'): Promise<void> {
    const record = this.#records.get(id);
    if (this.#closing || record === undefined) return;
    if (record.state !== 'running' && record.state !== 'pending') return;
    // `Machines` restarts a rebooted machine itself.
    if (reason === 'reboot') return;
    if (record.shutdownBehavior === 'terminate') return this.terminate(record, INSTANCE_INITIATED_SHUTDOWN);
    changeInstanceState(record, 'stopping', INSTANCE_INITIATED_SHUTDOWN);
    this.#enqueue(record, async () => {
      await this.#parts.emulator.ec2('StopInstances', { 'InstanceId.1': id });
      if (record.state === 'stopping') record.state = 'stopped';
    });
  }

  #enqueue(record: InstanceRecord, task: () => Promise<void>): void {
    this.#order.run(record.id, task).catch((error: unknown) => {
      if (!this.#closing) console.error(`Instance ${record.id} is stuck in ${record.state}`, error);
    });
  }
}

/**
 * Updates the emulator for a terminated instance: disassociates its Elastic IPs and deletes its launch interfaces.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/terminating-instances.html
 */
async function releaseRecords(emulator: Emulator, record: InstanceRecord): Promise<void> {
  const interfaces = await interfacesOf(emulator, record.id);
  const { addressesSet } = await emulator.ec2('DescribeAddresses');
  for (const address of xmlItems({ addressesSet }, 'addressesSet')) {
    const association = xmlText(address, 'associationId');
    const mapped = interfaces.includes(xmlText(address, 'networkInterfaceId') ?? '');
    if (association !== undefined && (mapped || xmlText(address, 'instanceId') === record.id)) {
      await emulator.ec2('DisassociateAddress', { AssociationId: association });
    }
  }
  await emulator.ec2('TerminateInstances', { 'InstanceId.1': record.id });
  for (const id of interfaces) {
    // An interface that existed before the launch is kept. DescribeNetworkInterfaces reports it as detached.
    if (!record.ownInterfaceIds.includes(id)) continue;
    await ignoring('NotFound', emulator.ec2('DeleteNetworkInterface', { NetworkInterfaceId: id }));
  }
}

async function interfacesOf(emulator: Emulator, instanceId: string): Promise<string[]> {
  const found = await emulator.ec2('DescribeNetworkInterfaces', {
    'Filter.1.Name': 'attachment.instance-id',
    'Filter.1.Value.1': instanceId,
  });
  return xmlItems(found, 'networkInterfaceSet').flatMap((each) => xmlText(each, 'networkInterfaceId') ?? []);
}

async function ignoring(code: string, done: Promise<unknown>): Promise<void> {
  await done.catch((error: unknown) => {
    if (!(error instanceof AwsError) || !error.code.includes(code)) throw error;
  });
}
