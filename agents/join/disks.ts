import { setTimeout as sleep } from 'node:timers/promises';
import type { MachineConfig } from '../../domain/machine-config.ts';
import type { JoinDependencies } from './machine.ts';

const ETCD_UNIT = 'zonewright-etcd-volume.service';
/** Marker file that makes the etcd volume's systemd unit mount the volume, also on later boots. */
const ETCD_MARK = '/etc/zonewright/etcd-volume';

/** Mounts the machine's data volumes and waits for them. Later steps depend on their contents. */
export async function mountDisks(
  machine: JoinDependencies,
  { cluster, disks = [] }: MachineConfig,
): Promise<void> {
  if (cluster.etcd.ownVolume === true) {
    machine.files.write({ path: ETCD_MARK, text: '' });
    await mountAndWait(machine, 'etcd', ETCD_UNIT);
  }
  for (const disk of disks) {
    const unit = `zonewright-disks@${disk}.service`;
    await machine.systemd.enable([unit]);
    await mountAndWait(machine, `/srv/${disk}`, unit);
  }
}

async function mountAndWait(
  { systemd, report, pollMs }: JoinDependencies,
  what: string,
  unit: string,
): Promise<void> {
  await systemd.start([unit]);
  for (;;) {
    const [state] = await systemd.states([unit]);
    if (state === 'active') return;
    await report.detail(`waiting for the volume of ${what}: ${unit} is ${state}`);
    await sleep(pollMs);
  }
}
