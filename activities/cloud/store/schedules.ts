/** Reads the zone store's copies of Temporal schedules and of ZoneWatch settings. Temporal has the live ones. */
import { ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import pMap from 'p-map';
import { allPages } from '../../../connections/pagination.ts';
import { BOUNDED_CONCURRENCY } from '../../../domain/pagination.ts';
import { SCHEDULES_FOLDER, storedScheduleSchema, type StoredSchedule } from '../../../domain/schedules.ts';
import { skipUnreadable } from '../../../connections/state/unreadable.ts';
import { parseStoredJsonText, type OnUnreadable } from '../../../domain/store/formats.ts';
import {
  storedZoneWatchInputSchema,
  zoneWatchStoreKey,
  type StoredZoneWatchInput,
} from '../../../domain/zone/automation/watch.ts';
import { readObject, type S3ObjectLocation } from './objects.ts';

/** Reads the stored settings of a zone's ZoneWatch workflow; undefined if the zone is not watched. */
export async function readZoneWatchSettings(
  s3: S3Client,
  bucket: string,
  zone: string,
  signal: AbortSignal,
): Promise<StoredZoneWatchInput | undefined> {
  const name = { bucket, key: zoneWatchStoreKey(zone) };
  const object = await readObject(s3, name, signal);
  if (object === undefined) return undefined;
  const watch = parseStoredJsonText(storedZoneWatchInputSchema, object.text, `watch "${name.key}"`);
  // Drop the format number: these settings go into the plan of `zone adopt`, whose hash must not depend on it.
  Reflect.deleteProperty(watch, 'format');
  return watch;
}

export function listScheduleKeys(s3: S3Client, bucket: string, signal: AbortSignal): Promise<string[]> {
  return allPages<string>(async (ContinuationToken) => {
    const command = new ListObjectsV2Command({
      Bucket: bucket,
      Prefix: SCHEDULES_FOLDER,
      ...(ContinuationToken ? { ContinuationToken } : {}),
    });
    const page = await s3.send(command, { abortSignal: signal });
    return { items: (page.Contents ?? []).map(({ Key = '' }) => Key), next: page.NextContinuationToken };
  });
}

/** Reads schedules, sorted by id. @param targets the zones and environments whose schedules to return */
export async function readSchedules(
  s3: S3Client,
  bucket: string,
  targets: readonly string[],
  signal: AbortSignal,
  onUnreadable: OnUnreadable,
): Promise<StoredSchedule[]> {
  const keys = await listScheduleKeys(s3, bucket, signal);
  const all = await pMap(
    keys,
    async (key) => {
      const schedule = await skipUnreadable(readSchedule(s3, { bucket, key }, signal), onUnreadable);
      return schedule !== undefined && targets.includes(schedule.zone) ? [schedule] : [];
    },
    BOUNDED_CONCURRENCY,
  );
  return all.flat().toSorted((a, b) => a.id.localeCompare(b.id));
}

export async function readSchedule(
  s3: S3Client,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<StoredSchedule | undefined> {
  const object = await readObject(s3, name, signal);
  return object && parseStoredJsonText(storedScheduleSchema, object.text, `schedule "${name.key}"`);
}
