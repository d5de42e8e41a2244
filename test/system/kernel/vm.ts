/** A QEMU virtual machine that imitates an EC2 instance. It uses KVM if available, and software emulation otherwise. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { SERIALS, type Disk } from './disk.ts';
import type { Instance } from './simulated-vpc.ts';

const FIRMWARE = 'ec2e1916-9099-7caf-fd21-012345abcdef';
const COMMAND_LINE = [
  'root=PARTLABEL=root ro console=tty0 console=ttyS0,115200 consoleblank=0 mitigations=off',
  'nvme_core.io_timeout=4294967295',
  // Otherwise Linux picks a clock source that user space cannot read directly, unlike on EC2, and forks take 4x as long.
  'tsc=reliable',
  // Print full unit names on the console; systemd's status lines truncate them.
  'systemd.show_status=0 systemd.log_target=kmsg printk.devkmsg=on',
].join(' ');

/** Without the vmx or svm CPU flag, `/dev/kvm` may run the firmware but fails to boot a kernel. */
export const HAS_KVM = /^flags.* (vmx|svm) /m.test(readFileSync('/proc/cpuinfo', 'utf8'));
export const ACCELERATION = HAS_KVM ? ['-accel', 'kvm', '-accel', 'tcg'] : ['-accel', 'tcg,thread=multi'];

export interface VirtualMachine {
  /** Returns the serial console output since power-on. */
  console(): string;
  isOff(): boolean;
  /** Hot-plugs the data volume, as AttachVolume does. */
  attachVolume(file?: string): void;
  /** Presses the power button, as EC2 does to stop an instance, and waits until it is off. */
  stop(): Promise<void>;
  kill(): void;
}

const drive = (file: string): string => `if=none,id=d1,file=${file},format=raw,cache=unsafe,discard=unmap`;
/** A volume from a snapshot fetches each block from S3 when it is first read. */
const SLOW_READS = `,throttling.bps-read=${4 * 2 ** 20},throttling.iops-read=100`;
const VOLUME = `nvme,drive=d1,serial=${SERIALS.data},addr=7`;

export async function startVm(
  folder: string,
  { image, volume, kernel, initrd }: Disk,
  { macAddress }: Instance,
  {
    withVolume = false,
    namespace = '/proc/self/ns/net',
    memoryMiB = 2048,
    cpu = 'max,la57=off',
    hasSlowDisk = false,
  } = {},
): Promise<VirtualMachine> {
  const log = join(folder, 'console');
  const monitor = join(folder, 'monitor');
  const child: ChildProcess = spawn(
    'nsenter',
    [
      `--net=${namespace}`,
      await obtainToolByName('qemu'),
      '-machine',
      'pc',
      ...ACCELERATION,
      '-cpu',
      cpu,
      '-smp',
      '2',
      '-m',
      String(memoryMiB),
      '-nodefaults',
      '-display',
      'none',
      '-monitor',
      `unix:${monitor},server,nowait`,
      '-serial',
      `file:${log}`,
      '-kernel',
      kernel,
      '-initrd',
      initrd,
      '-append',
      COMMAND_LINE,
      '-smbios',
      'type=0,vendor=Amazon EC2,version=1.0',
      '-smbios',
      `type=1,manufacturer=Amazon EC2,product=m6i.large,serial=${FIRMWARE},uuid=${FIRMWARE}`,
      '-drive',
      `if=none,id=d0,file=${image},format=raw,cache=unsafe,discard=unmap${hasSlowDisk ? SLOW_READS : ''}`,
      '-device',
      `nvme,drive=d0,serial=${SERIALS.root},addr=4`,
      ...(withVolume ? ['-drive', drive(volume), '-device', VOLUME] : []),
      '-netdev',
      'tap,id=n0,ifname=tap0,script=no,downscript=no',
      '-device',
      `virtio-net-pci,netdev=n0,mac=${macAddress},addr=5`,
      '-device',
      'virtio-rng-pci',
    ],
    { stdio: ['ignore', 'inherit', 'inherit'] },
  );
  const off = once(child, 'exit');
  return {
    console: () => readFileSync(log, 'utf8'),
    isOff: () => child.exitCode !== null,
    attachVolume: (file = volume) =>
      void connect(monitor)
        .resume()
        .end(`drive_add 0 ${drive(file)}\ndevice_add ${VOLUME}\n`),
    async stop() {
      if (child.exitCode !== null) return;
      connect(monitor).end('system_powerdown\n');
      await off;
    },
    kill: () => void child.kill('SIGKILL'),
  };
}
