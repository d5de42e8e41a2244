import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';

interface MachineInZone {
  readonly bucket: string;
  readonly zone: string;
  readonly machine: string;
}

const changeOf = ({ id }: Operation, { bucket, zone, machine }: MachineInZone) => ({
  bucket,
  key: manifestKey(zone),
  operation: id,
  at: new Date().toISOString(),
  machine,
});

/** Records that a new director or border has passed its health check, so that repairs may use its settings. */
export async function recordMachineWorks(operation: Operation, place: MachineInZone): Promise<void> {
  await operation.mutate['manifest.proven'](
    changeOf(operation, place),
    `recording that ${place.machine} works`,
  );
}

/** Like `recordMachineWorks`, for the director of a restore. It also stops an update that waits without the zone lock. */
export async function recordRestoredDirector(operation: Operation, place: MachineInZone): Promise<void> {
  await operation.mutate['manifest.restored'](changeOf(operation, place), 'recording the restore');
}
