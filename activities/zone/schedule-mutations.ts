/** Manages Temporal schedules, their copies in the zone store, and the retention rules of scheduled backups. */
import { DeleteObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { ScheduleNotFoundError, type Client } from '@temporalio/client';
import { readRetention, updateRetentionRecord } from '../../connections/backups/catalogue.ts';
import { withRetentionRules } from '../../domain/etcd/retention-record.ts';
import { mergeRetentionRules, type Retention } from '../../domain/etcd/retention.ts';
import { findZoneSchedules, upsertSchedule } from '../../connections/state/schedules.ts';
import { scheduleOf, type ScheduledOperation } from '../../domain/scheduled-operation.ts';
import { scheduleKey, scheduleOptions, storedSchedule, type StoredSchedule } from '../../domain/schedules.ts';
import { planCarryOver } from '../../domain/plans/zone/carry-over.ts';
import {
  serializeZoneWatch,
  ZONE_WATCH_WORKFLOW_TYPE,
  zoneWatchStartOptions,
  zoneWatchStoreKey,
} from '../../domain/zone/automation/watch.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { s3BackupStore } from '../cloud/store/backups.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { readSchedules, readZoneWatchSettings } from '../cloud/store/schedules.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { splitOffRetention } from '../../domain/store/migrations/schedule.ts';

export const scheduleMutations = (
  { s3 }: { readonly s3: S3Client },
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Creates or updates a schedule, or deletes it if `schedule` is absent. A paused schedule stays paused. */
  'schedule.set': asActivity(
    'set the schedule',
    ({ id, schedule }: { readonly id: string; readonly schedule?: ScheduledOperation }) =>
      schedule === undefined
        ? deleteSchedule({ s3, temporal, bucket }, id)
        : putSchedule({ s3, temporal, bucket }, scheduleOf(id, schedule)),
  ),

  /** Deletes the settings of a zone's watch, and its schedules, including those that only Temporal or only the zone store has. */
  'schedules.remove': asActivity(
    "delete the zone's schedules",
    async ({ zone }: { readonly zone: string }) => {
      const { cancellationSignal: signal, log } = Context.current();
      const stored = await readSchedules(s3, bucket, [zone], signal, ({ message }) => log.warn(message));
      const live = await findZoneSchedules(temporal.schedule, zone);
      for (const id of new Set([...stored, ...live].map((schedule) => schedule.id)))
        await deleteSchedule({ s3, temporal, bucket }, id);
      const key = zoneWatchStoreKey(zone);
      if (await readObject(s3, { bucket, key }, signal))
        await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: key }), { abortSignal: signal });
    },
  ),

  /** Changes some of a zone's retention rules. */
  'retention.set': asActivity(
    'set the retention rules',
    async ({ zone, rules }: { readonly zone: string; readonly rules: Partial<Retention> }) => {
      const store = s3BackupStore(s3, bucket, Context.current().cancellationSignal);
      await updateRetentionRecord(store, zone, (record) => withRetentionRules(record, rules));
    },
  ),

  /** Copies the retention rules, schedules and zone watch of a zone to the zone that replaces it. */
  'zone.carryOver': asActivity(
    'copy the retention rules, the schedules and the zone watch',
    ({ from, to }: { readonly from: string; readonly to: string }) =>
      carryOver({ s3, temporal, bucket }, from, to),
  ),

  'schedule.migrate': asActivity('migrate the schedule', ({ id }: { readonly id: string }) =>
    migrateSchedule({ s3, temporal, bucket }, id),
  ),
});

interface Stores {
  readonly s3: S3Client;
  readonly temporal: Client;
  readonly bucket: string;
}

async function putSchedule({ s3, temporal, bucket }: Stores, wanted: StoredSchedule): Promise<void> {
  const signal = Context.current().cancellationSignal;
  await assertMayMutate('CreateSchedule');
  const { kept } = await upsertSchedule(temporal.schedule, wanted);
  await putObject(s3, { bucket, key: scheduleKey(kept.id) }, JSON.stringify(kept), undefined, { signal });
}

/** Deletes the copy first, so that `zone adopt` cannot bring back a schedule that Temporal has deleted. */
async function deleteSchedule({ s3, temporal, bucket }: Stores, id: string): Promise<void> {
  const abortSignal = Context.current().cancellationSignal;
  await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: scheduleKey(id) }), { abortSignal });
  await assertMayMutate('DeleteSchedule');
  try {
    await temporal.schedule.getHandle(id).delete();
  } catch (error) {
    if (!(error instanceof ScheduleNotFoundError)) throw error;
  }
}

/**
 * Moves a schedule's `retention` into the zone's retention rules, and stores a copy for `zone adopt`. The Temporal schedule is
 * updated last, so a retry still finds the `retention`.
 */
async function migrateSchedule({ s3, temporal, bucket }: Stores, id: string): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const handle = temporal.schedule.getHandle(id);
  const described = await handle.describe().catch((error: unknown) => {
    if (error instanceof ScheduleNotFoundError) return undefined;
    throw error;
  });
  if (described === undefined) return;
  const { schedule, rules } = splitOffRetention(storedSchedule(described));
  if (rules !== undefined)
    await updateRetentionRecord(s3BackupStore(s3, bucket, signal), schedule.zone, (record) =>
      withRetentionRules(record, mergeRetentionRules(record.rules, rules)),
    );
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

async function carryOver(stores: Stores, from: string, to: string): Promise<void> {
  const { s3, temporal, bucket } = stores;
  const signal = Context.current().cancellationSignal;
  const backups = s3BackupStore(s3, bucket, signal);
  const [old, next, schedules, { rules }, watch] = await Promise.all([
    readManifestOrThrow(s3, { bucket, key: manifestKey(from) }, signal),
    readManifestOrThrow(s3, { bucket, key: manifestKey(to) }, signal),
    findZoneSchedules(temporal.schedule, from),
    readRetention(backups, from),
    readZoneWatchSettings(s3, bucket, from, signal),
  ]);
  const carried = planCarryOver(old.manifest, { schedules, rules, watch }, next.manifest.spec);
  await updateRetentionRecord(backups, to, (record) => ({ ...record, rules: carried.rules }));
  for (const schedule of carried.schedules) await putSchedule(stores, schedule);
  if (carried.watch === undefined) return;
  const settings = { ...carried.watch, createdAt: next.manifest.createdAt };
  await putObject(s3, { bucket, key: zoneWatchStoreKey(to) }, serializeZoneWatch(settings), undefined, {
    signal,
  });
  await assertMayMutate('StartWorkflowExecution');
  await temporal.workflow.start(ZONE_WATCH_WORKFLOW_TYPE, zoneWatchStartOptions(settings));
}
