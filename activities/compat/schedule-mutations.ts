/** Converts the schedules that release 0.1.0 created. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { ScheduleNotFoundError, type Client } from '@temporalio/client';
import { updateRetentionRecord } from '../../connections/backups/catalogue.ts';
import { withRetentionRules } from '../../domain/etcd/retention-record.ts';
import { mergeRetentionRules, retentionSchema } from '../../domain/etcd/retention.ts';
import { parse } from '../../domain/input/parse.ts';
import { scheduleTimeouts, scheduleKey, scheduleOptions, storedSchedule } from '../../domain/schedules.ts';
import { s3BackupStore } from '../cloud/store/backups.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { putObject } from '../cloud/store/objects.ts';

/**
 * Migrates a schedule created by 0.1.0: moves its `retention` into the zone's retention rules, and stores a copy for
 * `zone adopt`. The Temporal schedule is updated last, so a retry still finds the `retention`.
 */
export async function migrateSchedule(
  s3: S3Client,
  temporal: Client,
  bucket: string,
  id: string,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const handle = temporal.schedule.getHandle(id);
  const described = await handle.describe().catch((error: unknown) => {
    if (error instanceof ScheduleNotFoundError) return undefined;
    throw error;
  });
  if (described === undefined) return;
  const found = storedSchedule(described);
  const { retention, ...input } = found.input;
  if (retention !== undefined) {
    const rules = parse(retentionSchema, retention, `the retention of schedule "${id}"`);
    await updateRetentionRecord(s3BackupStore(s3, bucket, signal), found.zone, (record) =>
      withRetentionRules(record, mergeRetentionRules(record.rules, rules)),
    );
  }
  const schedule = { ...found, input: { ...input, limitMs: scheduleTimeouts(found.everyMs).limitMs } };
  await putObject(s3, { bucket, key: scheduleKey(id) }, JSON.stringify(schedule), undefined, { signal });
  await assertMayMutate('UpdateSchedule');
  const { spec, action, policies } = scheduleOptions(schedule);
  await handle.update(({ state }) => ({
    spec,
    action,
    policies,
    state: { paused: state.paused, note: state.note ?? '' },
  }));
}
