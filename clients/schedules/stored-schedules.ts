/** Copies of schedules in the zone store. `zone adopt` recreates schedules from them if Temporal has lost its state. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { deleteObject, writeObjectText, readDocument } from '../../connections/zone-store.ts';
import { scheduleKey, type StoredSchedule, storedScheduleSchema } from '../../domain/schedules.ts';

export const saveScheduleCopy = (context: ZonewrightContext, schedule: StoredSchedule): Promise<void> =>
  withAws(context, (aws) =>
    writeObjectText(aws, context.store.bucket, scheduleKey(schedule.id), JSON.stringify(schedule)),
  );

export const deleteScheduleCopy = (context: ZonewrightContext, id: string): Promise<void> =>
  withAws(context, (aws) => deleteObject(aws, context.store.bucket, scheduleKey(id)));

export const readScheduleCopy = (
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  id: string,
): Promise<StoredSchedule | undefined> =>
  readDocument(aws, { bucket, key: scheduleKey(id) }, storedScheduleSchema, 'schedule');
