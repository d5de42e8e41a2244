/**
 * A backup schedule of release 0.1.0 has its retention rules in the workflow's input, and no copy in the zone store. Temporal
 * keeps sending that input until `migrate` rewrites the schedule.
 */
import { retentionSchema, type Retention } from '../../etcd/retention.ts';
import { parse } from '../../input/parse.ts';
import { backupScheduleId, scheduleTimeouts, type StoredSchedule } from '../../schedules.ts';

/** Part of the input of `EtcdBackupRestore`. */
export const scheduleRetentionField = {
  retention: retentionSchema.optional().meta({
    description:
      "Only a stored schedule sends this. The run keeps the backups that these rules select, in addition to those that the zone's retention rules select.",
  }),
};

/** True for the start of a backup whose schedule may have no copy in the zone store. */
export const isScheduleWithRetention = ({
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

/** Returns the schedule in today's layout, and the rules that the zone's retention record must take over from it. */
export function splitOffRetention(stored: StoredSchedule): {
  readonly schedule: StoredSchedule;
  readonly rules: Retention | undefined;
} {
  const { retention, ...input } = stored.input;
  const what = `the retention of schedule "${stored.id}"`;
  return {
    schedule: { ...stored, input: { ...input, limitMs: scheduleTimeouts(stored.everyMs).limitMs } },
    rules: retention === undefined ? undefined : parse(retentionSchema, retention, what),
  };
}
