/** Creates and updates the Temporal schedules that start operations periodically. */
import type { Client } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { formatDuration } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { upsertSchedule } from '../../connections/state/schedules.ts';
import { scheduleOf } from '../../domain/scheduled-operation.ts';
import { type Cadence, MIN_SCHEDULE_INTERVAL_MS, type StoredSchedule } from '../../domain/schedules.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { Requester } from '../runs/start-options.ts';

/**
 * Schedules an operation instead of starting it now. Creates the schedule or updates the existing one;
 * a paused schedule stays paused.
 *
 * @param when a cadence, or an interval in milliseconds
 * @returns whether the schedule was created, and the copy to save in the zone store
 * @throws {ClientError} if the operation type cannot be scheduled, or the interval is too short
 */
export async function putSchedule(
  client: Client,
  request: OperationRequest,
  when: Cadence | number,
  fields: Omit<Requester, 'actor'>,
): Promise<{ readonly created: boolean; readonly kept: StoredSchedule }> {
  const { id, type, input } = request;
  const cadence = typeof when === 'number' ? { everyMs: when } : when;
  const { everyMs } = cadence;
  const startedBy: readonly string[] = operations[type].startedBy;
  if (!startedBy.includes('schedule'))
    throw new ClientError(
      'refused',
      `Cannot schedule "${id}": ${type} can only be started by a user, not by a schedule`,
    );
  if (everyMs < MIN_SCHEDULE_INTERVAL_MS) {
    throw new ClientError('usage', `Cannot start "${id}" every ${formatDuration(everyMs)}`, {
      expectation: `an interval of at least ${formatDuration(MIN_SCHEDULE_INTERVAL_MS)}`,
    });
  }
  const zone = 'zone' in input ? input.zone : input.environment;
  await request.provide?.();
  return upsertSchedule(
    client.schedule,
    scheduleOf(id, { type, zone, cadence, input: { ...input, ...fields } }),
  );
}
