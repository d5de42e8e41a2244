/** Applies the zone file's `backups` section, for CreateZone, UpdateZone and RecoverZone. */
import { drillId } from '../../domain/etcd/drill-settings.ts';
import { backupScheduleId } from '../../domain/schedules.ts';
import {
  changedCadence,
  changedDrill,
  changedRules,
  type BackupsChange,
} from '../../domain/plans/zone/backup-settings.ts';
import { cadenceOf, type DrillSpec } from '../../domain/zone/spec/backups.ts';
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
  const drill = changedDrill(change);
  if (drill !== undefined) await setDrillSchedule(operation, { zone, bucket }, drill);
  const cadence = changedCadence(change);
  if (cadence === undefined) return;
  const id = backupScheduleId(zone);
  const input = { environment: operation.input.environment, bucket, zone };
  await operation.mutateNonCancellable['schedule.set'](
    cadence === null ? { id } : { id, schedule: { type: 'EtcdBackupRestore', zone, cadence, input } },
    `${cadence === null ? 'deleting' : 'setting'} schedule ${id}`,
  );
}

async function setDrillSchedule(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  drill: DrillSpec | null,
): Promise<void> {
  const id = drillId(zone);
  const { environment } = operation.input;
  const input = { environment, bucket, zone, ...(drill?.into === undefined ? {} : { into: [drill.into] }) };
  await operation.mutateNonCancellable['schedule.set'](
    drill === null
      ? { id }
      : { id, schedule: { type: 'RecoveryDrill', zone, cadence: cadenceOf(drill), input } },
    `${drill === null ? 'deleting' : 'setting'} schedule ${id}`,
  );
}
