import { ScheduleOverlapPolicy, type Client } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { storedSchedule, type StoredSchedule } from '../../domain/schedules.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { describeSchedule } from '../../planning/runs/read-schedules.ts';
import { reasonSuffix } from '../../domain/text/actors.ts';

/**
 * Pauses or resumes a schedule.
 *
 * @returns the copy of the schedule to save in the zone store
 * @throws {ClientError} if the schedule is already in the requested state
 */
export async function setSchedulePaused(
  client: Client,
  id: string,
  paused: boolean,
  reason: string,
): Promise<StoredSchedule> {
  const found = await describeSchedule(client, id);
  const { state } = found;
  if (state.paused === paused) {
    const is = paused ? `already paused${reasonSuffix(state.note)}` : 'not paused';
    throw new ClientError('refused', `Cannot ${paused ? 'pause' : 'resume'} schedule "${id}": it is ${is}`);
  }
  const note = `${paused ? 'paused' : 'resumed'} by ${currentUserIdentity()}${reasonSuffix(reason)}`;
  const handle = client.schedule.getHandle(id);
  await (paused ? handle.pause(note) : handle.unpause(note));
  return { ...storedSchedule(found), paused, note };
}

const START_TIMEOUT_MS = 10_000;

/**
 * Starts a schedule's operation now, even if the schedule is paused.
 *
 * @returns the id of the operation
 * @throws {ClientError} if the schedule's previous operation is still running
 */
export async function triggerSchedule(client: Client, id: string): Promise<string> {
  const { info } = await describeSchedule(client, id);
  const [running] = info.runningActions;
  if (running) {
    throw new ClientError(
      'refused',
      `Cannot trigger schedule "${id}": its operation "${running.workflow.workflowId}" is still running`,
    );
  }
  await client.schedule.getHandle(id).trigger(ScheduleOverlapPolicy.SKIP);
  const deadline = Date.now() + START_TIMEOUT_MS;
  while (Date.now() < deadline) {
    const now = await describeSchedule(client, id);
    const latest = now.info.recentActions.at(-1);
    if (latest && now.info.numActionsTaken > info.numActionsTaken) return latest.action.workflow.workflowId;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  throw new ClientError(
    'failed',
    `Schedule "${id}" was triggered but started no operation within ${START_TIMEOUT_MS / 1000} s`,
    { expectation: `a new operation; check with "zonewright schedule show ${id}"` },
  );
}

export async function removeSchedule(client: Client, id: string): Promise<void> {
  await describeSchedule(client, id);
  await client.schedule.getHandle(id).delete();
}
