/** Creates and updates the Temporal schedules that start operations periodically. */
import { ScheduleAlreadyRunning, type Client } from '@temporalio/client';
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { formatDuration, MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import {
  scheduleTimeouts,
  scheduleOptions,
  MIN_SCHEDULE_INTERVAL_MS,
  type StoredSchedule,
} from '../../domain/schedules.ts';
import type { OperationRequest } from '../requests/request.ts';
import type { Requester } from '../requests/start-options.ts';

/** The shortest backup interval that 0.1.0 allowed. It is still accepted, with a deprecation warning. */
const DEPRECATED_BACKUP_INTERVAL_MS = 5 * MINUTE;

/**
 * Schedules an operation at an interval instead of starting it now. Creates the schedule or updates the existing one;
 * a paused schedule stays paused.
 *
 * @returns whether the schedule was created, and the copy to save in the zone store
 * @throws {ClientError} if the operation type cannot be scheduled, or the interval is too short
 */
export async function putSchedule(
  client: Client,
  request: OperationRequest,
  everyMs: number,
  fields: Omit<Requester, 'actor'>,
): Promise<{ readonly created: boolean; readonly kept: StoredSchedule }> {
  const { id, type } = request;
  const startedBy: readonly string[] = operations[type].startedBy;
  if (!startedBy.includes('schedule'))
    throw new ClientError(
      EXIT.refused,
      `Cannot schedule "${id}": ${type} can only be started by a user, not by a schedule`,
    );
  if (
    type === 'EtcdBackupRestore' &&
    everyMs >= DEPRECATED_BACKUP_INTERVAL_MS &&
    everyMs < MIN_SCHEDULE_INTERVAL_MS
  ) {
    printDeprecationWarning(
      `--every below ${MIN_SCHEDULE_INTERVAL_MS / MINUTE} minutes: a backup is skipped while the previous one still runs`,
    );
  } else if (everyMs < MIN_SCHEDULE_INTERVAL_MS) {
    throw new ClientError(EXIT.usage, `Cannot start "${id}" every ${formatDuration(everyMs)}`, {
      expectation: `an interval of at least ${formatDuration(MIN_SCHEDULE_INTERVAL_MS)}`,
    });
  }
  const kept = scheduleFor(request, everyMs, fields);
  await request.provide?.();
  try {
    await client.schedule.create(scheduleOptions(kept));
    return { created: true, kept };
  } catch (error) {
    if (!(error instanceof ScheduleAlreadyRunning)) throw error;
    const { spec, action, policies } = scheduleOptions(kept);
    let state = { paused: false, note: '' };
    await client.schedule.getHandle(id).update((existing) => {
      state = { paused: existing.state.paused, note: existing.state.note ?? '' };
      return { spec, action, policies, state };
    });
    return { created: false, kept: { ...kept, ...state } };
  }
}

function scheduleFor(
  { id, type, input }: OperationRequest,
  everyMs: number,
  fields: Omit<Requester, 'actor'>,
): StoredSchedule {
  const zone = 'zone' in input ? input.zone : input.environment;
  const { limitMs } = scheduleTimeouts(everyMs);
  return {
    format: 1,
    id,
    type,
    zone,
    everyMs,
    summary: operations[type].summary,
    paused: false,
    note: '',
    input: { ...input, ...fields, actor: `schedule:${id}`, limitMs },
  };
}
