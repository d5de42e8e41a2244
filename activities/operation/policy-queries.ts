/** What an operation reads in order to apply the approval policy and the retention rules. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { isEqualJson } from '../../domain/hash.ts';
import { findSchedule } from '../../connections/state/schedules.ts';
import { scheduleKey } from '../../domain/schedules.ts';
import { readSchedule, readZoneWatchSettings } from '../cloud/store/schedules.ts';
import { asActivity } from '../runtime/failures.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { isScheduleWithRetention } from '../../domain/store/migrations/schedule.ts';

export interface ScheduledStart {
  /** The id of the schedule that the operation's actor names. */
  readonly id: string;
  readonly type: string;
  /** The operation's input, as it was sent. */
  readonly input: object;
}

/**
 * Any Temporal client can create a schedule or a ZoneWatch workflow, or claim to be one. Only their copies in the zone
 * store show that a user with write access to the store has set them up.
 */
export const policyQueries = (
  { s3 }: { readonly s3: S3Client },
  temporal: Client,
  { bucket }: { readonly bucket: string },
) => ({
  /** True if the zone store has this schedule, with exactly this operation type and input. */
  'schedule.matches': asActivity('check the schedule', async (start: ScheduledStart): Promise<boolean> => {
    const key = scheduleKey(start.id);
    const schedule =
      (await readSchedule(s3, { bucket, key }, Context.current().cancellationSignal)) ??
      (isScheduleWithRetention(start) ? await findSchedule(temporal.schedule, start.id) : undefined);
    return schedule?.type === start.type && isEqualJson(schedule.input, start.input);
  }),

  /** True while an operation is open that may read one of this zone's backups. Other zones can restore from them too. */
  'restores.open': asActivity(
    'look for open restores',
    async ({ zone }: { readonly zone: string }): Promise<boolean> => {
      const own = `WorkflowType = 'EtcdRestore' AND ${SEARCH_ATTRIBUTES.zone} = ${JSON.stringify(zone)}`;
      const query = `ExecutionStatus = 'Running' AND ((${own}) OR WorkflowType IN ('RestoreObjects', 'RecoverZone'))`;
      return (await temporal.workflow.count(query)).count > 0;
    },
  ),

  /** True if the zone store says that failed machines of this zone are replaced automatically. */
  'watch.enabled': asActivity(
    'check the zone watch',
    async ({ zone }: { readonly zone: string }): Promise<boolean> =>
      (await readZoneWatchSettings(s3, bucket, zone, Context.current().cancellationSignal)) !== undefined,
  ),
});
