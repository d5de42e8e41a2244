/** A computer as EC2's are, in QEMU: with the processor's help where it can, else all in software. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { obtain } from '../../../toolchain/index.ts';
import { SERIALS, type Disk } from './disk.ts';
import type { Instance } from './surroundings.ts';

const FIRMWARE = 'ec2e1916-9099-7caf-fd21-012345abcdef';
const COMMAND_LINE = [
  'root=PARTLABEL=root ro console=tty0 console=ttyS0,115200 consoleblank=0 mitigations=off',
  'nvme_core.io_timeout=4294967295',
  // Else Linux takes a clock that programs cannot read by themselves, as they can on EC2: a fork takes four times as long.
  'tsc=reliable',
  // Whole names of units on the console; systemd's own status lines cut them.
  'systemd.show_status=0 systemd.log_target=kmsg printk.devkmsg=on',
].join(' ');

/** Where the processor does not say so itself, a `/dev/kvm` runs the firmware and no kernel. */
const ACCELERATION = /^flags.* (vmx|svm) /m.test(readFileSync('/proc/cpuinfo', 'utf8'))
  ? ['-accel', 'kvm', '-accel', 'tcg']
  : ['-accel', 'tcg,thread=multi'];

export interface Computer {
  /** What the machine has said since it was switched on. */
  console(): string;
  isOff(): boolean;
  /** Plugs the data volume in, as AttachVolume does. */
  attachVolume(): void;
  /** Presses the power button, as EC2 does to stop an instance, and waits until it is off. */
  stop(): Promise<void>;
  kill(): void;
}

const VOLUME = `nvme,drive=d1,serial=${SERIALS.data},addr=7`;

export async function switchOn(
  folder: string,
  { image, volume, kernel, initrd }: Disk,
  { macAddress }: Instance,
  { withVolume = false } = {},
): Promise<Computer> {
  const [log, monitor] = [join(folder, 'console'), join(folder, 'monitor')];
  const child: ChildProcess = spawn(
    await obtain('qemu'),
    [
      '-machine',
      'pc',
      ...ACCELERATION,
      '-cpu',
      'max,la57=off',
      '-smp',
      '2',
      '-m',
      '2048',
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
      `if=none,id=d0,file=${image},format=raw,cache=unsafe,discard=unmap`,
      '-device',
      `nvme,drive=d0,serial=${SERIALS.root},addr=4`,
      '-drive',
      `if=none,id=d1,file=${volume},format=raw,cache=unsafe,discard=unmap`,
      ...(withVolume ? ['-device', VOLUME] : []),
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
    attachVolume: () => void connect(monitor).end(`device_add ${VOLUME}\n`),
    async stop() {
      if (child.exitCode !== null) return;
      connect(monitor).end('system_powerdown\n');
      await off;
    },
    kill: () => void child.kill('SIGKILL'),
  };
}
