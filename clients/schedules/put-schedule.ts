/** Operations that begin by themselves: Temporal's schedules, as far as they are ours. */
import { ScheduleAlreadyRunning, type Client } from '@temporalio/client';
import { noteDeprecated } from '../../connections/deprecation.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { duration, MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { limitsOf, scheduleOptions, SHORTEST_MS, type KeptSchedule } from '../../domain/schedules.ts';
import type { OperationRequest } from '../requests/request.ts';
import type { Asker } from '../requests/start-options.ts';

/** Backups could be scheduled this often in 0.1.0. */
const DEPRECATED_BACKUP_INTERVAL_MS = 5 * MINUTE;

/**
 * Lets an operation begin by itself at an interval, instead of now. Makes the schedule, or changes the one that is
 * there; a paused one stays paused.
 *
 * @returns whether it was made, and what the zone store is to keep of it
 * @throws {ClientError} for an operation that only persons may start, and for an interval that is too short
 */
export async function putSchedule(
  client: Client,
  request: OperationRequest,
  everyMs: number,
  fields: Omit<Asker, 'actor'>,
): Promise<{ readonly created: boolean; readonly kept: KeptSchedule }> {
  const { id, type } = request;
  const startedBy: readonly string[] = operations[type].startedBy;
  if (!startedBy.includes('schedule'))
    throw new ClientError(EXIT.refused, `Cannot schedule "${id}": only persons may start ${type}`);
  if (type === 'EtcdBackupRestore' && everyMs >= DEPRECATED_BACKUP_INTERVAL_MS && everyMs < SHORTEST_MS) {
    noteDeprecated(
      `--every below ${SHORTEST_MS / MINUTE} minutes: a backup is skipped while the previous one still runs`,
    );
  } else if (everyMs < SHORTEST_MS) {
    throw new ClientError(EXIT.usage, `Cannot start "${id}" every ${duration(everyMs)}`, {
      expectation: `an interval of at least ${duration(SHORTEST_MS)}`,
    });
  }
  const kept = keptOf(request, everyMs, fields);
  await request.provide?.();
  try {
    await client.schedule.create(scheduleOptions(kept));
    return { created: true, kept };
  } catch (error) {
    if (!(error instanceof ScheduleAlreadyRunning)) throw error;
    const { spec, action, policies } = scheduleOptions(kept);
    let state = { paused: false, note: '' };
    await client.schedule.getHandle(id).update((there) => {
      state = { paused: there.state.paused, note: there.state.note ?? '' };
      return { spec, action, policies, state };
    });
    return { created: false, kept: { ...kept, ...state } };
  }
}

function keptOf(
  { id, type, input }: OperationRequest,
  everyMs: number,
  fields: Omit<Asker, 'actor'>,
): KeptSchedule {
  const zone = 'zone' in input ? input.zone : input.environment;
  const { limitMs } = limitsOf(everyMs);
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
