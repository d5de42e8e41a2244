/** Applies the zone file's `backups` section, for CreateZone and UpdateZone. */
import { backupScheduleId } from '../../domain/schedule-client.ts';
import {
  changedCadence,
  changedRules,
  type BackupsChange,
} from '../../domain/zone/operations/backup-settings.ts';
import type { Operation } from '../runtime/operation.ts';

/** Sets the retention rules, then the schedule, so that its first run already uses the new rules. Has no undo. */
export async function applyBackupsChange(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  change: BackupsChange,
): Promise<void> {
  const rules = changedRules(change);
  if (Object.keys(rules).length > 0)
    await operation.mutateNonCancellable['retention.set']({ zone, rules }, 'setting the retention rules');
  const cadence = changedCadence(change);
  if (cadence === undefined) return;
  const id = backupScheduleId(zone);
  const input = { environment: operation.input.environment, bucket, zone };
  await operation.mutateNonCancellable['schedule.set'](
    cadence === null ? { id } : { id, schedule: { type: 'EtcdBackupRestore', zone, cadence, input } },
    `${cadence === null ? 'deleting' : 'setting'} schedule ${id}`,
  );
}
