import { setTimeout as sleep } from 'node:timers/promises';
import type { MachineConfig } from '../../domain/machine-config.ts';
import type { JoinMachine } from './machine.ts';

const ETCD_UNIT = 'zonewright-etcd-volume.service';
/** That this is there has the unit mount the volume, at later boots by itself. */
const ETCD_MARK = '/etc/zonewright/etcd-volume';

/** Waits for the disks that a machine has beside its root: what is in their folders is known only then. */
export async function mountDisks(
  machine: JoinMachine,
  { cluster, disks = [] }: MachineConfig,
): Promise<void> {
  if (cluster.etcd.ownVolume === true) {
    machine.files.write({ path: ETCD_MARK, text: '' });
    await mounted(machine, 'etcd', ETCD_UNIT);
  }
  for (const disk of disks) {
    const unit = `zonewright-disks@${disk}.service`;
    await machine.systemd.enable([unit]);
    await mounted(machine, `/srv/${disk}`, unit);
  }
}

async function mounted({ systemd, report, pollMs }: JoinMachine, what: string, unit: string): Promise<void> {
  await systemd.start([unit]);
  for (;;) {
    const [state] = await systemd.states([unit]);
    if (state === 'active') return;
    await report.detail(`waiting for the volume of ${what}: ${unit} is ${state}`);
    await sleep(pollMs);
  }
}
