/** The calls to Temporal's schedule API that the CLI and the activities share. The caller passes in the client. */
import { drillId } from '../../domain/etcd/drill-settings.ts';
import {
  scheduleOptions,
  storedSchedule,
  type DescribedSchedule,
  type StoredSchedule,
  backupScheduleId,
} from '../../domain/schedules.ts';

type Options = ReturnType<typeof scheduleOptions>;

/** The part of Temporal's `ScheduleClient` that is used here. */
export interface ScheduleClient {
  create(options: Options): Promise<unknown>;
  list(): AsyncIterable<Pick<DescribedSchedule, 'scheduleId' | 'memo'>>;
  getHandle(id: string): {
    describe(): Promise<DescribedSchedule>;
    update(change: (existing: DescribedSchedule) => Omit<Options, 'scheduleId' | 'memo'>): Promise<void>;
  };
}

const isNamed = (error: unknown, name: string): boolean => error instanceof Error && error.name === name;

/**
 * Creates a schedule, or updates the existing one. A paused schedule stays paused.
 *
 * @returns whether the schedule was created, and the copy to save in the zone store
 */
export async function upsertSchedule(
  client: ScheduleClient,
  wanted: StoredSchedule,
): Promise<{ readonly created: boolean; readonly kept: StoredSchedule }> {
  try {
    await client.create(scheduleOptions(wanted));
    return { created: true, kept: wanted };
  } catch (error) {
    if (!isNamed(error, 'ScheduleAlreadyRunning')) throw error;
  }
  let kept = wanted;
  await client.getHandle(wanted.id).update(({ state: { paused, note = '' } }) => {
    if (!wanted.paused) kept = { ...wanted, paused, note };
    const { spec, action, policies, state } = scheduleOptions(kept);
    return { spec, action, policies, state };
  });
  return { created: false, kept };
}

/** Reads a schedule from Temporal. Returns `undefined` if it does not exist or zonewright did not create it. */
export async function findSchedule(client: ScheduleClient, id: string): Promise<StoredSchedule | undefined> {
  try {
    const described = await client.getHandle(id).describe();
    return described.memo?.['zonewright'] === undefined ? undefined : storedSchedule(described);
  } catch (error) {
    if (isNamed(error, 'ScheduleNotFoundError')) return undefined;
    throw error;
  }
}

/** Reads all schedules of a zone from Temporal, sorted by id. */
export async function findZoneSchedules(client: ScheduleClient, zone: string): Promise<StoredSchedule[]> {
  // The list is eventually consistent, so the usual ids are also looked up directly.
  const ids = new Set([backupScheduleId(zone), `drift-${zone}`, drillId(zone)]);
  for await (const { scheduleId, memo } of client.list())
    if ((memo?.['zonewright'] as { zone?: string } | undefined)?.zone === zone) ids.add(scheduleId);
  const found = await Promise.all([...ids].toSorted().map((id) => findSchedule(client, id)));
  return found.flatMap((schedule) => (schedule?.zone === zone ? [schedule] : []));
}
