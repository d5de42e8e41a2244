/** The backup schedules that release 0.1.0 created. */
import { backupScheduleId } from '../../domain/schedules.ts';

/** Release 0.1.0 stored no copy of its backup schedules, which can be recognized by their `retention`. */
export const isOldBackup = ({
  id,
  type,
  input,
}: {
  readonly id: string;
  readonly type: string;
  readonly input: object;
}): boolean =>
  type === 'EtcdBackupRestore' &&
  'retention' in input &&
  'zone' in input &&
  id === backupScheduleId(String(input.zone));
